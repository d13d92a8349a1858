/* One node: a state machine that neither blocks nor owns a clock (SPEC.md 4, 6, 9, 10).

   The port calls gs_node_on_frame for every frame it received and gs_node_step as long as that returns true; the node
   answers through the port's callbacks. All memory is the caller's: the node struct and one arena.

       gs_config_t config;  gs_config_load(&config, image, image_len, &bad);  gs_config_select(&config, id);
       size_t bytes = gs_node_arena_bytes(&config, NULL, NULL);
       gs_node_init(&node, id, key, &port, image, image_len, arena, bytes);
       for (;;) { while (gs_node_step(&node)) {} wait for a frame; gs_node_on_frame(&node, frame, len); } */
#ifndef GS_NODE_H
#define GS_NODE_H

#include "gs_config.h"
#include "methods/gs_lr.h"
#include "nn/tasks/gs_task.h"
#include "rules/gs_rules.h"
#include "wire/gs_wire.h"

/* What a node needs from where it runs. `ctx` is handed back with every call. */
typedef struct {
    void *ctx;
    /* Send one frame, complete; the bytes are valid during the call. Must not call back into the node. */
    void (*send)(void *ctx, const uint8_t *frame, size_t len);
    /* Keep a checkpoint in slot 0 or 1, whole or not at all; of length 0: forget the slot. GS_OK or any error.
       May be NULL: no checkpoints. */
    gs_err_t (*kv_put)(void *ctx, uint32_t slot, const uint8_t *data, size_t len);
    /* Read a slot into `data` (room for `capacity`); returns its length, 0 for none. NULL exactly when kv_put is. */
    size_t (*kv_get)(void *ctx, uint32_t slot, uint8_t *data, size_t capacity);
    /* Note something for people; may be NULL. */
    void (*log)(void *ctx, const char *text);
    /* A clock that counts up modulo 2^32, in units of the port's own; only differences are used. NULL: no clock. */
    uint32_t (*ticks)(void *ctx);
    /* Read at the start: GS_NONCE_BYTES that no start of this node had before and nobody can foresee. NULL: zeros; what
       was said to an earlier start can then be said again to this one. */
    const uint8_t *nonce;
    /* For nodes that share a memory (gs_lend.h); else NULL. Take a whole message instead of its frames, which count as sent:
       `message` is its first frame, but with the payload of all. And room for as many pointers as the FIFO has places. */
    void (*send_message)(void *ctx, const gs_frame_t *message);
    const uint8_t **lent;
    /* An author's rules that were built with this program; NULL: none. */
    const gs_rules_t *rules;
    /* For an arena in PSRAM (gs_profile.h): internal RAM, aligned to 8, that takes over its most used parts; NULL: none. */
    void *fast;
    size_t fast_bytes;
    /* For a shard in flash, which then takes no room in the arena (gs_profile.h): where it is read, aligned to 4, and what
       writes a piece of it. Pieces come in order, from offset 0 on. Both NULL, or neither. */
    const uint8_t *shard;
    gs_err_t (*shard_put)(void *ctx, uint32_t offset, const uint8_t *data, size_t len);
    /* Take (true) and release a lock, which a frugal node holds while it changes its weights; may be NULL. */
    void (*guard)(void *ctx, bool enters);
} gs_port_t;

typedef struct {
    const char *name;
    size_t bytes;
} gs_arena_part_t;

#define GS_ARENA_PARTS 21u

typedef struct gs_state
    gs_state_t; /* what outlives a round: in the arena, ahead of the other parts a checkpoint holds */
typedef struct gs_peer gs_peer_t;
typedef struct gs_lean gs_lean_t;
typedef struct gs_samplewise gs_samplewise_t;

/* What an experiment's policy says of itself (gs_policy.h). Private to the core, as the node is; in the header so that the
   caller can place it. */
typedef struct {
    uint8_t coding;     /* how messages name their coordinates */
    bool keeps_average; /* node->average, node->reference, node->gap */
    bool keeps_reference;
    bool keeps_gap;
    bool verifies;        /* messages weigh what the node's own validation says of them (SPEC.md 6.10) */
    float copy_share;     /* that choco gives each neighbour's copy */
    uint32_t parts;       /* that a node may offer */
    uint32_t values;      /* in the longest SEGMENT */
    size_t index_bytes;   /* of it */
    size_t pull_bytes;    /* of the longest PULL, 0: there is none */
    size_t message_bytes; /* of the longest message of data */
    size_t rules_at;      /* where in node->policy the scratch memory of an author's rules begins */
    size_t memory_bytes;  /* of node->policy */
} gs_facts_t;

