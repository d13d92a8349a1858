/* What the files of the node share with each other and with nobody else. */
#ifndef GS_NODE_INTERNAL_H
#define GS_NODE_INTERNAL_H

#include "base/gs_bytes.h"
#include "base/gs_math.h"
#include "gs_node.h"
#include "methods/gs_burst_plan.h"
#include "methods/gs_units.h"
#include "nn/gs_nn.h"

/* node->phase: what gs_node_step works at, GS_PHASE_TRAIN and so on, or one of these. */
#define GS_PHASE_IDLE GS_PHASE_RECEIVE /* all there is to do is to receive */
#define GS_PHASE_STOPPED GS_PHASE_WORDS
#define GS_PHASE_FAILED (GS_PHASE_WORDS + 1u) /* by a mistake of an author's rules: only a new start helps */

#define GS_ERROR_BYTES_MAX 384u /* node->message always has room for them */

struct gs_peer {
    gs_window_t window;
    uint32_t sends; /* of gist's spread `balanced` */
    uint16_t id;
    uint16_t is_source; /* it only sends to this node (SPEC.md 7.2); such places follow the state->peers others */
};

struct gs_state {
    uint32_t rounds_done; /* the number of the last committed round + 1 */
    gs_lr_t rate;
    uint32_t data_seq;
    uint32_t control_seq;
    uint32_t fifo_head;
    uint32_t fifo_count;
    uint32_t peers;
    uint32_t cursor; /* of gist's spread `round_robin` */
    gs_window_t coordinator;
};

/* What a lean node does otherwise (gs_lean.h). */
struct gs_lean {
    bool (*descends)(const gs_config_t *config); /* then it has no room for a gradient */
    /* Move the weights by a batch and add to train_loss; returns whether all of them are surely finite. */
    bool (*descend)(gs_node_t *node, const gs_batch_t *batch);
    void (*merge_whole)(gs_node_t *node, float own);
};

/* Work on single samples (samplewise/gs_samplewise.h). A table has one of the two functions, and NULL for the other. */
struct gs_samplewise {
    /* Score batch number `batch` of the training samples. Returns true once node->average holds the scores. */
    bool (*score_batch)(gs_node_t *node, uint32_t batch);
    /* Write this step's private gradient to node->gradient. */
    void (*gradient)(gs_node_t *node, const gs_samples_t *samples);
};

/* gs_node_init and gs_node_arena_bytes; `lean` may be NULL. */
gs_err_t gs_node_start(gs_node_t *node, uint16_t id, const uint8_t key[GS_KEY_BYTES], const gs_port_t *port,
                       const uint8_t *image, size_t image_len, void *arena, size_t arena_len, const gs_lean_t *lean);
size_t gs_memory_bytes(const gs_config_t *config, const gs_lean_t *lean, gs_arena_part_t *parts, size_t *n_parts);

/* Count the places that are taken: those of peers, then those of sources. */
static inline uint32_t gs_node_places(const gs_node_t *node)
{
    uint32_t count = node->state->peers;
    while (count < node->config.peers_max && node->peers[count].is_source) {
        ++count;
    }
    return count;
}

/* The round as schedules and rules count it. */
static inline uint32_t gs_node_schedule_round(const gs_node_t *node)
{
    const gs_plan_t *plan = node->config.model.plan;
    return plan && (node->config.bursts.rounds || node->config.planned_rounds) ? plan->step : node->round;
}

/* Room for sorting units, until the next message is encoded. */
static inline uint32_t *gs_policy_room(const gs_node_t *node)
{
    return (uint32_t *)(void *)node->scratch;
}

/* The draws of this round's sharing. */
static inline gs_rng_t gs_policy_stream(const gs_node_t *node)
{
    gs_rng_t rng;
    gs_rng_init(&rng, node->config.seed, GS_STREAM_SHARE, node->round, node->id);
    return rng;
}

/* Merge what waits, if it is enough (SPEC.md 6.9). */
void gs_merge_commit(gs_node_t *node);

/* Write the weighted mean to node->start, where every message has all coordinates, so that all have one denominator. */
void gs_merge_whole(gs_node_t *node, float own);

/* Place a node's parts in its arena. */
void gs_memory_lay_out(gs_node_t *node);

/* Bytes of a shard. */
size_t gs_memory_shard_bytes(const gs_config_t *config, uint32_t samples);

/* Bytes of the arena that are for the largest shard. */
size_t gs_memory_shard_room(const gs_config_t *config);

/* Set the weights that the node begins with. */
void gs_memory_first_weights(gs_node_t *node);

/* Set all that outlives a round to its start. */
void gs_memory_start_anew(gs_node_t *node);

/* Write a checkpoint; set slot_rounds and run_id from the slots, which overwrites the state; continue from one. */
void gs_memory_save(gs_node_t *node);
void gs_memory_find_checkpoints(gs_node_t *node);
gs_err_t gs_memory_continue(gs_node_t *node, uint32_t rounds);

/* List the validation and the training samples of the shard (SPEC.md 4.1). */
void gs_node_split(gs_node_t *node);

/* Take ROUND. */
gs_err_t gs_round_begin(gs_node_t *node, uint32_t round);

/* Whether the node's round is committed. */
bool gs_round_is_committed(const gs_node_t *node);

/* Send the report of the last committed round. */
void gs_round_tell_metrics(gs_node_t *node);

/* Move what reassembly dropped to the counters. */
void gs_round_count_reassembly(gs_node_t *node);

