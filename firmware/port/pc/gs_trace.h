/* What a board on this PC senses: rows of readings and pins, from a file that gossamer/fleet/traces/trace.py writes. */
#ifndef GS_TRACE_H
#define GS_TRACE_H

#include <stdbool.h>
#include <stdint.h>

#define GS_TRACE_NOBODY 0xFFu
#define GS_TRACE_PINS 64u

typedef struct {
    uint32_t ms;
    uint64_t pins;           /* levels, by number */
    uint8_t said;            /* a label that somebody gave then; GS_TRACE_NOBODY: nobody did */
    uint32_t said_ms;        /* how far back it reaches */
    bool is_read;            /* there are readings */
    const uint8_t *readings; /* valid until the next call */
} gs_trace_row_t;

/* Open a trace in the place of any earlier one. A few pages are in memory at a time. Ends the program on an error. */
void gs_trace_open(const char *path);

/* The newest row at a time. */
gs_trace_row_t gs_trace_at(uint32_t ms);

/* Hold an input at a level whatever the trace says, or release it. */
void gs_trace_hold(unsigned pin, bool is_held, bool is_high);

/* The level of an input at a time. */
bool gs_trace_level(uint32_t ms, unsigned pin);

/* The first time after `ms` at which the trace changes one of `pins`, or `last_ms` if that is earlier. */
uint32_t gs_trace_next_change_ms(uint32_t ms, uint64_t pins, uint32_t last_ms);

/* Read the readings of a time, not older than `age_ms`; returns whether there are any. */
bool gs_trace_read(uint32_t ms, uint32_t age_ms, int16_t *channels);

/* Row number `at`; false: the trace has ended. */
bool gs_trace_row(uint32_t at, gs_trace_row_t *row);

/* Numbers in a row: a reading, a picture, or a block of sound. */
uint32_t gs_trace_channels(void);

#endif
