/* What the files of this folder share: where the memory of an author's rules lies, and what surrounds a call of them. */
#ifndef GS_RULES_INTERNAL_H
#define GS_RULES_INTERNAL_H

#include "../methods/gs_rank.h"
#include "gs_own_rules.h"
#include "gs_rules_math.h"

#define CLASSES 2u /* the policy's, the schedule's: the order of their options, and of their memory */

/* A fault may make rules go on with the first element of an array that has none. */
#define SLACK_BYTES 8u

#define INFINITY_BITS 0x7f800000u /* those of a NaN without its sign are greater */

static inline const gs_rules_class_t *class_of(const gs_node_t *node, uint32_t number)
{
    return number ? &node->port.rules->schedule : &node->port.rules->policy;
}

/* --- memory ------------------------------------------------------------------------------------------------------- */

#if GS_LANES > 1
#define PAIRS_ARRAYS 4u

/* The state of a loop over pairs of models (gs_rules_pairs.h). */
typedef struct {
    float *arrays[PAIRS_ARRAYS];   /* that have yet to be written */
    uint32_t models[PAIRS_ARRAYS]; /* that they stand for: 0 is the node's own, and m + 1 is message m */
    uint32_t count;
    bool is_open;
    bool has_table;
} pairs_t;

/* Within such a loop, note that out[parameters] gets a model. If this returns false, the caller copies it. */
bool gs_rules_pairs_note(const gs_rules_node_t *view, uint32_t model, float *out);
#endif

/* Of this round; ahead of the classes' scratch memory, and zeros at its start as that is. */
typedef struct {
    const char *failed_at; /* NULL: nowhere */
    uint32_t fault;
    uint32_t next[CLASSES]; /* draws */
    uint32_t packed;        /* parts */
    size_t packed_bytes;    /* of the part in node->message */
    bool has_packed;        /* a part, which may be empty */
#if GS_LANES > 1
    pairs_t pairs;
#endif
} round_t;

static inline size_t rules_aligned(size_t bytes)
{
    return (bytes + 7) / 8 * 8;
}

static inline size_t room_for(uint32_t bytes)
{
    return bytes ? rules_aligned((size_t)bytes + SLACK_BYTES) : 0;
}

static inline uint8_t *kept_of(const gs_node_t *node, uint32_t number)
{
    return node->rules + (number ? room_for(node->config.rules.kept[0]) : 0);
}

/* What the core keeps for a class behind its own `kept`, and behind its own `scratch`. */
static inline size_t senders_bytes(const gs_node_t *node, uint32_t number)
{
    return class_of(node, number)->needs_senders ? (node->config.fifo + 1) / 2 * sizeof(uint32_t) : 0;
}

static inline size_t targets_bytes(const gs_node_t *node, uint32_t number)
{
    const gs_config_t *config = &node->config;
    const gs_rules_class_t *rules = class_of(node, number);
    const size_t arrays = 2u * rules->needs_targets + rules->needs_logits + rules->needs_logit_gradient;
    return arrays * sizeof(float) * config->batch * config->model.classes;
}

/* The id of the node that sent a waiting message. Ids, because places change with the list of peers. */
static inline uint16_t *sender_of(const gs_node_t *node, uint32_t message)
{
    uint8_t *senders = node->rules + node->config.rules.kept[0] - senders_bytes(node, 0);
    return (uint16_t *)(void *)senders + (node->state->fifo_head + message) % node->config.fifo;
}

static inline round_t *round_of(const gs_node_t *node)
{
    return (round_t *)(void *)(node->policy + node->facts.rules_at);
}

/* Nothing is packed any more. */
static inline void forget_part(const gs_node_t *node)
{
    round_of(node)->has_packed = false;
    round_of(node)->packed_bytes = 0;
}

/* --- calls -------------------------------------------------------------------------------------------------------- */

static inline uint32_t trained_layers(const gs_model_t *model)
{
    uint32_t count = 0;
    for (uint32_t l = 0; l < model->layers; ++l) {
        count += gs_layer_learns(&model->layer[l]);
    }
    return count;
}

