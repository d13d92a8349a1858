/* Read the coordinates and values of a SEGMENT in their order: of a whole one, or of the slices that arrived of it. */
#ifndef GS_READER_H
#define GS_READER_H

#include "../base/gs_inline.h"
#include "gs_slice.h"
#include "gs_statistics.h"

typedef struct {
    const uint8_t *rest; /* the slices that follow the present one */
    uint32_t rest_bytes;
    uint32_t done; /* fields of the present segment */
    gs_segment_t segment;
    gs_walk_t walk;
    gs_statistics_t statistics;
#if GS_LANES > 1
    const uint32_t *list; /* the borrowed coordinates of the slices that follow */
    uint32_t listed;
#endif
} gs_reader_t;

/* Begin with a message whose header has been checked, and that has at least one slice if it has slices. */
void gs_reader_open(const gs_node_t *node, gs_reader_t *reader, const uint8_t *message, size_t len);

#if GS_LANES > 1
/* Let a reader that was just opened take the coordinates of all values from its sender's list, instead of decoding the
   index. An empty list changes nothing. */
void gs_reader_borrow(const gs_node_t *node, gs_reader_t *reader, const uint32_t *list, uint32_t listed);

/* Let it read a whole model from its sender's weights instead. */
void gs_reader_borrow_weights(const gs_node_t *node, gs_reader_t *reader, const float *weights);
#endif

/* Take the next coordinates. Returns their values, which may be in `buffer`, or NULL if none are left. */
const float *gs_reader_run(const gs_node_t *node, gs_reader_t *reader, gs_run_t *run, float buffer[GS_RUN]);

/* The same within the present segment, which has no wide statistics. A whole SEGMENT needs no more than this. */
GS_INLINE const float *gs_reader_run_within(const gs_node_t *node, gs_reader_t *reader, gs_run_t *run,
                                            float buffer[GS_RUN])
{
    const uint32_t from = reader->done;
    if (from == reader->segment.fields || !gs_walk_run(&reader->walk, run)) {
        return NULL;
    }
    run->count = gs_min_u32(run->count, reader->segment.fields - from);
    reader->done = from + run->count;
    return gs_segment_floats(&reader->segment, from, buffer, run->count, node->config.bits);
}

/* Take the next coordinate and its value; returns false if none is left. */
bool gs_reader_next(const gs_node_t *node, gs_reader_t *reader, uint32_t *c, float *value);

/* Whether a receiver may use a message: its weight field, and the norm of its values (SPEC.md 6.8, 6.17). `count` is the
   number of values of a whole SEGMENT, and is ignored for slices. */
bool gs_reader_accepts(const gs_node_t *node, const uint8_t *message, size_t len, uint32_t count);

/* Whether the norm of the first `count` values of a whole SEGMENT is surely within the bound. */
bool gs_reader_is_small(const gs_config_t *config, const gs_segment_t *segment, uint32_t count);

/* Whether it is, as SPEC.md 6.8 computes it. */
bool gs_reader_is_within_norm(const gs_config_t *config, const gs_segment_t *segment, uint32_t count);

/* Whether the norm of a message's slices is surely within the bound. */
bool gs_reader_are_slices_small(const gs_node_t *node, const uint8_t *message, size_t len);

/* Whether a weight field is usable. */
static inline bool gs_reader_is_weight(float field)
{
    return field >= 0.0f && gs_is_finite(field);
}

/* The same for a node that may have an author's rules, which give the field their own meaning. */
static inline bool gs_reader_is_field(const gs_config_t *config, float field)
{
    return (field >= 0.0f || config->policy == GS_POLICY_RULES) && gs_is_finite(field);
}

#endif
