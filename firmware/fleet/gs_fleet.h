/* A board of a fleet: it senses, learns and shares without a PC (SPEC.md 15). It neither blocks nor owns a clock or a task.

   Two sides meet here. The application's tasks call gs_fleet_feed, _label, _add and _guess, which wait for a merge at most;
   one task, below them all, calls gs_fleet_on_frame and gs_fleet_work. What both sides touch is behind the port's `guard`. */
#ifndef GS_FLEET_H
#define GS_FLEET_H

#include "board/gs_visit.h"
#include "gossamer.h"
#include "gs_node.h"
#include "learners/gs_learner.h"
#include "outputs/gs_show.h"
#include "outputs/gs_signals.h"
#include "radio/gs_around.h"
#include "radio/gs_bridges.h"
#include "radio/gs_gossip.h"
#include "sensing/gs_fleet_config.h"
#include "sensing/gs_recent.h"
#include "sensing/gs_sense.h"
#include "store/gs_keep.h"
#include "store/gs_wear.h"

#define GS_PIECE_BYTES 280u /* of the longest piece of a note, with its head (SPEC.md 15.7) */

/* Bytes of the note FRAGMENTS: the places of incomplete messages, and what they hold, which follows them in the arena. */
static inline size_t gs_notes_fragments_bytes(const gs_reassembly_t *held)
{
    return (size_t)(held->bytes - (const uint8_t *)held->places) + held->count * held->place_bytes;
}

/* The bytes of a frame whose payload had `len` before it was encrypted. */
#define GS_SEALED_FRAME_BYTES(len) (GS_HEADER_BYTES + GS_SEAL_BYTES + (len) + GS_TAG_BYTES)

/* Return the bytes of the longest frame that a port must be able to receive. A node fills its frames up to `mtu`, and
   encryption adds to that. */
static inline uint32_t gs_fleet_frame_bytes(const gs_config_t *config)
{
    return config->mtu + GS_SEAL_BYTES;
}

#define GS_AEAD_AAD_BYTES 3u

/* One run of AES-256-GCM. `len` counts the plaintext; the ciphertext is followed by its tag of GS_AEAD_TAG_BYTES. */
typedef struct {
    bool opens;           /* decrypt and check; otherwise encrypt */
    const uint8_t *key;   /* GS_KEY_BYTES */
    const uint8_t *nonce; /* GS_AEAD_NONCE_BYTES */
    const uint8_t *aad;   /* GS_AEAD_AAD_BYTES, which are authenticated but not encrypted */
    const uint8_t *in;
    size_t len;
    uint8_t *out; /* does not overlap `in` */
} gs_aead_t;

#define GS_FLEET_PARTS (GS_LEARNER_PARTS + 8u)

/* A board's memory, for a heap that has no single block for all of it. */
typedef struct {
    size_t bytes[GS_FLEET_PARTS]; /* multiples of 16, or 0 */
    void *at[GS_FLEET_PARTS];     /* aligned to 16 */
} gs_fleet_parts_t;

