/* What an author's rules see of their node, and what they can make it do (SPEC.md 14).

   gossamer.rules writes the C that includes this file. It knows nothing else of a node: not how it is laid out, nor with which
   flags the core was built. */
#ifndef GS_RULES_H
#define GS_RULES_H

#include "../base/gs_math.h"
#include "../base/gs_rng.h"

#define GS_RULES_FAULT_MEMBER(name, number, text) GS_RULES_FAULT_##name = (number),
enum { GS_RULES_FAULTS(GS_RULES_FAULT_MEMBER) };
#undef GS_RULES_FAULT_MEMBER

#define GS_RULES_LAST UINT32_MAX /* for gs_rules_send: what was packed last */

/* cffi: begin */
struct gs_outputs; /* the core's */

/* How the elements of an array are stored. */
enum { GS_RULES_U32, GS_RULES_I32, GS_RULES_I64, GS_RULES_F32, GS_RULES_BOOL };

/* An array to be packed, row by row and without gaps. A single number has the rank 0. */
typedef struct {
    void *items;
    uint32_t type;
    uint32_t rank;
    const uint32_t *shape;
} gs_rules_array_t;

/* A node as one class of its rules sees it, during one call. */
typedef struct {
    uint32_t peers;
    uint32_t peers_max; /* arrays by peer have memory for so many */
    uint32_t nodes;
    uint32_t round;
    uint32_t rounds;
    uint32_t parameters;
    uint32_t samples; /* to train on; `begin_round` may lower it */
    float success;    /* share of the validation samples that it gets right */
    float validation_loss;
    float validated_success; /* of the weights that gs_rules_validate saw last in this call; 0 before */
    float rate;              /* the learning rate; rules may change it */
    float floor;
    float first_rate;
    uint32_t id;
    bool lies;
    uint32_t layers; /* with parameters that are trained */
    uint32_t batch;
    uint32_t batch_outputs; /* batch * classes */
    uint32_t messages;      /* that wait, in `merge` */

    const uint32_t *options; /* the class' words of the image */
    void *kept;              /* outlives the round; aligned to 4 bytes, as `scratch` is */
    void *scratch;           /* zeros at the start of a round */
    float *w;                /* [parameters] */
    const float *start;      /* [parameters]: w before training, until gs_rules_rank */
    float *importance;       /* [parameters]; zeros ahead of `share` */
    float *gradient;         /* [parameters], in `see_gradient`; so the next four */
    float *outputs;          /* [batch_outputs]; NULL unless the class needs it; so the next three */
    float *targets;
    float *logits;
    float *logit_gradient;
    const uint32_t *order; /* [parameters], from gs_rules_rank on */
    gs_rng_t rng;          /* stream SHARE or SCHEDULE of this node and round */
    uint32_t next;         /* the next draw that rules need not number; 0 at the start of a round */

    uint32_t steps;        /* that loops may still take */
    uint32_t fault;        /* GS_RULES_FAULT_..., 0: none */
    const char *failed_at; /* "one_peer.py:12"; NULL: nowhere */
    void *node;            /* the core's; so the next two */
    const void *samples_of_step;
    void (*loss_gradient)(const struct gs_outputs *out, float share, float *loss);
    float weight_decay;    /* a fact; the optimizer adds it times w to what `see_gradient` leaves */
    uint32_t local_steps;  /* of this round; `begin_round` may change it */
    float charge;          /* of the battery when the round began, from 0 to 1 */
    uint32_t messages_max; /* that can wait */
    uint32_t places;       /* the size "peers" of arrays (SPEC.md 14.4) */
    bool has_zero_gaps;    /* in `merge`: as in the class */
} gs_rules_node_t;

/* Note a fault; the first one stays. No loop goes on, and no verb does anything, from then on. `where` stays in place. */
void gs_rules_fail(gs_rules_node_t *node, uint32_t fault, const char *where);

/* Fill `order` with the numbers of all units, most important first, of equals the lower number. What is not above 0 counts as 0. */
void gs_rules_rank(gs_rules_node_t *node);

