/* Where each class's training data comes from in a round (SPEC.md 16.11). The table depends only on the arguments here.
   gs_bursts_classes.c derives a burst's plan, its length and its warnings from it. */
#ifndef GS_SOURCES_H
#define GS_SOURCES_H

#include <stdbool.h>
#include <stdint.h>

/* One teacher's samples of one class. Given weights are a teacher that is never present. */
typedef struct {
    uint16_t samples;
    bool is_present : 1;
    bool has_outline : 1;
    bool is_given : 1;
} gs_teacher_share_t;

/* A row of the table, or the sum of all rows. Each sample is in one of the first three counts. */
typedef struct {
    uint32_t present;
    uint32_t outlined;
    uint32_t in_weights; /* only */
    uint32_t of_boards;  /* those of `in_weights` that the given weights have not learned */
    uint32_t away;       /* the samples of absent boards, with or without an outline */
    bool is_tainted;     /* So much was withdrawn that trained weights no longer stand for `in_weights`. */
    bool is_fragile;     /* Hardly anything but the weights remembers the class. */
} gs_sources_t;

static inline uint32_t gs_sources_outlined_of_boards(const gs_sources_t *source)
{
    return source->away - source->of_boards;
}

/* Return the row of a class, and add its counts to `total`. The weights have also learned from `withdrawn` samples. */
gs_sources_t gs_sources_count(const gs_teacher_share_t *shares, uint32_t teachers, uint32_t withdrawn,
                              gs_sources_t *total);

#endif