typedef struct {
    void *ctx;
    uint32_t (*now_ms)(void *ctx); /* counts up modulo 2^32 */
    /* Let one task in at a time; NULL: there is only one. */
    void (*guard)(void *ctx, bool enter);
    /* Send a frame to the board that it names, or to all boards in reach if that is GS_EVERYBODY. Of those to
       GS_COORDINATOR, HELLO is for all, and the others are for the owner alone. It may be lost. */
    void (*send)(void *ctx, const uint8_t *frame, size_t len);
    /* Say something to people. */
    void (*log)(void *ctx, const char *text);
    /* Add a piece of a note to the journal; NULL: there is none. */
    void (*note)(void *ctx, const uint8_t *piece, size_t len);
    /* Show how the board is: when that changes, and with every HERE. May be NULL. */
    void (*show)(void *ctx, const gs_status_t *status);
    void (*on_round)(void *ctx, uint32_t round, float accuracy); /* as gossamer_app_t has it; may be NULL */
    gs_flash_driver_t samples;
    gs_flash_driver_t checkpoints;
    uint8_t nonce[GS_NONCE_BYTES]; /* as gs_port_t has it */
    const gs_rules_t *rules;       /* likewise */
    const gs_backbone_t *backbone; /* NULL: the program has none */
    /* Run the platform's cipher, in the learning task; returns whether it succeeded. NULL: nothing can be shared. */
    bool (*aead)(void *ctx, const gs_aead_t *job);
    void *fast; /* as gs_port_t has it, where the board's memory is in PSRAM */
    size_t fast_bytes;
    const uint32_t *release; /* the number of the running release; NULL: this board takes none */
    gs_set_pin_t set_pin;    /* called by gs_fleet_init, and then behind the guard; may be NULL */
    /* In the learning task: tell home automation, once, that a class was recognized. May be NULL. */
    void (*show_trigger)(void *ctx, const gs_status_t *status, uint8_t label);
    /* For ports that model time: a training step has used each weight so often in all. May be NULL. */
    void (*on_step)(void *ctx, uint64_t products);
    bool is_visitor; /* The radio is on only during visits (gs_visit.h). */
    bool has_slept;  /* This start ends a deep sleep, so it is no sign of a fault. */
    /* A word that keeps its value during a deep sleep, and is 0 after any other start; may be NULL. It holds the cipher's
       last counter, so that a wake need not reserve new ones in the flash. */
    uint32_t *last_counter;
    uint32_t samples_max; /* A network keeps no more than these, because `samples` is small; 0 sets no limit. */
    const gs_fleet_parts_t *parts; /* Only gs_fleet_init reads this, if its `memory` is NULL. */
    uint32_t journal_bytes;   /* of the flash that `note` wears; 0: as in a fleet's partition table; UINT32_MAX: none */
    uint32_t products_per_ms; /* that a chip without floating point trains, with its rests; 0 for a faster one */
} gs_fleet_port_t;

#define GS_FLEET_WISHES 8u
#define GS_FLEET_DAWN_PICTURES 3u /* in a row that show something end the trouble DARK, which would flicker at dusk */

/* What was said and is not yet among the samples. */
typedef struct {
    uint32_t number;
    uint8_t label;
    bool quiet;
    bool is_answer;   /* the label is a model's, not a person's */
    uint8_t lesson;   /* the same in all samples of one lesson */
    uint8_t copies;   /* whose features follow its own; each becomes a sample, and the next numbers are left for them */
    uint16_t came_ms; /* when it entered the queue, modulo 2^16 */
} gs_wish_t;

typedef struct gs_asking gs_asking_t;
typedef struct gs_fleet_outputs gs_fleet_outputs_t;
typedef struct gs_row_state gs_row_state_t;
typedef struct gs_regions gs_regions_t;

struct gs_fleet {
    const gs_config_t *config; /* the node's */
    const uint8_t *image;
    size_t image_len;
    gs_fleet_config_t fleet;
    gs_learning_t learning;
    const gs_learner_t *learner;
    void *state;       /* the learner's memory */
    gs_hmac_key_t key; /* tags frames */
    gs_fleet_port_t port;
    uint16_t id;

    /* Of the task that senses. */
    bool is_silent;
    bool is_read_late; /* The port has reported that as the cause of the gaps, so the log does not blame the sensor. */
    gs_sense_t sense;
    uint32_t silent_ms; /* the first gap or flat sound since the last good window */

