#include "gs_feedback.h"

#define BEAT_MS 60u
#define MARGIN_MS 180u /* of darkness before and after a rhythm, which sets it apart from a steady light */
#define RHYTHM(beats) beats, sizeof beats - 1

/* The rhythms alone tell the signals apart, for a plain LED and for an owner who is colour-blind. Each character is a beat,
   in which '#' is lit. A steady light asks the owner to speak, or is the alarm; no fleet has both. */
static const struct {
    uint8_t rgb[3];
    const char *beats;
    uint32_t count;
} looks[] = {
    [GOSSAMER_SIGNAL_NONE] = {{0, 0, 0}, RHYTHM("")},
    [GOSSAMER_SIGNAL_CUE] = {{255, 255, 255}, RHYTHM("")},
    [GOSSAMER_SIGNAL_STORED] = {{0, 255, 0}, RHYTHM("###############")},
    [GOSSAMER_SIGNAL_REFUSED] = {{255, 0, 0}, RHYTHM("#.#.#.#.#.#.#.#")},
    [GOSSAMER_SIGNAL_NEIGHBOUR] = {{0, 0, 255}, RHYTHM("##...##########")},
    [GOSSAMER_SIGNAL_CLASS] = {{255, 255, 255}, RHYTHM("###....")}, /* once for the first class, and so on */
    [GOSSAMER_SIGNAL_ALARM] = {{255, 0, 0}, RHYTHM("")},
    [GOSSAMER_SIGNAL_NOTICE] = {{255, 128, 0}, RHYTHM("####............................")}, /* It repeats. */
    [GOSSAMER_SIGNAL_AGAIN] = {{255, 128, 0}, RHYTHM("#######..##..##")},
    [GOSSAMER_SIGNAL_UNSURE] = {{255, 128, 0}, RHYTHM("#.#.#")},
    [GOSSAMER_SIGNAL_AWAKE] = {{0, 255, 255}, RHYTHM("")},
};

void gs_feedback_begin(gs_feedback_t *feedback, gossamer_signal_t signal, uint8_t label, uint32_t now_ms)
{
    const uint32_t repeats = signal == GOSSAMER_SIGNAL_CLASS ? label + 1u : 1;
    *feedback = (gs_feedback_t){signal, label, now_ms, 2 * MARGIN_MS + repeats * looks[signal].count * BEAT_MS};
}

gossamer_signal_t gs_feedback_signal(gs_feedback_t *feedback, uint32_t now_ms)
{
    if (now_ms - feedback->began_ms >= feedback->for_ms) {
        feedback->signal = GOSSAMER_SIGNAL_NONE;
    }
    return feedback->signal;
}

gossamer_light_t gs_feedback_light(gs_feedback_t *feedback, gossamer_signal_t lasting, uint32_t now_ms)
{
    gossamer_light_t light = {.signal = gs_feedback_signal(feedback, now_ms)};
    const bool has_margins = light.signal != GOSSAMER_SIGNAL_NONE;
    light.signal = has_margins ? light.signal : lasting;
    const uint32_t count = looks[light.signal].count;
    const uint32_t ms = now_ms - feedback->began_ms;
    const bool is_in_margin = has_margins && (ms < MARGIN_MS || ms >= feedback->for_ms - MARGIN_MS);
    if (count == 0 || (!is_in_margin && looks[light.signal].beats[(ms - MARGIN_MS) / BEAT_MS % count] == '#')) {
        light.red = looks[light.signal].rgb[0];
        light.green = looks[light.signal].rgb[1];
        light.blue = looks[light.signal].rgb[2];
    }
    return light;
}
