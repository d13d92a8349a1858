#include "gs_signal_frame.h"

#include "gs_signal.h"

void gs_signal_window(const gs_signal_window_t *p, const int16_t *in, const int16_t *weights, int16_t *out)
{
    for (uint32_t frame = 0; frame < p->frames; ++frame) {
        for (uint32_t i = 0; i < p->size; ++i) {
            *out++ = gs_signal_saturate(*in++ * weights[i] >> p->shift);
        }
    }
}

/* Returns a number with as many bits as the greatest magnitude. */
static int32_t peak_of(const int16_t *in, uint32_t size)
{
    int32_t peak = 0;
    for (uint32_t i = 0; i < size; ++i) {
        peak |= in[i] < 0 ? -in[i] : in[i];
    }
    if (peak <= INT16_MAX) {
        return peak;
    }
    /* TensorFlow Lite Micro keeps the peak in 16 bits: at -32768 it wraps, and the samples before are forgotten. */
    uint32_t from = size;
    while (in[from - 1] != INT16_MIN) {
        --from;
    }
    for (peak = INT16_MIN; from < size; ++from) {
        const int32_t x = in[from];
        peak = x > peak ? x : -x > peak ? -x : peak;
    }
    return peak;
}

void gs_signal_auto_scale(const gs_signal_auto_scale_t *p, const int16_t *in, int16_t *out, int32_t *bits)
{
    const int32_t peak = peak_of(in, p->size);
    const uint32_t left = peak > 0 ? gs_signal_headroom((uint32_t)peak) - 17 : 0;
    for (uint32_t i = 0; i < p->size; ++i) {
        out[i] = (int16_t)((uint32_t)in[i] << left);
    }
    *bits = (int32_t)left;
}
