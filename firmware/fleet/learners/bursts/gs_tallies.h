/* What the fleet has been taught: one tally per board and class, of which every board holds a copy (SPEC.md 16.2).

   Of two tallies of one board and class, the greater (version, CRC) wins. A class has room for the tallies of the boards
   with the lowest numbers. Neither rule depends on the order of arrival, so all tables become equal. */
#ifndef GS_TALLIES_H
#define GS_TALLIES_H

#include "../network/gs_learner_network.h"

/* The marks of a tally, which another board than its own may have written (gs_bursts_heirs.c). */
enum { GS_TALLY_INHERITED = 1, GS_TALLY_FORGOTTEN, GS_TALLY_REISSUED };

/* As it lies in memory, in flash and in messages. */
typedef struct {
    uint32_t key;     /* of its class and of the features' meaning */
    uint32_t crc;     /* of all from `board` on */
    uint8_t is_local; /* It was counted from the samples in this flash. 0 in messages. */
    uint8_t mark;     /* 0 or GS_TALLY_... */
    uint16_t board;
    uint32_t version; /* grows by the new samples, but at least by 1; 0: the slot is free */
    uint32_t lessons; /* a checksum of the labelled samples' numbers */
    uint16_t count;
    uint8_t withdrawals; /* how often the count has fallen, modulo 256 */
    uint8_t signatures;
    uint8_t mean[]; /* only with means; the signatures of `check_view` follow */
} gs_tally_t;

/* What a table says as a whole. */
typedef struct {
    uint32_t digest;      /* changes with every tally */
    uint32_t basis;       /* changes when a class comes or goes, and with means when a lesson is withdrawn */
    uint32_t withdrawals; /* their sum, without means */
    uint32_t lessons;     /* the sum of their checksums, which an undo restores */
    uint32_t samples;
    uint32_t classes; /* that have samples */
    uint64_t boards;  /* that have samples, as a roster */
    uint64_t shared;  /* the bits of that roster which stand for several of them */
} gs_census_t;

/* What a board has noticed of a class. */
typedef struct {
    uint32_t newest;    /* This board's samples with greater numbers are not yet in its tally. */
    uint16_t withdrawn; /* samples that the result has learned from; a start counts them again from the flash */
    uint8_t claims;     /* how often another flash has replaced this board's own tally */
    bool is_named;      /* The log has said that the class may be lost, and every result since has left it at risk. */
} gs_class_notes_t;

typedef struct {
    gs_fleet_t *fleet;
    size_t tally_bytes;
    uint32_t salt;           /* of the keys */
    uint8_t *slots;          /* [classes][teachers]; written behind the guard */
    uint32_t *digests;       /* [classes] */
    gs_class_notes_t *notes; /* [classes] */
    gs_tally_t *draft;       /* the tally that is being counted or checked */
    gs_census_t census;
    uint32_t changed; /* samples that have come, gone or been replaced since the result last had all lessons */
    uint8_t
        published[GS_CLASS_SET_BYTES]; /* the classes of which this board has made a tally, until it announces them */
} gs_tallies_t;

/* A roster is a set of boards, by their numbers modulo 64. */
static inline uint64_t gs_roster_of(uint16_t board)
{
    return (uint64_t)1 << board % 64;
}

static inline uint32_t gs_roster_count(uint64_t roster)
{
    uint32_t count = 0;
    for (; roster; roster &= roster - 1) {
        ++count;
    }
    return count;
}

size_t gs_tally_bytes(const gs_config_t *config, const gs_learning_t *learning);
size_t gs_tallies_bytes(const gs_config_t *config, const gs_learning_t *learning);

/* `memory` has gs_tallies_bytes, zeroed and aligned to 4. */
void gs_tallies_open(gs_tallies_t *tallies, gs_fleet_t *fleet, void *memory);

gs_tally_t *gs_tallies_at(const gs_tallies_t *tallies, uint32_t label, uint32_t slot);

/* The slot that a board's tally has or would take; NULL if the class has no room for it. */
gs_tally_t *gs_tallies_slot_for(const gs_tallies_t *tallies, uint32_t label, uint16_t board);

static inline bool gs_tally_is_newer(const gs_tally_t *tally, uint32_t version, uint32_t crc)
{
    return tally->version != version ? tally->version > version : tally->crc > crc;
}

/* Make a record or a message the draft; returns false if it is no valid tally of this image. */
bool gs_tallies_read(gs_tallies_t *tallies, const uint8_t *data, size_t len);

/* Likewise for a record without means from an image with another `model`. The draft gets this image's key. */
bool gs_tallies_read_earlier(gs_tallies_t *tallies, const uint8_t *data, size_t len, uint32_t model);

/* Returns the number of classes if the image has none with this key. */
uint32_t gs_tallies_label(const gs_tallies_t *tallies, uint32_t key);

uint32_t gs_tallies_draft_label(const gs_tallies_t *tallies);

/* Write the tallies that the flash lacks. */
void gs_tallies_add_missing(gs_tallies_t *tallies);

/* Return a board's tally of a class, which is all zeros if there is none. */
const gs_tally_t *gs_tallies_of(const gs_tallies_t *tallies, uint32_t label, uint16_t board);

/* Make the draft the next version of that tally, without samples. Returns the version before. */
const gs_tally_t *gs_tallies_draft_next(gs_tallies_t *tallies, uint32_t label, uint16_t board);

/* Likewise for this board, with its samples. */
const gs_tally_t *gs_tallies_count(gs_tallies_t *tallies, uint32_t label);

/* Give a draft that this board has made its CRC, and accept it. */
void gs_tallies_publish(gs_tallies_t *tallies);

/* Whether the draft's class has room for a tally of this board. */
bool gs_tallies_has_room(const gs_tallies_t *tallies);

/* Whether every class has room for a tally of a board. */
bool gs_tallies_have_room_for(const gs_tallies_t *tallies, uint16_t board);

/* Put the draft into the table if it wins, after writing it to the flash if `stores`. Returns whether it won. */
bool gs_tallies_accept(gs_tallies_t *tallies, bool stores);

/* Whether the table holds exactly this record. */
bool gs_tallies_has(const gs_tallies_t *tallies, const uint8_t *data, size_t len);

/* The samples that a tally counts for, and those of all tallies of a class. */
uint32_t gs_tallies_weight(const gs_tallies_t *tallies, const gs_tally_t *tally);
uint32_t gs_tallies_samples(const gs_tallies_t *tallies, uint32_t label);

/* Whether a board has samples of any class. */
bool gs_tallies_is_teacher(const gs_tallies_t *tallies, uint16_t board);

/* Give the coach each class's count and mean over all boards. */
void gs_tallies_pool(const gs_tallies_t *tallies, gs_coach_t *coach);

/* Behind the guard: gs_signature_judge against the signatures of all tallies. */
uint32_t gs_tallies_judge(const gs_tallies_t *tallies, const uint8_t *signature);

#endif
