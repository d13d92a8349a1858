/* Keeping what absent teachers taught (SPEC.md 16.11).

   A network that trains only on the samples at hand forgets the others. So part of each batch consists of stand-ins, which
   are drawn from the absent teachers' outlines. For samples without an outline they are random rows, whose targets are the
   probabilities that earlier weights give them. That is pseudorehearsal (Robins, 1995).

   Starting weights are such a teacher. Their stand-ins come from the image's outlines, or from its samples if it has any.

   Within a round, a board likewise forgets the classes that only the other members have. BALANCES adds stand-ins for those. */
#ifndef GS_REHEARSAL_H
#define GS_REHEARSAL_H

#include "gs_outline.h"
#include "gs_trained.h"

#define GS_REHEARSAL_PLACES_MAX 4u
/* Starting weights count as an absent teacher with so many samples of each class. That is usually far fewer than they were
   trained on, so that lessons can outweigh them. With TRUSTS_GIVEN, a class that has an outline counts for more. With
   COUNTS_ROWS, none counts for more than it had. */
#define GS_REHEARSAL_GIVEN_SAMPLES 16u
#define GS_REHEARSAL_TRUSTED_SAMPLES 32u

/* What the stand-ins of a round are for. The outlines follow it, and both form the note ABSENT. */
typedef struct {
    uint32_t outlined;                  /* the sum of the outlines' absent samples */
    uint32_t others;                    /* those of the plan's spared classes, which have none */
    uint8_t judged[GS_CLASS_SET_BYTES]; /* The former weights have a say in the targets of these classes' outlines. */
} gs_absent_t;

typedef struct {
    const float *former;  /* the weights from before the burst; the owner sets this */
    gs_absent_t *absent;  /* NULL: this image never rehearses */
    const uint8_t *given; /* the image's outlines; each has its u32 label and its rows */
    uint32_t outline_bytes;
    uint16_t given_count;
    uint8_t places;         /* for outlines, in each class */
    uint8_t borrowed_label; /* See gs_rehearsal_borrow_sample. */
    /* Room for one batch. */
    float *targets;    /* [batch][classes], as many outputs, and with the block FINE [batch][features] inputs */
    uint8_t *features; /* [batch + 1][features]; the last row is the candidate that is being tried */
    uint8_t *labels;   /* [batch] */
} gs_rehearsal_t;

/* Both return 0 for an image that never rehearses. Means need no stand-ins, and running statistics would be spoiled by them. */
size_t gs_rehearsal_bytes(const gs_config_t *config);
uint32_t gs_rehearsal_places(const gs_config_t *config);

/* Return the bytes of `absent` with all outlines. */
size_t gs_rehearsal_absent_bytes(const gs_config_t *config);

/* `memory` has gs_rehearsal_bytes, zeroed and aligned to 4. */
void gs_rehearsal_open(gs_rehearsal_t *rehearsal, const gs_config_t *config, void *memory);

static inline gs_outline_t *gs_rehearsal_outline(const gs_rehearsal_t *rehearsal, uint32_t label, uint32_t place)
{
    uint8_t *outlines = (uint8_t *)(rehearsal->absent + 1);
    return (gs_outline_t *)(void *)(outlines + (label * rehearsal->places + place) * rehearsal->outline_bytes);
}

static inline bool gs_rehearsal_is_planned(const gs_plan_t *plan)
{
    return gs_plan_has(plan, GS_PLAN_REHEARSES | GS_PLAN_BALANCES);
}

/* Whether the image has starting weights, so that a plan can have RECALLS_GIVEN. */
static inline bool gs_rehearsal_has_given(const gs_config_t *config)
{
    return config->init == GS_INIT_GIVEN;
}

/* Return for how many samples of a class the starting weights count: `most`, unless they were trained on fewer. The ranges
   of a numeric target are no real classes, so they share all samples equally. */
uint32_t gs_rehearsal_limit_given(const gs_config_t *config, uint32_t label, uint32_t most);

/* Whether the image has an outline of a class. */
bool gs_rehearsal_has_given_outline(const gs_rehearsal_t *rehearsal, uint32_t label);

/* Before a round without any real sample: make the mean of a random outline the node's only one, to fill its batches. */
void gs_rehearsal_borrow_sample(gs_rehearsal_t *rehearsal, gs_node_t *node);

/* Write the node's gradient for a batch in which stand-ins replace all but the plan's share `attendance` of the samples.
   Returns the loss. */
float gs_rehearsal_gradient(const gs_rehearsal_t *rehearsal, gs_node_t *node, const gs_batch_t *batch);

/* In a fleet with a numeric target: fill the room for one batch likewise, with rows whose targets are hidden. Each row has
   one target for each output, of which all but the first are 0. Returns that room. */
gs_samples_t gs_rehearsal_fill_quantities(const gs_rehearsal_t *rehearsal, gs_node_t *node, const gs_batch_t *batch);

#endif