typedef struct {
    gs_config_t config;
    gs_facts_t facts;
    gs_port_t port;
    const gs_lean_t *lean;             /* NULL: neither frugal nor started by gs_lean_init */
    const gs_samplewise_t *samplewise; /* NULL: nothing needs the samples one by one */
    gs_hmac_key_t key;
    gs_hmac_key_t session;              /* of control messages, from WELCOME on */
    uint8_t nonces[2 * GS_NONCE_BYTES]; /* the node's, the coordinator's */
    uint16_t id;
    uint8_t phase;
    bool lies;
    bool lending;         /* the message that is being taken stays in place */
    bool sharing_done;    /* DONE 0 was said in this round */
    bool listens;         /* too few samples to learn from: it trains and says nothing, and merges */
    bool is_small;        /* gs_lend_is_small of the message that gs_node_on_message is to take next */
    unsigned run_id : 24; /* the run that the checkpoints belong to (SPEC.md 12) */
    unsigned welcomed : 1;
    unsigned provisioned : 1;
    unsigned reported : 1;   /* `report` holds the METRICS of `round` or the one before */
    unsigned skips_save : 1; /* the last COMMIT asked for no checkpoint */
    unsigned slot : 1;       /* the next checkpoint goes here */
    uint32_t slot_rounds[2]; /* committed in each checkpoint; 0: none */
    uint32_t round;
    uint32_t cursor; /* step or sample that the phase has come to */

    /* Arena. */
    uint8_t *arena;
    size_t arena_len;
    size_t checkpoint_bytes;
    gs_state_t *state;
    float *w;
    float *optimizer; /* NULL: nothing lives from step to step */
    float *residual;  /* NULL: no error feedback */
    float *reference; /* NULL: neither topk nor gist by what is pending */
    float *gap;       /* NULL: not choco */
    float *velocity;  /* NULL: merging has no momentum */
    uint8_t *rules;   /* what an author's rules keep */
    uint32_t *fifo_lens;
    uint8_t *fifo;
    gs_peer_t *peers;
    float *start;    /* also the order of units, and numerators; NULL in a frugal node */
    float *gradient; /* also importance, and denominators; NULL: a lean node does without */
    float *average;  /* NULL: no score average */
    float *scratch;
    float *transposed; /* room for a perceptron's first layer; only the simulator has it */
    uint8_t *shard;
    uint16_t *lists; /* validation, then training samples; then the deck of the batches */
    uint8_t *policy; /* what the policy works with */
    float *fifo_weights;
    uint8_t *robust; /* what a robust merge works with */
    gs_reassembly_t reassembly;
    uint8_t *message; /* in the place of `scratch` */
    uint8_t *frame;
    size_t message_bytes; /* the longest message */
    size_t place_bytes;   /* of the FIFO: the longest message of data */

    /* Shard. */
    uint32_t shard_total;
    uint32_t shard_held;
    gs_samples_t samples;
    uint32_t n_val;
    uint32_t n_train;

    /* This round. */
    uint32_t local_steps;
    float charge; /* of the battery, as ROUND told it; 1 until one does */
    float train_loss;
    float val_loss;
    float val_sums[GS_SUMS];
    float success;
    float test_loss;
    float test_sums[GS_SUMS];
    uint32_t counters[GS_METRIC_WORDS]; /* since the last METRICS; floats as bits */
    uint32_t since;                     /* up to this tick all is counted */
    uint32_t ticks[GS_PHASE_WORDS];     /* since the last METRICS was made */
    uint32_t report_bytes;
    /* A loss that replaces the task's: write the gradient at `w`, and return the loss. May be NULL. */
    float (*objective)(const gs_plan_t *plan, const float *w, const gs_batch_t *batch, float *gradient);
    float damping; /* The objective may shorten its step by this share. */
    uint8_t report[4 * GS_METRIC_WORDS + 8 * GS_LAYERS_ROOM + 4 * GS_PHASE_WORDS];
} gs_node_t;

