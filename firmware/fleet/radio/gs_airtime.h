/* A board's share of the radio channel, as a token bucket. The boards in reach divide a third of the channel equally, and leave
   the rest to weights and samples. */
#ifndef GS_AIRTIME_H
#define GS_AIRTIME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GS_AIRTIME_US_PER_MS 333u /* for all boards together */
#define GS_AIRTIME_SAVED_MS 2000u /* A board can save up, or owe, what it earns in this time. */
#define GS_AIRTIME_OWED_US 20000u /* It can always spend so much, or an exchange would cost less than it takes. */
#define GS_AIRTIME_FRAME_US 3700u /* This and the next are those of the model of ESP-NOW in gossamer/network. */
#define GS_AIRTIME_BYTE_US 23u

/* Zeros are a full bucket. */
typedef struct {
    uint32_t spent_us;
    uint32_t counted_ms;
    uint32_t us_per_ms; /* that this board earns */
} gs_airtime_t;

/* Earn the share of the time since the last call. `boards` includes this one, and is at most GS_AIRTIME_US_PER_MS. */
static inline void gs_airtime_earn(gs_airtime_t *airtime, uint32_t boards, uint32_t now_ms)
{
    airtime->us_per_ms = GS_AIRTIME_US_PER_MS / boards;
    const uint64_t earned_us = (uint64_t)(now_ms - airtime->counted_ms) * airtime->us_per_ms;
    airtime->spent_us = earned_us < airtime->spent_us ? airtime->spent_us - (uint32_t)earned_us : 0;
    airtime->counted_ms = now_ms;
}

static inline bool gs_airtime_is_left(const gs_airtime_t *airtime)
{
    return airtime->spent_us < GS_AIRTIME_SAVED_MS * airtime->us_per_ms;
}

/* Pay for frames of `bytes` each. The debt is limited, so that a command to all boards does not silence its sender for long. */
static inline void gs_airtime_spend(gs_airtime_t *airtime, uint32_t frames, size_t bytes)
{
    const uint32_t earned_us = 2 * GS_AIRTIME_SAVED_MS * airtime->us_per_ms;
    const uint32_t most_us = earned_us > GS_AIRTIME_OWED_US ? earned_us : GS_AIRTIME_OWED_US;
    const uint32_t spent_us = airtime->spent_us + frames * (GS_AIRTIME_FRAME_US + GS_AIRTIME_BYTE_US * (uint32_t)bytes);
    airtime->spent_us = spent_us < most_us ? spent_us : most_us;
}

#endif
