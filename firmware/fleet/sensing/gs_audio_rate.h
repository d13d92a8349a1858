/* Notices audio that an application feeds at another sample rate than the fleet's, by the board's clock. */
#ifndef GS_AUDIO_RATE_H
#define GS_AUDIO_RATE_H

#include <stdbool.h>
#include <stdint.h>

#define GS_AUDIO_RATE_PERIOD_S 10u /* of audio, which is long beside any driver's buffer */

/* All zeros at the start. */
typedef struct {
    uint32_t begin_ms; /* of this period */
    uint32_t samples;  /* since then */
    int8_t last;       /* of the previous period: 1 if it came too fast, -1 if too slowly, or 0 */
    bool is_wrong;     /* the last two periods were off in the same direction, which a backlog does not explain */
} gs_audio_rate_t;

/* Count the `step` samples that have completed a window. With `is_first`, there was a gap before that window. */
static inline void gs_audio_rate_count(gs_audio_rate_t *rate, uint32_t rate_hz, uint32_t step, uint32_t now_ms,
                                       bool is_first)
{
    if (!is_first) {
        rate->samples += step;
        if (rate->samples < GS_AUDIO_RATE_PERIOD_S * rate_hz) {
            return;
        }
        const uint32_t due_ms = 1000 * rate->samples / rate_hz;
        const uint32_t took_ms = now_ms - rate->begin_ms;
        const int8_t off = (int8_t)((took_ms < due_ms - due_ms / 5) - (took_ms > due_ms + due_ms / 4));
        rate->is_wrong = off != 0 && off == rate->last;
        rate->last = off;
    }
    rate->begin_ms = now_ms;
    rate->samples = 0;
}

#endif
