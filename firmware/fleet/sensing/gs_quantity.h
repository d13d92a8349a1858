/* Rows with a numeric target (SPEC.md 16.18).

   Two bytes behind a sample's values hold its target, and the network reads them as 0. Its label is one of four ranges of
   the target, so that everything that counts, stores and outlines samples by class works unchanged. Output 0 is the answer.

   With the block FINE, a second byte of each value follows. Only lessons have these; outlines and stand-ins do not. */
#ifndef GS_QUANTITY_H
#define GS_QUANTITY_H

#include "gs_bytes.h"
#include "gs_config.h"
#include "gs_math.h"

#define GS_QUANTITY_ZERO 32768      /* the code of a target at its mean */
#define GS_QUANTITY_BYTE_CODES 32   /* codes in the step of a feature's byte */
#define GS_QUANTITY_UNIT_CODES 1024 /* codes in a spread */
#define GS_QUANTITY_BYTE_ZERO 128
#define GS_QUANTITY_FINE_CODES 256 /* of a value's second byte, in the step of its first */

static inline bool gs_has_quantity(const gs_config_t *config)
{
    size_t bytes;
    return gs_config_block(config, GS_BLOCK_QUANTITY, &bytes) != NULL;
}

/* Return the number of second bytes in a sample. */
static inline uint32_t gs_quantity_fine_bytes(const gs_config_t *config)
{
    return config->row_bytes - config->model.inputs;
}

/* Store a target, given in the steps of a feature's byte from its mean. Returns false if it does not fit, or is NaN. */
static inline bool gs_quantity_store(uint8_t stored[GS_QUANTITY_BYTES], float steps)
{
    const float code = steps * (float)GS_QUANTITY_BYTE_CODES + (float)GS_QUANTITY_ZERO;
    const bool fits = code >= 0.0f && code <= (float)UINT16_MAX;
    gs_store_u16(stored, fits ? (uint16_t)gs_rintf(code) : (uint16_t)GS_QUANTITY_ZERO);
    return fits;
}

/* Return a stored target in spreads from its mean. */
static inline float gs_quantity_load(const uint8_t stored[GS_QUANTITY_BYTES])
{
    return (float)(gs_load_u16(stored) - GS_QUANTITY_ZERO) / (float)GS_QUANTITY_UNIT_CODES;
}

/* Return the label of a stored target. A normal distribution has a quarter of its values in each range. */
static inline uint8_t gs_quantity_range(const uint8_t stored[GS_QUANTITY_BYTES])
{
    const int32_t offset = gs_load_u16(stored) - GS_QUANTITY_ZERO;
    return (uint8_t)((offset >= -(int32_t)GS_QUANTITY_QUARTILE) + (offset >= 0) +
                     (offset >= (int32_t)GS_QUANTITY_QUARTILE));
}

/* Return byte `i` of a target in an outline. The first is scaled as a feature is, and the second is constant. */
static inline uint8_t gs_quantity_outlined(const uint8_t stored[GS_QUANTITY_BYTES], uint32_t i)
{
    const int32_t steps = (gs_load_u16(stored) + GS_QUANTITY_BYTE_CODES / 2) / GS_QUANTITY_BYTE_CODES;
    const int32_t value = steps - GS_QUANTITY_ZERO / GS_QUANTITY_BYTE_CODES + GS_QUANTITY_BYTE_ZERO;
    return (uint8_t)(i > 0 ? GS_QUANTITY_BYTE_ZERO : value < 0 ? 0 : value > UINT8_MAX ? UINT8_MAX : value);
}

/* Return the target of a row that was drawn from an outline, in spreads from its mean. */
static inline float gs_quantity_of_outline(const uint8_t outlined[GS_QUANTITY_BYTES])
{
    return (float)((outlined[0] - GS_QUANTITY_BYTE_ZERO) * GS_QUANTITY_BYTE_CODES) / (float)GS_QUANTITY_UNIT_CODES;
}

#endif