    /* Of all tasks, behind the guard. */
    gs_recent_t recent;
    uint32_t waits; /* windows that a label may still wait for the middle of its event; 0: none does */
    uint8_t waiting_label;
    bool is_live;        /* no gap has come since the newest window */
    uint8_t darkness;    /* GS_FLEET_DAWN_PICTURES after a dark picture, and one less after each other, down to 0 */
    uint8_t other_views; /* pictures in a row that disagree with the troubles NEW_LIGHT and BLOCKED */
    gs_learned_t learned;
    float *room; /* for answers */
    gs_wish_t wishes[GS_FLEET_WISHES];
    uint8_t *wished; /* their features */
    uint32_t wishes_first;
    uint32_t wishes_count;
    uint32_t last_number;  /* of a sample */
    bool lacks_background; /* The board answers by means, and that of the background has few samples. */
    uint8_t lesson;        /* of the samples that are queued from now on; it wraps */
    uint32_t trouble;
    int32_t guess; /* as gs_status_t has it */
    gs_show_t show;

    /* Of the task that learns. */
    gs_node_t node; /* only a network starts it */
    float *copy;    /* of the weights, for answers during a round; NULL: the node has one */
    gs_keep_t keep;
    gs_around_t around;
    gs_flash_t checkpoints;
    uint16_t *peers;
    uint32_t peers_count;
    uint32_t control_seq;
    uint32_t published;  /* frames */
    uint32_t reserved;   /* no data frame has a number beyond it */
    uint32_t offered[2]; /* rounds of the checkpoints there are */
    uint32_t round;      /* the next */
    uint32_t heard;      /* messages merged since the start */
    uint32_t had;        /* last_number when the last round began */
    uint32_t began_ms;
    uint32_t saved_ms;
    uint32_t here_ms;
    uint32_t twin_ms;     /* when another board with this number was heard */
    uint32_t stranger_ms; /* and a frame that is none of this fleet's */
    uint32_t damaged_ms;  /* when the stored samples were found damaged */
    uint32_t measured;    /* samples looked at, to ask those that are held out */
    uint32_t asked;
    uint32_t right;
    uint8_t stage;
    bool has_saved;
    bool is_new;              /* it knows nothing yet that others should hear */
    bool is_stepping;         /* the node has work */
    uint8_t asked_for;        /* GS_ASK_... that wait */
    uint32_t ask_seq;         /* of the owner's last */
    float *ranges;            /* of the layers' outputs, while an answer is made */
    uint32_t noted;           /* pieces of the journal since the start */
    uint32_t told;            /* and of what the owner is told */
    uint32_t chapter_bytes;   /* behind its samples */
    uint32_t journaled_bytes; /* since the pace of bursts last counted them */
    uint32_t unnoted;         /* samples that the chapter still lacks */
    uint32_t samples;         /* as gs_status_t has them */
    int32_t percent;
    gs_status_t shown;

    gs_asking_t *asking; /* NULL: the board asks nobody */
    uint32_t used_until; /* the greatest number of a data frame that a neighbour remembers of this board */

    uint32_t sealed;       /* the counter of the last encrypted message; 0 before the first of this start */
    uint32_t sealed_until; /* Counters up to this one are reserved. */

    gs_signals_t signals;
    gs_fleet_outputs_t *outputs; /* NULL if no output is shared or restored */
    uint32_t other_actions_ms;   /* when a board with other shared outputs was last heard */

    gs_wear_t wear;
    uint32_t worn_number;    /* of the newest sample that it has counted */
    uint32_t repaired_ms;    /* when the store's repair was last tried */
    uint32_t failed_repairs; /* in a row */

    gs_gossip_t *gossip;
    gs_row_state_t *rows;  /* NULL unless the front end is `rows` */
    gs_bridges_t *bridges; /* NULL if the neighbours are simply the links or those of the ring */
    gs_regions_t *regions; /* NULL without `unknown_beyond` */
    gs_visit_t visit;
    void *const *parts; /* of the learner's memory; valid only during its `open` */
};

/* Bytes of memory that a board needs beside its gs_fleet_t. 0: the image is of no fleet; *bad_word as gs_fleet_config_load. */
size_t gs_fleet_bytes(const uint8_t *image, size_t image_len, uint32_t *bad_word);

/* The same of one board, which needs fewer if the image makes it frugal. */
size_t gs_fleet_bytes_of(uint16_t id, const uint8_t *image, size_t image_len, uint32_t *bad_word);

