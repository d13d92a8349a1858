/* How a board learns: one table per member of `Learner` in gossamer/spec/constants.py (SPEC.md 15.11).
   docs/contributing/extending.md shows how to add one.

   The board senses, queues labels, greets its neighbours and reports its status. The learner does the rest. Every image
   describes a model with the fleet's features as inputs and its classes as outputs; a learner without a network gets one dense
   layer there. */
#ifndef GS_LEARNER_H
#define GS_LEARNER_H

#include "../store/gs_ledger.h"
#include "gossamer.h"
#include "gs_config.h"

#define GS_GREETING_BYTES 152u /* With so many from the learner, a greeting still fits one packet of ESP-NOW. */
#define GS_LEARNER_PARTS 13u   /* the most parts of a learner's memory */

typedef struct gs_fleet gs_fleet_t;

/* The block LEARNER. An image without it has the network, and no limit. */
typedef struct {
    uint32_t kind; /* GS_LEARNER_... */
    float unknown_below;
    const uint8_t *options; /* the learner's own words, in the image */
    size_t options_bytes;
    bool has_signatures; /* The front end's features end with those of gs_signature.h. */
} gs_learning_t;

typedef struct gs_learner {
    /* Return the bytes of memory that the learner needs, or 0 if it refuses its options. */
    size_t (*bytes)(const gs_config_t *config, const gs_learning_t *learning);
    /* Start with what the flash has. fleet->state has those bytes, zeroed and aligned to 16. `key` tags the frames. */
    gs_err_t (*open)(gs_fleet_t *fleet, const uint8_t key[GS_KEY_BYTES]);
    /* In the learning task: do a bounded piece of work, and return whether there is more. Keep fleet->round, ->samples and
       ->percent up to date. */
    bool (*work)(gs_fleet_t *fleet);
    /* Behind the guard: fill label, probability, distance and round, which is 0 while nothing is learned. Returns the
       confidence that `unknown_below` applies to. */
    float (*guess)(const gs_fleet_t *fleet, const uint8_t *features, gossamer_guess_t *guess);

    /* The others may be NULL. In the learning task: take an unchecked frame of a data type; return whether it is valid. */
    bool (*hear)(gs_fleet_t *fleet, const uint8_t *frame, size_t len);
    /* In the learning task: another board has come, or has started again. */
    void (*meet)(gs_fleet_t *fleet, uint16_t board);
    /* Behind the guard: see the features of each window that the sensor gives. */
    void (*see)(gs_fleet_t *fleet, const uint8_t *features);
    /* Behind the guard: what gossamer.h says. */
    gossamer_err_t (*forget)(gs_fleet_t *fleet, uint16_t board);
    gossamer_err_t (*normal)(gs_fleet_t *fleet, uint32_t for_ms);
    /* In the learning task, before a restart: write what is only in RAM. Returns false if it must do more work first. */
    bool (*save)(gs_fleet_t *fleet);

    /* The learner trains the image's model. Its boards can ask questions, and a guess is judged by its probability instead of
       its distance. */
    bool trains;
    /* It is taught the copies that a front end makes of a window. They would spoil a network's held-out samples. */
    bool takes_copies;

    /* Behind the guard: what gossamer.h says. May be NULL. */
    gossamer_err_t (*undo)(gs_fleet_t *fleet);
    /* Behind the guard: gs_signature_judge of a picture's features, against all lessons. May be NULL. */
    uint32_t (*check_view)(const gs_fleet_t *fleet, const uint8_t *features);
    /* The table that replaces this one for an image with the block BURSTS. NULL refuses such an image. */
    const struct gs_learner *in_bursts;
    /* In the learning task: write what the learner adds to a greeting, and return its bytes, which are whole words
       and at most GS_GREETING_BYTES. Take the same from another board, which may be none. Both may be NULL. */
    size_t (*greet)(gs_fleet_t *fleet, uint8_t *out);
    void (*hear_greeting)(gs_fleet_t *fleet, uint16_t board, const uint8_t *data, size_t len);
    /* Tell whether the learner can work with a board that adds these words to its greeting. The board is ignored otherwise,
       and `hear_greeting` is not called. NULL accepts all. */
    bool (*accepts_greeting)(const gs_fleet_t *fleet, const uint8_t *data, size_t len);
    /* Return the store of a learner that keeps all boards' samples. NULL for one that uses fleet->keep. */
    gs_ledger_t *(*ledger)(const gs_fleet_t *fleet);
    /* In the learning task: tell whether the digest is about to change by this board's own lessons. NULL for a learner
       without visits (gs_visit.h). */
    bool (*has_pending)(gs_fleet_t *fleet);
    /* Likewise, when `work` has no more: update the digest, and tell whether nothing else keeps a visitor. May be NULL. */
    bool (*is_finished)(gs_fleet_t *fleet);
    /* Likewise: return a message if this visit can only fetch although there may be lessons, or else NULL. May be NULL. */
    const char *(*why_unshared)(const gs_fleet_t *fleet);
    /* Divide `bytes` into parts, which need not be adjacent in a heap. May be NULL. Otherwise `open` finds each part in
       fleet->parts, zeroed and aligned to 16, and fleet->state is only the first. Returns their sum. */
    size_t (*list_parts)(const gs_config_t *config, const gs_learning_t *learning, size_t *parts);
    /* In a visit that has nothing left to fetch: return the time that it still needs at least. Both may be NULL. */
    uint32_t (*needs_ms)(gs_fleet_t *fleet);
    /* Before the radio stops; `has_agreed` tells whether a host has this board's state. */
    void (*end_visit)(gs_fleet_t *fleet, bool has_agreed);
    /* In the learning task: call gs_keep_repair or gs_ledger_repair. NULL for a learner that uses neither store. */
    void (*repair)(gs_fleet_t *fleet);
    /* Behind the guard: tell whether a change of the samples waits outside the queue of wishes. May be NULL. */
    bool (*has_unstored)(const gs_fleet_t *fleet);
} gs_learner_t;

/* gs_learner_NAME.c defines the table gs_learner_NAME. */
#define GS_DECLARE_LEARNER(NAME, name) extern const gs_learner_t gs_learner_##name;
GS_EACH_LEARNER(GS_DECLARE_LEARNER)

#endif
