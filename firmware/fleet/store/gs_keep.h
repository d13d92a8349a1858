/* The samples that a board keeps, balanced by class, in memory and in flash (SPEC.md 15.4).

   A new sample takes a free place or, where there is none, that of a sample of the largest class: the oldest one in a
   fleet with bursts, and otherwise a random one. What nobody named (`quiet`) has at most two places for each sample that
   somebody did. Whether a sample is held out of training is decided by its number, unless it corrects a mistake.

   Samples outlive a change of image (SPEC.md 15.10) without being rewritten. In flash a sample has the id of its class, which
   stays with the class's name; in memory it has the label that the present image gives that name. Every step of a change is one
   record, so a power cut leaves no sample with another meaning. A sample whose class the image lacks is *set aside*: it keeps its
   id, at a place behind those in use, until the class returns or it gives way in a full store. */
#ifndef GS_KEEP_H
#define GS_KEEP_H

#include "gs_config.h"
#include "gs_log.h"

#define GS_KEEP_NOTE_BYTES 400u

typedef struct {
    uint32_t number; /* from 1 on; the same number again: a correction */
    uint8_t label;
    bool quiet;
    const uint8_t *features; /* as the image has them */
} gs_sample_t;

/* What the flash remembers of the image that a board last ran; little-endian words. */
typedef struct {
    uint32_t image_crc;
    uint32_t model;
    uint32_t front_crc; /* of all that decides what features mean */
    uint32_t checkpoint_bytes;
    uint32_t places;
    uint32_t dropped_until; /* samples up to this number are dropped; this and the next are gs_keep.c's */
    uint32_t marks;
} gs_stamp_t;

#define GS_KEEP_GUEST_KINDS 32u /* Records from this kind on are the guest's. */

/* A learner's own records, which share the flash with the samples. */
typedef struct {
    gs_log_owner_t owner;           /* Its room is used if it is larger than the store's own. */
    gs_log_visit_t visit;           /* NULL: there is no guest. */
    void (*add_missing)(void *ctx); /* For gs_keep_repair: store the guest's records that the log lacks. May be NULL. */
} gs_keep_guest_t;

typedef struct {
    gs_stamp_t stamp;
    const uint8_t *names; /* a u32 CRC per class, which stay in place; NULL: the image has none */
    gs_keep_guest_t guest;
} gs_keep_image_t;

/* What became of the samples of the previous image. */
enum {
    GS_KEEP_OTHER_FRONT = 1, /* all are dropped */
    GS_KEEP_UNMATCHED = 2,   /* all are dropped: the image lacks the names to match them, or class ids ran out */
    GS_KEEP_CLASS_GONE = 4,  /* its samples are dropped, as classes go by position */
    GS_KEEP_FEWER_PLACES = 8,
    GS_KEEP_BY_POSITION = 16,   /* either image has no names */
    GS_KEEP_OTHER_LEARNER = 32, /* all are dropped: it stores them in another way */
    GS_KEEP_SET_ASIDE = 64,     /* the samples of classes that the image lacks */
};

enum { GS_BY_PERSON, GS_BY_NOBODY, GS_BY_MODEL }; /* who labelled a sample */

typedef struct {
    const gs_config_t *config;
    uint32_t count;
    uint32_t capacity; /* The store is full with so many. It is config->shard_max, unless the owner lowers it. */
    uint32_t newest;   /* the greatest number so far */
    uint8_t *features; /* and the others: by place */
    uint32_t *numbers;
    uint8_t *labels;
    uint8_t *held_out;
    uint8_t *quiet; /* GS_BY_...; +128: set aside */
    uint8_t *record;
    uint8_t note[GS_KEEP_NOTE_BYTES]; /* something else that outlives a restart */
    size_t note_bytes;
    uint32_t reserved; /* No encrypted message has had a counter beyond it. */
    gs_log_t log;
    bool is_mounted;
    bool has_stamp;
    bool has_labels; /* false while the flash is read: `labels` holds class ids then, and `held_out` all marks */
    uint8_t changes; /* GS_KEEP_... */
    uint16_t node;
    uint8_t *ids;         /* of each label's class */
    uint8_t seen[32];     /* a bit for each class id that the flash has */
    uint8_t recorded[32]; /* and for each one that it has a record of */
    gs_keep_image_t image;
    gs_stamp_t stored; /* the stamp in flash; without one, the image's */
} gs_keep_t;

