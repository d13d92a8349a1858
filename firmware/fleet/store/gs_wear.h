/* Noticing lessons that come fast enough to wear out the flash. This is a leaky bucket: it holds several full stores, so that
   loading a table never counts, and it drains at the rate that the flash can bear. */
#ifndef GS_WEAR_H
#define GS_WEAR_H

#include <stdbool.h>
#include <stdint.h>

#define GS_WEAR_STORES 2u
/* With 100,000 erasures in ten years, and half of each turn of the log spent on moving what it keeps, a store can be filled
   once in this time. */
#define GS_WEAR_FILL_MS 6300000u

/* Zeros are the state at a start. */
typedef struct {
    uint32_t ahead_ms; /* by which the writes are ahead of that rate */
    uint32_t written_ms;
    bool has_overflowed;
} gs_wear_t;

/* Count a record in a store of `store_bytes`. Returns true the first time that the bucket overflows. */
static inline bool gs_wear_add(gs_wear_t *wear, uint32_t now_ms, uint32_t bytes, uint32_t store_bytes)
{
    if (wear->has_overflowed || store_bytes < bytes) {
        return false;
    }
    const uint32_t passed_ms = now_ms - wear->written_ms;
    wear->ahead_ms = wear->ahead_ms > passed_ms ? wear->ahead_ms - passed_ms : 0;
    wear->ahead_ms += GS_WEAR_FILL_MS / (store_bytes / bytes);
    wear->written_ms = now_ms;
    wear->has_overflowed = wear->ahead_ms > GS_WEAR_STORES * GS_WEAR_FILL_MS;
    return wear->has_overflowed;
}

#endif
