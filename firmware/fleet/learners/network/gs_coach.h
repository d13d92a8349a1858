/* What a board does to its node besides sending it messages: it carries out a round's plan, rehearses, adopts weights, and
   trains a dense layer towards the discriminant of the classes' means (SPEC.md 4.5, 16.3). A replay runs the same code. */
#ifndef GS_COACH_H
#define GS_COACH_H

#include "gs_rehearsal.h"

/* The note ROUND. */
typedef struct {
    uint32_t round;
    uint32_t samples;
    gs_plan_t plan;
} gs_round_note_t;

#define GS_ROUND_NOTE_PLAIN_BYTES offsetof(gs_round_note_t, plan.local_steps)    /* without adaptive training */
#define GS_ROUND_NOTE_ADAPTIVE_BYTES offsetof(gs_round_note_t, plan.corrections) /* without corrections */
#define GS_ROUND_NOTE_CORRECTED_BYTES offsetof(gs_round_note_t, plan.lacking)

/* Return how much of the note the journal needs. */
static inline size_t gs_round_note_bytes(const gs_plan_t *plan)
{
    if (plan->lacking > 0) {
        return sizeof(gs_round_note_t);
    }
    if (plan->corrections > 0) {
        return GS_ROUND_NOTE_CORRECTED_BYTES;
    }
    return plan->local_steps > 0 ? GS_ROUND_NOTE_ADAPTIVE_BYTES : GS_ROUND_NOTE_PLAIN_BYTES;
}

typedef struct {
    gs_plan_t plan; /* It comes first, so that the objective finds the coach from it. */
    const gs_config_t *config;
    gs_node_t *node;
    gs_rehearsal_t rehearsal; /* only without means */
    uint16_t *rows;           /* likewise; [batch]: a batch with the plan's corrections */
    /* The others exist only with means. The last two are adjacent, and form the note MEANS. */
    float *centre;    /* [features]: the mean of all samples, in the steps of a feature's byte */
    float *residual;  /* [features] */
    uint32_t *counts; /* [classes]: the samples of the whole fleet */
    uint8_t *means;   /* [classes][features] */
} gs_coach_t;

size_t gs_coach_bytes(const gs_config_t *config);
size_t gs_coach_noted_bytes(const gs_config_t *config);

/* `memory` has gs_coach_bytes, zeroed and aligned to 4. */
void gs_coach_open(gs_coach_t *coach, const gs_config_t *config, void *memory);

/* Between gs_node_take and ROUND. The counts, the means and the former weights must not change until the round has ended. */
void gs_coach_prepare(gs_coach_t *coach, gs_node_t *node, const gs_plan_t *plan);

/* Between rounds: replace the node's weights. This commits a round, with a report and a checkpoint. */
void gs_coach_adopt(gs_node_t *node, const void *weights);

/* Write the dense layer that answers, from trained rows, or as the nearest mean if `rows` is NULL. */
void gs_coach_classifier(const gs_coach_t *coach, const float *rows, float *layer);

#endif
