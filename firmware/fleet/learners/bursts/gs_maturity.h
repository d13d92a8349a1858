/* The number by which results are ranked first (SPEC.md 16.6). Its high bits count the classes that the weights have learned,
   and its low bits add up the samples of all their bursts. So a single comparison prefers more classes, then more samples. */
#ifndef GS_MATURITY_H
#define GS_MATURITY_H

#include <stdint.h>

#define GS_MATURITY_CLASS 0x400000u  /* what one class adds */
#define GS_MATURITY_SLOW 0x40000000u /* Only a result that was stored before 0.12.0 comes this far. */

static inline uint32_t gs_maturity_classes(uint32_t maturity)
{
    return maturity / GS_MATURITY_CLASS;
}

static inline uint32_t gs_maturity_samples(uint32_t maturity)
{
    return maturity < GS_MATURITY_SLOW ? maturity % GS_MATURITY_CLASS : maturity;
}

/* Return the maturity after a burst with so many samples. Once the low bits are half used, a burst adds only 1, so that they
   last for two million more. It never exceeds what neighbours accept. */
static inline uint32_t gs_maturity_after(uint32_t maturity, uint32_t samples)
{
    if (gs_maturity_samples(maturity) >= GS_MATURITY_CLASS / 2) {
        return maturity < INT32_MAX ? maturity + 1 : INT32_MAX;
    }
    return maturity + (samples < GS_MATURITY_CLASS / 4 ? samples : GS_MATURITY_CLASS / 4) + 1;
}

/* The count never falls, since a result from which a class was withdrawn must still win. */
static inline uint32_t gs_maturity_with_classes(uint32_t maturity, uint32_t classes)
{
    return classes > gs_maturity_classes(maturity) ? classes * GS_MATURITY_CLASS + maturity % GS_MATURITY_CLASS
                                                   : maturity;
}

#endif