/* Show the node to a class of rules. Verbs that change it are only in functions that get a node which is not const. */
static inline gs_rules_node_t seen(const gs_node_t *node, uint32_t number)
{
    const gs_config_t *config = &node->config;
    uint8_t *scratch = (uint8_t *)round_of(node) + rules_aligned(sizeof(round_t));
    const uint32_t *split_words = gs_plan_split(config->model.plan) ? gs_burst_plan_split_words(config) : NULL;
    const uint32_t *options = split_words ? split_words + GS_SPLIT_RATE_WORDS : config->rules.options;
    const bool meets_sources = class_of(node, number)->needs_senders || class_of(node, number)->heard;
    gs_rules_node_t view = {.peers = node->state->peers,
                            .places = meets_sources ? gs_node_places(node) : node->state->peers,
                            .peers_max = config->peers_max,
                            .nodes = config->nodes,
                            .round = gs_node_schedule_round(node),
                            .rounds = gs_burst_plan_schedule_rounds(config),
                            .parameters = config->model.parameters,
                            .samples = node->n_train,
                            .success = node->success,
                            .validation_loss = node->val_loss,
                            .rate = node->state->rate.lr,
                            .floor = config->lr_floor,
                            .first_rate = config->lr,
                            .weight_decay = config->optimizer.weight_decay,
                            .local_steps = node->local_steps,
                            .charge = node->charge,
                            .messages_max = config->fifo,
                            .id = node->id,
                            .lies = node->lies,
                            .layers = trained_layers(&config->model),
                            .batch = config->batch,
                            .batch_outputs = config->batch * config->model.classes,
                            .options = options + (number ? class_of(node, 0)->option_words : 0),
                            .kept = kept_of(node, number),
                            .scratch = scratch + (number ? room_for(config->rules.scratch[0]) : 0),
                            .w = node->w,
                            .start = node->start,
                            .importance = node->gradient,
                            .gradient = node->gradient,
                            .order = gs_rank_order(node),
                            .next = round_of(node)->next[number],
                            .node = (void *)(uintptr_t)node};
    gs_rng_init(&view.rng, config->seed, number ? GS_STREAM_SCHEDULE : GS_STREAM_SHARE, node->round, node->id);
    return view;
}

static inline bool is_schedule(const gs_rules_node_t *view)
{
    return view->rng.stream == GS_STREAM_SCHEDULE;
}

/* Keep what a call leaves behind. */
static inline void keep(const gs_node_t *node, uint32_t number, const gs_rules_node_t *view)
{
    round_t *round = round_of(node);
    round->next[number] = view->next;
    if (view->failed_at && !round->failed_at) {
        round->fault = view->fault;
        round->failed_at = view->failed_at;
    }
}

/* The greatest magnitude in two arrays, as bits. Without a branch, the loop becomes vectors. */
static inline uint32_t greatest_magnitude(const float *a, const float *b, uint32_t count)
{
    uint32_t greatest = 0;
    for (uint32_t i = 0; i < count; ++i) {
        greatest = gs_rules_max(greatest, gs_rules_max(gs_bits_of(a[i]) << 1, gs_bits_of(b[i]) << 1));
    }
    return greatest >> 1;
}

/* After a function that writes weights at `where`, unless that is NULL. */
static inline void check_weights(gs_rules_node_t *view, const char *where)
{
    if (where && greatest_magnitude(view->w, view->w, view->parameters) >= INFINITY_BITS) {
        gs_rules_fail(view, GS_RULES_FAULT_WEIGHT, where);
    }
}

/* Whether an array of `len` has room for all parameters. */
static inline bool holds_model(gs_rules_node_t *view, uint32_t len, const char *where)
{
    if (len < view->parameters) {
        gs_rules_fail(view, GS_RULES_FAULT_SHORT, where);
    }
    return !view->failed_at;
}

/* Note that node->message holds a message of so many bytes, and return its number, or 0 if it is empty. */
uint32_t gs_rules_note_packed(const gs_node_t *node, size_t bytes);

/* Return the bytes of a waiting message if it holds arrays, and NULL if it holds coordinates of the model. */
const uint8_t *gs_rules_waiting_arrays(const gs_node_t *node, uint32_t message, uint32_t *len);

#endif