/* Bytes of arena a node needs. `parts`, when not NULL, has room for GS_ARENA_PARTS and gets them by name. */
size_t gs_node_arena_bytes(const gs_config_t *config, gs_arena_part_t *parts, size_t *n_parts);

/* Bytes of a checkpoint, the most that `kv_put` is ever given. */
size_t gs_node_checkpoint_bytes(const gs_config_t *config);

/* Start a node and say HELLO. The image stays in place; the arena is aligned to 8 bytes.
   Errors: those of gs_config_load, GS_ERR_ARENA, GS_ERR_RULES. */
gs_err_t gs_node_init(gs_node_t *node, uint16_t id, const uint8_t key[GS_KEY_BYTES], const gs_port_t *port,
                      const uint8_t *image, size_t image_len, void *arena, size_t arena_len);

/* Say HELLO again, for coordinators that may come late. Nothing happens after WELCOME. */
void gs_node_hello(gs_node_t *node);

/* Take a received frame. GS_ERR_FRAME: it was dropped and counted, nothing else changed. Other errors were also told to
   the coordinator. */
gs_err_t gs_node_on_frame(gs_node_t *node, const uint8_t *frame, size_t len);

/* As gs_node_arena_bytes and gs_node_init, for a node that shares its memory with an application: the same bits and
   checkpoints, with more code and no room for the gradient. That takes a perceptron, plain SGD, dpsgd without a robust merge,
   and a processor without vectors; any other node keeps its gradient. Private training and scores that follow training
   are refused with GS_ERR_CONFIG. */
size_t gs_lean_arena_bytes(const gs_config_t *config);
gs_err_t gs_lean_init(gs_node_t *node, uint16_t id, const uint8_t key[GS_KEY_BYTES], const gs_port_t *port,
                      const uint8_t *image, size_t image_len, void *arena, size_t arena_len);

/* Learn from samples of the node's own from the next round on, in the place of a shard. They stay where they are until
   others are taken: the features as the image has them, a label and a mark each; those whose mark is not 0 are held out of
   training, for validation. Where fewer than two classes are left to train on, the node listens: it learns from others,
   and its own weights count for nothing. GS_ERR_STATE: a round is under way. GS_ERR_SHARD: more samples than the image
   allows, or a label beyond the classes; the node keeps those that it had. */
gs_err_t gs_node_take(gs_node_t *node, const uint8_t *features, const uint8_t *labels, const uint8_t *held_out,
                      uint32_t count);

/* Number data frames from after `seq` on, if they are not there yet: a node that lost its checkpoint would be taken for
   somebody who says old frames again. */
void gs_node_skip_numbers(gs_node_t *node, uint32_t seq);

/* Room for the features of as many samples as the image allows, free where no shard will come. */
uint8_t *gs_node_room(const gs_node_t *node);

/* Do a bounded piece of work; returns whether there is more. */
bool gs_node_step(gs_node_t *node);

/* The weights of a committed round, to answer with while the node learns on. Not guarded: where several tasks call, they
   take turns. */
typedef struct {
    const gs_config_t *config;
    float *weights;
    float *scratch;
    uint32_t rounds; /* that had been committed; 0: the initial weights */
} gs_learned_t;

/* Bytes of memory behind a gs_learned_t. */
size_t gs_learned_bytes(const gs_config_t *config);

/* Begin with the initial weights; `memory` has gs_learned_bytes, aligned to 8, and the config stays in place. */
void gs_learned_init(gs_learned_t *learned, const gs_config_t *config, void *memory);

/* Copy what the node knows. GS_ERR_STATE: a round is under way, its weights are half made. */
gs_err_t gs_node_tell_learned(const gs_node_t *node, gs_learned_t *learned);

/* The likeliest class of a sample, whose features are as the image has them; *probability is what the model gives it.
   The node itself is not asked: no bit of it changes, and there is nothing to wait for. */
uint32_t gs_node_guess(const gs_learned_t *learned, const uint8_t *features, float *probability);

/* Count runs of bytes of a stream that were no frame. */
void gs_node_note_garbage(gs_node_t *node, uint32_t runs);

/* The coordinator said STOP. */
bool gs_node_stopped(const gs_node_t *node);

#include "gs_lend.h" /* programs may look for gs_node_on_message here */

#endif