/* Likewise, and raise each of parts->bytes to what this image needs, so that the parts can serve several images.
   `parts` may be NULL. */
size_t gs_fleet_list_parts(uint16_t id, const uint8_t *image, size_t image_len, uint32_t *bad_word,
                           gs_fleet_parts_t *parts);

/* Whether an image is refused because this program was built for another learner. */
bool gs_fleet_lacks_learner(const uint8_t *image, size_t image_len);

/* Start a board, which goes on where it was. The image stays in place; `memory` is aligned to 16, or NULL for port->parts. */
gs_err_t gs_fleet_init(gs_fleet_t *fleet, uint16_t id, const uint8_t key[GS_KEY_BYTES], const gs_fleet_port_t *port,
                       const uint8_t *image, size_t image_len, void *memory, size_t memory_len);

/* Take a reading; NULL: there was none. Returns whether a window is full; then *guess is what it looks like. */
bool gs_fleet_sense(gs_fleet_t *fleet, const int16_t *channels, gossamer_guess_t *guess);

/* Likewise for up to *count readings, at least one: stops at the end of a window, and sets *count to those that it took. */
bool gs_fleet_feed(gs_fleet_t *fleet, const int16_t *readings, size_t *count, gossamer_guess_t *guess);

/* The chip has slept. That is a gap in the readings, but its time does not count as a silence of the sensor. */
void gs_fleet_wake(gs_fleet_t *fleet, uint32_t slept_ms);

/* Likewise for a picture of fleet.channels bytes. A fleet of pictures (sense.plan.look) takes only these, and no other does.
   A picture that is too dark gives no window, but the guess GOSSAMER_UNKNOWN. */
bool gs_fleet_look(gs_fleet_t *fleet, const uint8_t *pixels, gossamer_guess_t *guess);

/* What gossamer.h says. */
gossamer_err_t gs_fleet_label(gs_fleet_t *fleet, uint8_t label, uint32_t last_ms);
gossamer_err_t gs_fleet_add(gs_fleet_t *fleet, const uint8_t *features, uint8_t label);

/* Return GOSSAMER_BUSY while lessons wait for the learner, and GOSSAMER_REFUSED if it cannot write them to the flash. */
gossamer_err_t gs_fleet_check_stored(const gs_fleet_t *fleet);

/* The same, but without a label that still waits for the middle of its sound. */
gossamer_err_t gs_fleet_check_queue(const gs_fleet_t *fleet);
void gs_fleet_guess(gs_fleet_t *fleet, const uint8_t *features, gossamer_guess_t *guess);
gossamer_err_t gs_fleet_forget(gs_fleet_t *fleet, uint16_t board);
gossamer_err_t gs_fleet_undo(gs_fleet_t *fleet);
gossamer_err_t gs_fleet_normal(gs_fleet_t *fleet, uint32_t for_ms);
gossamer_err_t gs_fleet_cue(gs_fleet_t *fleet, uint32_t for_ms);
gossamer_light_t gs_fleet_light(gs_fleet_t *fleet);

/* End the pulses that are due, from a task that learning cannot delay. Returns as gs_actions_end_pulses does. */
uint32_t gs_fleet_end_pulses(gs_fleet_t *fleet);

/* Take a frame of another board, or of the owner; returns whether it is a board's of this fleet, and new. */
bool gs_fleet_on_frame(gs_fleet_t *fleet, const uint8_t *bytes, size_t len);

/* Say soon that this board is there: others can hear it now. */
void gs_fleet_greet(gs_fleet_t *fleet);

/* Count the other boards that were heard lately. Unlike the choice of neighbours, this changes nothing. */
uint32_t gs_fleet_count_peers(const gs_fleet_t *fleet);

/* A board has left, as whoever carries the frames knows. */
void gs_fleet_lose(gs_fleet_t *fleet, uint16_t id);

/* Do a bounded piece of work; returns whether there is more at once. */
bool gs_fleet_work(gs_fleet_t *fleet);

#endif