/* Pack a part as a message, in the place of the one before: its share of all coordinates, or units order[first..end), which
   are sorted. Returns its number in this round, from 1 on; 0 if it is empty. */
uint32_t gs_rules_pack(gs_rules_node_t *node, uint32_t part, float weight, const char *where);
uint32_t gs_rules_pack_units(gs_rules_node_t *node, uint32_t part, uint32_t first, uint32_t end, float weight,
                             const char *where);

/* The same of values[len] in the place of the weights; the coordinates that are packed become what a receiver will read. */
uint32_t gs_rules_pack_from(gs_rules_node_t *node, uint32_t part, float weight, float *values, uint32_t len,
                            const char *where);
uint32_t gs_rules_pack_units_from(gs_rules_node_t *node, uint32_t part, uint32_t first, uint32_t end, float weight,
                                  float *values, uint32_t len, const char *where);

/* Pack any arrays. Their floats become what a receiver will read, and nothing else is written. */
uint32_t gs_rules_pack_arrays(gs_rules_node_t *node, float weight, const gs_rules_array_t *arrays, uint32_t count,
                              const char *where);

/* Send what was packed last to the peer at a place of the list; nothing for an empty part. */
void gs_rules_send(gs_rules_node_t *node, uint32_t place, uint32_t packed, const char *where);

/* Ask a peer for a part, once `share` is over; see whether it asked for one, in `answer`. */
void gs_rules_ask(gs_rules_node_t *node, uint32_t place, uint32_t part, const char *where);
bool gs_rules_asked(gs_rules_node_t *node, uint32_t place, uint32_t part, const char *where);

/* The id of the peer at a place of the list. */
uint32_t gs_rules_peer(gs_rules_node_t *node, uint32_t place, const char *where);

/* Where the weights and the biases of a trained layer begin among the parameters, and where it ends. */
uint32_t gs_rules_layer_start(gs_rules_node_t *node, uint32_t layer, const char *where);
uint32_t gs_rules_bias_start(gs_rules_node_t *node, uint32_t layer, const char *where);
uint32_t gs_rules_is_batch_norm(gs_rules_node_t *node, uint32_t layer, const char *where);
uint32_t gs_rules_layer_end(gs_rules_node_t *node, uint32_t layer, const char *where);
/* The number of rows of its weights. */
uint32_t gs_rules_layer_outputs(gs_rules_node_t *node, uint32_t layer, const char *where);

/* In `see_gradient`: make `gradient`, `outputs`, `logits` and `logit_gradient` anew, from `w`, the step's batch and
   `targets`. If the policy calls it, the schedule's `see_gradient` follows. */
void gs_rules_compute(gs_rules_node_t *node, const char *where);

/* In `see_gradient`: make `gradient` anew, from `w`, the step's batch and `logit_gradient`. */
void gs_rules_backward(gs_rules_node_t *node, const char *where);

/* The validation loss of `w`; sets `validated_success`. What was packed is gone. */
float gs_rules_validate(gs_rules_node_t *node, const char *where);

/* In `merge`: write the coordinates that a waiting message holds to out[len], and return its weight field; return the place of
   its sender. */
float gs_rules_read(gs_rules_node_t *node, uint32_t message, float *out, uint32_t len, const char *where);
uint32_t gs_rules_sender(gs_rules_node_t *node, uint32_t message, const char *where);
/* In `merge`, for a class that packs arrays: the length of an axis of one array of a waiting message. A message of the model
   counts as one vector of floats. */
uint32_t gs_rules_array_length(gs_rules_node_t *node, uint32_t message, uint32_t position, uint32_t axis,
                               const char *where);
/* Write that array to out[len], whose elements are stored as `type`. It takes a step for each element. */
void gs_rules_read_array(gs_rules_node_t *node, uint32_t message, uint32_t position, void *out, uint32_t len,
                         uint32_t type, const char *where);
