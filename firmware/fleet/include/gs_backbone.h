/* The int8 model of the front ends `words` and `model`. `gossamer fleet build` generates the C that defines it. */
#ifndef GS_BACKBONE_H
#define GS_BACKBONE_H

#include <stdint.h>

/* It has its own static arena, so a program has one backbone and one task that uses it. */
typedef struct {
    uint32_t crc; /* CRC-32 of the .tflite file */
    uint32_t inputs;
    uint32_t outputs;
    void (*reset)(void);        /* clears what a streaming model remembers; call it before the first input */
    int8_t *(*input)(void);     /* where to write the next input */
    const int8_t *(*run)(void); /* returns the output, which is valid until the next input is written */
} gs_backbone_t;

/* The backbone of this program; all zeros if it has none. */
extern const gs_backbone_t gs_backbone;

#endif