/* Whether a place in use has a training sample of a class. */
static inline bool gs_keep_trains(const gs_keep_t *keep, uint32_t place, uint32_t label)
{
    return keep->labels[place] == label && !keep->held_out[place];
}

/* Whether the flash has all that the memory has. Otherwise nothing is written until gs_keep_repair has succeeded. */
static inline bool gs_keep_is_stored(const gs_keep_t *keep)
{
    return keep->is_mounted && !keep->log.lags;
}

/* Bytes of memory beside the features. */
size_t gs_keep_bytes(const gs_config_t *config);

/* Find what the flash has. `features` has room for config->shard_max samples, `memory` gs_keep_bytes, aligned to 4.
   GS_ERR_CHECKPOINT: the flash cannot be used; samples are kept until the power goes. */
gs_err_t gs_keep_open(gs_keep_t *keep, const gs_config_t *config, uint16_t node, uint8_t *features, void *memory,
                      const gs_flash_driver_t *driver);

/* As gs_keep_open, where the flash may be of another image: samples are carried over or dropped, as `changes` then says.
   Call gs_keep_write_stamp before any sample is added. */
gs_err_t gs_keep_open_for(gs_keep_t *keep, const gs_config_t *config, uint16_t node, uint8_t *features, void *memory,
                          const gs_flash_driver_t *driver, const gs_keep_image_t *image);

/* Record that the flash now belongs to the image, and clear it of damage. After an error no sample is written until the next start. */
gs_err_t gs_keep_write_stamp(gs_keep_t *keep);

/* Keep a sample, or correct its label. Returns its place. GS_ERR_CHECKPOINT in *err: not in flash. */
uint32_t gs_keep_put(gs_keep_t *keep, const gs_sample_t *sample, gs_err_t *err);

/* Likewise for a sample that must be trained on, so it is not held out. */
uint32_t gs_keep_put_correction(gs_keep_t *keep, const gs_sample_t *sample, gs_err_t *err);

/* Likewise for a sample that a model has labelled. It is never held out, and never takes the place of one that a person
   named: if the store is full of those, the result is `count`, and nothing is kept. */
uint32_t gs_keep_put_answer(gs_keep_t *keep, const gs_sample_t *sample, gs_err_t *err);

/* Keep a sample, never held out, at a place of the caller's choice: one in use, or `count` if that is below shard_max. */
gs_err_t gs_keep_put_at(gs_keep_t *keep, uint32_t place, const gs_sample_t *sample);

/* Remove a sample, with one record. The last sample takes its place. */
gs_err_t gs_keep_remove(gs_keep_t *keep, uint32_t place);

/* Remove the samples that are set aside and have numbers up to `newest`, with one record each. */
gs_err_t gs_keep_remove_aside(gs_keep_t *keep, uint32_t newest);

/* Return the label of the class with an id, or the number of classes if the image lacks it. */
uint32_t gs_keep_label_of(const gs_keep_t *keep, uint8_t id);

/* Whether the image of a stamp had a class whose id was not its label. */
bool gs_keep_has_moved_ids(const gs_stamp_t *stamp);

/* Write a record of the guest. */
gs_err_t gs_keep_write_record(gs_keep_t *keep, uint8_t kind, const void *data, size_t len);

/* Drop all samples, with one record. */
gs_err_t gs_keep_drop_all(gs_keep_t *keep);

/* Store a new `reserved`. */
void gs_keep_reserve(gs_keep_t *keep, uint32_t until);

/* Replace the note. */
gs_err_t gs_keep_write_note(gs_keep_t *keep, const uint8_t *data, size_t len);

/* Write all that failed to be written, if the store was opened without a failure. */
void gs_keep_repair(gs_keep_t *keep);

#endif