/* In `merge`: the weight field of a waiting message. */
float gs_rules_field(gs_rules_node_t *node, uint32_t message, const char *where);
/* In `merge`: the share of its part that a waiting message holds, or of all parameters if the class packs units. */
float gs_rules_arrived(gs_rules_node_t *node, uint32_t message, const char *where);

/* One class of rules. Functions that its author did not write are NULL: a message then weighs 1, and so does the node. */
typedef struct {
    const char *name;      /* "OnePeer"; NULL: there is no class */
    uint32_t hash;         /* of its text's meaning */
    uint32_t option_words; /* those of the schedule follow those of the policy */
    uint64_t (*kept_bytes)(const gs_rules_node_t *node);
    uint64_t (*scratch_bytes)(const gs_rules_node_t *node);
    void (*start)(gs_rules_node_t *node);        /* give `kept`, all zeros, its first values */
    void (*forget_peers)(gs_rules_node_t *node); /* the list of peers is another one */
    void (*begin_round)(gs_rules_node_t *node);
    void (*see_loss)(gs_rules_node_t *node, float loss);
    void (*share)(gs_rules_node_t *node);                              /* with at least one peer */
    void (*answer)(gs_rules_node_t *node);                             /* if any peer asked */
    void (*heard)(gs_rules_node_t *node, uint32_t place, float field); /* a message that can be merged */
    float (*message_weight)(gs_rules_node_t *node, float field);
    float (*own_weight)(gs_rules_node_t *node, float others);
    void (*see_gradient)(gs_rules_node_t *node); /* in each local step, ahead of the optimizer */
    void (*merge)(gs_rules_node_t *node);        /* in the place of the weighted mean, in every round */

    /* Where a function writes weights or the gradient, "fed_prox.py:9"; NULL: it does not, and they are not checked. */
    const char *begin_round_writes_at;
    const char *see_gradient_writes_at;
    const char *share_writes_at;
    const char *merge_writes_at;
    const uint32_t *metrics; /* [metric_count]: the words of `kept` that METRICS tells */
    uint32_t metric_count;
    bool needs_senders;        /* the core keeps the sender of each waiting message behind `kept` */
    bool needs_targets;        /* the core has `outputs` and `targets` behind `scratch` */
    bool needs_logits;         /* and `logits` behind those */
    bool needs_logit_gradient; /* and `logit_gradient` last */
    bool needs_start;          /* `merge` reads `start`, so that must last the whole round */
    bool tells_lies;           /* a liar's own arrays are packed as they are */
    bool sends_to_all;         /* every message goes to all peers, so a fleet can broadcast it */
    bool fills_gaps;           /* it calls `message`, so its parts must all be of the weights, or none */
    bool has_zero_gaps;        /* none are */
    bool only_reads_weights;   /* `see_gradient` surely leaves them as they are */
    const char *sets_steps_at; /* where `begin_round` sets `local_steps`; NULL: it does not */

    /* Parts of the core that are linked only if a class names them here. */
    void (*write_targets)(gs_rules_node_t *node); /* with needs_targets */
    void (*lower_samples)(gs_rules_node_t *node); /* if `begin_round` sets `samples` */

    /* The array [parameters] that is tested instead of `w` (SPEC.md 14.9). A draft may have none yet, and return NULL. */
    float *(*scored)(const gs_rules_node_t *node);
    const char *scored_at; /* where the class names it */
    bool trains_scored;    /* the class computes gradients, so the array needs running statistics of its own */
} gs_rules_class_t;

void gs_rules_write_targets(gs_rules_node_t *node);
void gs_rules_lower_samples(gs_rules_node_t *node);

/* All rules of an experiment; gs_port_t names them to a node. */
typedef struct {
    uint32_t hash; /* of both classes; the image has the same */
    gs_rules_class_t policy;
    gs_rules_class_t schedule;
} gs_rules_t;
/* cffi: end */

/* In the C that gossamer.rules writes. */
extern const gs_rules_t gs_rules;

/* Write the names of classes behind each other, "OnePeer, Patient" or "none"; `text` has room for `len` > 0 with its end. */
void gs_rules_names(const gs_rules_t *rules, char *text, size_t len);

#endif