/* Begin to count ticks; add those that went by since to a phase (SPEC.md 10.3). */
void gs_node_begin_ticks(gs_node_t *node);
void gs_node_end_ticks(gs_node_t *node, uint32_t phase);

/* The key that tags frames of a type; NULL: none does. */
const gs_hmac_key_t *gs_node_key(const gs_node_t *node, uint8_t type);

/* Send a control message to the coordinator. */
void gs_node_tell(gs_node_t *node, uint8_t type, const uint8_t *payload, size_t len);

/* Tell the coordinator of an error; returns it. */
gs_err_t gs_node_tell_error(gs_node_t *node, gs_err_t err);

/* Send a message to `dst` in as many frames as it takes; counts data frames. */
void gs_node_send(gs_node_t *node, uint8_t type, uint16_t dst, const uint8_t *payload, size_t len);

/* What a port of the simulator computes instead of the core, with the contracts of gs_nn_gradient and gs_nn_measure. */
typedef struct {
    float (*gradient)(gs_node_t *node, const gs_batch_t *batch, bool drops); /* of node->w, to node->gradient */
    void (*measure)(gs_node_t *node, const float *w, const gs_batch_t *batch, float *loss, float sums[GS_SUMS]);
} gs_foreign_t;

/* Those functions, or NULL if the core computes. Only builds with vectors have any. */
const gs_foreign_t *gs_node_foreign(const gs_node_t *node);

static inline bool gs_node_is_foreign(const gs_node_t *node)
{
    return GS_LANES > 1 && gs_node_foreign(node);
}

/* For such a port, before a round's first step: list the samples of all its batches, [local_steps][batch]. */
void gs_round_list_batches(gs_node_t *node, uint16_t *rows);

/* Whether nothing but the optimizer needs a node's gradients, so that such a port may take all steps of the round. */
bool gs_round_only_descends(const gs_node_t *node);

/* Go on after the port has taken them; `loss` is the sum of their losses. */
void gs_round_end_descent(gs_node_t *node, float loss);

/* gs_nn_measure with the node's memory. */
static inline void gs_node_measure(gs_node_t *node, const float *w, const gs_batch_t *batch, float *loss,
                                   float sums[GS_SUMS])
{
#if GS_LANES > 1
    if (gs_node_is_foreign(node)) {
        gs_node_foreign(node)->measure(node, w, batch, loss, sums);
        return;
    }
    if (node->transposed) {
        gs_perceptron_measure(&node->config.model, w, batch, loss, sums, node->scratch, node->transposed);
        return;
    }
#endif
    gs_nn_measure(&node->config.model, w, batch, loss, sums, node->scratch);
}

/* Write the gradient of the task's loss for this local step's batch, with the step's dropout; returns the loss. */
static inline float gs_node_task_gradient(gs_node_t *node, const gs_batch_t *batch)
{
    const gs_config_t *config = &node->config;
    if (gs_node_is_foreign(node)) {
        return gs_node_foreign(node)->gradient(node, batch, true);
    }
    gs_rng_t dropout;
    gs_rng_init(&dropout, config->seed, GS_STREAM_DROPOUT, node->round, node->id);
    return gs_nn_gradient(&config->model, node->w, batch, &dropout,
                          node->cursor * config->batch * config->model.dropped, node->gradient, node->scratch);
}

/* The same for the node's objective, if it has one. */
static inline float gs_node_gradient(gs_node_t *node, const gs_batch_t *batch)
{
    return node->objective ? node->objective(node->config.model.plan, node->w, batch, node->gradient)
                           : gs_node_task_gradient(node, batch);
}

/* The same for the first gradient of a step, which also moves the running statistics (SPEC.md 3.11). A private node
   draws its own batch, and tells no loss. */
static inline float gs_node_first_gradient(gs_node_t *node, const gs_batch_t *batch)
{
    if (node->samplewise && node->samplewise->gradient) {
        node->samplewise->gradient(node, batch->samples);
        return gs_float_of(GS_CANONICAL_NAN);
    }
    const float loss = gs_node_gradient(node, batch);
    gs_nn_load_statistics(&node->config.model, node->w, node->scratch);
    return loss;
}

/* Evaluate the next few validation samples; returns whether all are done. */
bool gs_node_validate_some(gs_node_t *node, uint32_t *cursor, float *loss, float sums[GS_SUMS]);

/* The same for all of them. */
static inline void gs_node_validate_all(gs_node_t *node, float *loss, float sums[GS_SUMS])
{
    uint32_t cursor = 0;
    while (!gs_node_validate_some(node, &cursor, loss, sums)) {
    }
}

/* How well weights did on the validation samples, of which there are some, from 0 to 1 (SPEC.md 4.3). */
float gs_node_success(const gs_node_t *node, float loss, const float sums[GS_SUMS]);

/* Mean loss and, of classification, correct predictions of w on the validation samples. */
void gs_node_validate(gs_node_t *node, float *loss, uint32_t *correct);

static inline uint32_t gs_min_u32(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

/* The steps of a round, unless an author's rules choose others (SPEC.md 4.2). */
static inline uint32_t gs_round_planned_steps(const gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    if (config->model.plan && config->model.plan->local_steps > 0) {
        return config->model.plan->local_steps;
    }
    size_t bytes;
    const uint8_t *epochs = gs_config_block(config, GS_BLOCK_EPOCHS, &bytes);
    if (!epochs) {
        return node->listens && node->shard_total ? 0 : config->local_steps;
    }
    /* All three numbers are below 2^16, so nothing overflows. */
    return gs_min_u32(config->local_steps, (gs_load_u32(epochs) * node->n_train + config->batch - 1) / config->batch);
}

#endif
