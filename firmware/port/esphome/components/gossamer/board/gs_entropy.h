/* Random bytes that differ from one start to the next, as the nonces of AES-GCM must. */
#ifndef GS_ENTROPY_H
#define GS_ENTROPY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Draw up to 256 bytes; returns whether that worked. On a chip this borrows the ADC as a source of noise, so call it before
   anything starts the ADC, I2S or the radio. Source: ESP-IDF's programming guide, "Random Number Generation". */
bool gs_entropy_draw(uint8_t *bytes, size_t len);

#ifdef __cplusplus
}
#endif

#endif
