/* The parameters of Fourier transforms between 2 * points real samples and points + 1 complex bins, real part first.

   Of integers both directions divide by the number of samples, step by step; of floats only the inverse does. Each type
   has a file of its own (gs_signal_fft_int16.h, ...), and none needs memory beside its output. */
#ifndef GS_SIGNAL_FFT_H
#define GS_SIGNAL_FFT_H

#include <stdint.h>

/* Turns are complex numbers of the samples' type, whose greatest integer stands for 1; of the inverse, their conjugates. */
typedef struct {
    const uint16_t *places;  /* [points]: where a point stands before the first pass, its digits reversed */
    const void *turns;       /* exp(-2 pi i k / points), for k below 3/4 of the points; 4/5 if 5 divides them */
    const void *split_turns; /* exp(-pi i (k / points + 1/2)), for k from 1 to half the points */
    uint32_t frames;
    uint32_t size;   /* samples of a frame; the forward transform pads fewer than 2 * points with zeros */
    uint32_t points; /* at least 2, with no prime factor above 5 */
} gs_signal_fft_t;

#endif
