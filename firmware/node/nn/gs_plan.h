/* What a burst asks of a node's next round (SPEC.md 4.5, 4.7). A board's journal holds a plan as it lies in memory. */
#ifndef GS_PLAN_H
#define GS_PLAN_H

#include <stdbool.h>
#include <stdint.h>

#define GS_CLASS_SET_BYTES 32u
#define GS_PLAN_CORRECTIONS_MAX 16u

enum {
    GS_PLAN_TEACHES = 1,         /* The node trains, even on one class. Otherwise it listens. */
    GS_PLAN_RELAYS = 2,          /* It shares although it listens. */
    GS_PLAN_ONLY_SHARES = 4,     /* It takes no training step. */
    GS_PLAN_CONTESTS = 8,        /* A spared class counts for the samples on which it beats the label. */
    GS_PLAN_NEW_RATE = 16,       /* The schedule starts again. */
    GS_PLAN_NEW_RUN = 32,        /* So do the optimizer, the policy and the rules. */
    GS_PLAN_FROM_MEANS = 64,     /* The weights start again, as the nearest mean. */
    GS_PLAN_SHRINKS = 128,       /* They lose a fifth of their size. */
    GS_PLAN_REHEARSES = 256,     /* Stand-ins join each batch, and the spared classes stay in the loss. */
    GS_PLAN_RECALLS_GIVEN = 512, /* The image's weights judge random stand-ins, instead of the former ones. */
    GS_PLAN_FROM_GIVEN = 1024,   /* The weights start again, as the image's. */
    GS_PLAN_BALANCES = 2048,     /* Stand-ins for the classes that the node lacks keep its answers there. */
    GS_PLAN_REFINES = 4096,      /* No class is new, so earlier weights give most of the outlines' targets. */
    GS_PLAN_BROADCASTS = 8192, /* Each message goes once to everybody, instead of to the peers that the policy names. */
    GS_PLAN_SILENT = 16384,    /* It is not the node's turn, so it shares nothing. */
    GS_PLAN_TRUSTS_GIVEN = 32768, /* The image's weights alone judge its outlines, and its samples are rehearsed. */
};

/* If the image has the block SPLITS, the flags' third byte holds a split above 1, and `step` then counts rounds. */
#define GS_PLAN_SPLIT_SHIFT 16u
/* With REHEARSES: neither a numeric lesson nor a row behind the starting weights counts for more than one row. */
#define GS_PLAN_COUNTS_ROWS 0x1000000u

typedef struct {
    uint32_t flags;
    uint32_t step;                      /* the round within a burst */
    float evidence;                     /* a factor on the node's success */
    float attendance;                   /* the share of the fleet's samples that take part */
    uint8_t skipped[8];                 /* the places of the peers that are sent nothing */
    uint8_t spared[GS_CLASS_SET_BYTES]; /* the classes that training must not spoil */
    /* The others are 0, and missing from the journal, unless the board adapts its training (SPEC.md 16.14). */
    uint32_t local_steps; /* in place of the image's */
    float gain;           /* a factor on the schedule's rate */
    float decay;          /* of the weights */
    /* The others are missing from the journal unless the round has corrections (SPEC.md 16.16). */
    uint16_t corrections;
    uint16_t pressed;                            /* The first so many take turns in the last place of the batches. */
    uint16_t corrected[GS_PLAN_CORRECTIONS_MAX]; /* the places of their samples, which stand in for all equal ones */
    /* This is missing from the journal if it is 0. */
    uint32_t lacking; /* Beside REHEARSES, the weight of the lacking classes that have no outline. */
} gs_plan_t;

/* The plan must have room for another one. */
static inline void gs_plan_add_correction(gs_plan_t *plan, uint16_t place, bool is_pressed)
{
    uint16_t *last = &plan->corrected[plan->corrections++];
    uint16_t *chosen = is_pressed ? &plan->corrected[plan->pressed++] : last;
    *last = *chosen;
    *chosen = place;
}

/* `plan` may be NULL. */
static inline bool gs_plan_has(const gs_plan_t *plan, uint32_t flag)
{
    return plan && plan->flags & flag;
}

/* Return the split in a plan's flags, or 0. `plan` may be NULL. */
static inline uint32_t gs_plan_split(const gs_plan_t *plan)
{
    return plan ? plan->flags >> GS_PLAN_SPLIT_SHIFT & UINT8_MAX : 0;
}

/* Sets of small numbers, with one bit for each. */
static inline bool gs_set_has(const uint8_t *set, uint32_t member)
{
    return set[member / 8] >> member % 8 & 1;
}

static inline void gs_set_add(uint8_t *set, uint32_t member)
{
    set[member / 8] |= (uint8_t)(1u << member % 8);
}

/* Count the members of a set of classes. */
static inline uint32_t gs_set_count(const uint8_t *set)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < GS_CLASS_SET_BYTES; ++i) {
        for (uint32_t rest = set[i]; rest; rest &= rest - 1) {
            ++count;
        }
    }
    return count;
}

#endif
