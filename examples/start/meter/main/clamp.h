/* A current clamp at an ADS1115, as `open` and `read` of a gossamer_app_t. A reading is the apparent power in VA, which
   serves as watts here. For another meter, write these two functions. */
#ifndef CLAMP_H
#define CLAMP_H

#include <stdbool.h>
#include <stdint.h>

#define MAINS_VOLTS 230
#define CLAMP_AMPS_PER_VOLT 30 /* of an SCT-013-030 */

bool clamp_open(void *ctx);
bool clamp_read(void *ctx, int16_t *watts);

#endif
