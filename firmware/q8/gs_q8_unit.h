/* Rows scaled to length 1. */
#ifndef GS_Q8_UNIT_H
#define GS_Q8_UNIT_H

#include <stdint.h>

typedef struct {
    uint32_t rows;
    uint32_t depth;     /* so few that the sum of the squares fits int32 */
    int32_t zero_point; /* of the input; the output has scale 1/128 and zero point 0 */
} gs_q8_unit_t;

/* Divide each row by its Euclidean length; one of zeros stays so. `in` may be `out`. */
void gs_q8_unit(const gs_q8_unit_t *p, const int8_t *in, int8_t *out);

#endif
