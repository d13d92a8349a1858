/* The samples of all boards, as one board holds them in memory and in flash (SPEC.md 15.12).

   The ledger is an observed-remove set without tombstones. A *source* is a board during one of its *lives*. It numbers its
   entries with ascending versions, and an entry never changes. A ledger knows, per source, the version up to which it has
   seen everything: an entry up to there that it does not hold was removed, and is not taken again while the source has a
   slot. So correcting, forgetting and making room are all removals, and ledgers that compare notes end up equal in whatever
   order they do so.

   Whatever a ledger lacks therefore counts as removed for the whole fleet, and three rules keep it from lacking an entry by
   accident:
   - An entry whose class the image does not have is *set aside*: it is stored and shared like any other, but not learned from.
   - A flash may be an old copy, whose source has gone on elsewhere. So the first sample after a start begins a new source, and
     when slots get scarce, the board's earlier sources are merged into that one (gs_ledger_copies.c). Until a neighbour has
     *vouched* for the ledger by having an equal one, new samples are *drafts*, which no other board hears of: a board on its own
     then uses up no slots.
   - A flash may lose records. So it holds a checksum of the versions that were removed from each source, and a source that
     lacks other versions is given up. Its remaining entries are *rescued*: they are learned from, but not shared, until the
     neighbours have supplied them again or have turned out not to know them (gs_ledger_rescue.c).

   Every change takes effect with one record, which is written before anybody hears of it. Only the learning task may call. */
#ifndef GS_LEDGER_H
#define GS_LEDGER_H

#include "gs_config.h"
#include "gs_log.h"

#define GS_NO_SOURCE 255u
#define GS_DRAFTS GS_SOURCES_MAX    /* the slot of the drafts, behind those that are shared */
#define GS_RESCUED (GS_DRAFTS + 1u) /* The slots of rescued sources begin here. */
#define GS_SLOTS (GS_RESCUED + GS_SOURCES_MAX)
#define GS_COPIES_ABOVE 0x80000000u /* The versions of a source that begins with copies are greater. */
#define GS_ASIDE 255u               /* the label of an entry that is set aside */
#define GS_LESSONS_LISTED 16u

enum {
    GS_SOURCE_COPIED = 1, /* This board removed entries of it because it had their copies. */
    GS_SOURCE_UNDONE = 2, /* This board undid a lesson in it. */
    GS_SOURCE_BEGUN = 4,  /* This board began it, and has held it ever since. */
};

typedef struct {
    uint32_t life;    /* random: tells a board from the one that had its number before */
    uint32_t have;    /* all versions up to this one were seen; 0: the slot is free */
    uint32_t dropped; /* names the newest record of a removal */
    uint16_t board;
    uint16_t marks; /* GS_SOURCE_... */
} gs_source_t;

typedef struct {
    uint32_t version;  /* 0: the place is free */
    uint32_t replaces; /* the version that it corrects, or 0; in a copy, the identity of the original */
    uint32_t crc;      /* of version, label, mark and features */
    union {
        uint32_t number; /* of a sample that this board took since its start, or 0 */
        uint32_t name;   /* if it is set aside: the CRC of its class's name */
    };
    uint8_t source; /* a slot */
    uint8_t label;
    bool quiet;
} gs_entry_t;

/* An entry on its way. Its source holds nothing between `after` and `version`. */
typedef struct {
    uint16_t board;
    uint32_t life;
    uint32_t after;
    uint32_t version;
    uint32_t replaces;
    uint8_t label;
    bool quiet;
    const uint8_t *features;
    uint32_t name; /* as gs_entry_t has it */
} gs_offer_t;

/* What the flash remembers of the last start; little-endian words. */
typedef struct {
    uint32_t image_crc;
    uint32_t front_crc;
    uint32_t reserved; /* no sealed message has a counter beyond it */
} gs_ledger_stamp_t;

/* Who may hold entries of this board's source; little-endian words. A set of boards has the bit gs_ledger_bit of each. */
typedef struct {
    uint32_t life;
    uint32_t boards[2];
} gs_ledger_roster_t;

/* One of this board's lessons; little-endian words. It names no versions, because a draft gets another when it is published. */
typedef struct {
    uint32_t number;  /* of its last sample, among all that this board was taught */
    uint32_t samples; /* 0: it was undone */
    uint32_t crc;     /* of the features of its last sample */
} gs_ledger_lesson_t;

/* A checksum of the versions up to `have` that a source does not hold; little-endian words. */
typedef struct {
    uint16_t board;
    uint16_t marks; /* those of the source, which are only stored here */
    uint32_t life;
    uint32_t count;
    uint32_t cubes; /* the sum of the versions' cubes */
} gs_ledger_gaps_t;

typedef struct {
    const gs_config_t *config;
    const uint8_t *names; /* a u32 CRC per class, in the image */
    uint32_t front_crc;
    uint16_t board;
    void *ctx;
    void (*on_change)(void *ctx, uint32_t place);               /* it was filled or freed */
    void (*on_evict)(void *ctx, uint16_t board, uint8_t label); /* a sample gave way to a newer one */
} gs_ledger_owner_t;

typedef struct {
    gs_ledger_owner_t owner;
    gs_source_t sources[GS_SLOTS];
    gs_entry_t *entries; /* and the features: by place; there is one place more than `shard_max` */
    uint8_t *features;
    uint16_t *order;  /* the places in use, by label and then by features */
    uint32_t held;    /* entries */
    uint32_t count;   /* of those that are not set aside, which come first */
    uint32_t changes; /* counts the changes of entries and of sources */
    uint16_t spared;  /* samples that this board kept when it heard that it was forgotten; the owner clears it */
    uint8_t own;      /* the slot of this board's source, or GS_NO_SOURCE */
    uint8_t heir;     /* the slot of the source that receives copies of rescued entries, or GS_NO_SOURCE */
    uint8_t lost;     /* GS_KEEP_...: what a new image cost */
    bool is_updated;  /* the flash was of another image */
    bool is_crowded;  /* a source found no slot */
    bool is_vouched;  /* The time of drafts is over. */
    bool is_own_new;  /* the source began after this start */
    bool was_damaged; /* the flash, at this start */
    bool is_merging;  /* this board's earlier sources into `own` */
    bool has_roster;
    bool has_checksums; /* false while the flash is that of firmware before 0.6.0 */
    bool is_loading;
    bool is_mounted; /* false: the flash failed during the start, so changes last until the power goes */
    bool is_foreign; /* another learner wrote to the flash last */
    gs_ledger_stamp_t stamp;
    gs_ledger_roster_t roster;
    gs_ledger_lesson_t lessons[GS_LESSONS_LISTED]; /* the newest first */
    uint32_t lesson_count;
    uint32_t lesson_number; /* the greatest so far */
    bool is_lesson_open;    /* The next sample that is not quiet belongs to the newest lesson. */
    bool is_lesson_unsaved;
    uint64_t first_unexposed; /* the life and the version from which on lessons are not exposed; 0: all are */
    uint64_t present;         /* the boards that are there */
    uint64_t incomplete;      /* a bit per slot whose source may have lost entries; 0 once the ledger is open */
    gs_ledger_gaps_t gaps;    /* the checksum that was stored last */
    uint8_t *record;
    gs_log_t log;
} gs_ledger_t;

size_t gs_ledger_bytes(const gs_config_t *config);

/* Read what the flash has, and carry it over to the image. `memory` has gs_ledger_bytes, zeroed and aligned to 4. The owner is
   not called meanwhile. */
void gs_ledger_open(gs_ledger_t *ledger, const gs_ledger_owner_t *owner, const gs_flash_driver_t *driver, void *memory);

/* Whether the flash has all that the memory has. Otherwise nothing is written until gs_ledger_repair has succeeded. */
static inline bool gs_ledger_is_stored(const gs_ledger_t *ledger)
{
    return ledger->is_mounted && !ledger->log.lags;
}

/* Write all that failed to be written, if the ledger was opened without a failure. */
void gs_ledger_repair(gs_ledger_t *ledger);

/* Add a record to the log. gs_ledger_is_stored tells whether that has worked. */
void gs_ledger_store_record(gs_ledger_t *ledger, uint8_t kind, const void *data, size_t len);

/* Store a new `reserved`. */
void gs_ledger_reserve(gs_ledger_t *ledger, uint32_t until);

static inline uint8_t *gs_ledger_features(const gs_ledger_t *ledger, uint32_t place)
{
    return ledger->features + (size_t)place * ledger->owner.config->row_bytes;
}

/* Sources go by this order when slots are short: the lower ones stay. */
static inline uint64_t gs_source_key(uint16_t board, uint32_t life)
{
    return (uint64_t)board << 32 | life;
}

/* Compare two entries of one board: by life, then by version. Drafts are the newest. */
bool gs_ledger_is_older(const gs_ledger_t *ledger, const gs_entry_t *entry, const gs_entry_t *other);

/* Whether an entry is a copy of one in an older source of the same board, whose place it takes. */
static inline bool gs_ledger_is_copy(const gs_entry_t *entry)
{
    return entry->version > GS_COPIES_ABOVE && entry->replaces > 0 && entry->replaces < GS_COPIES_ABOVE;
}

/* The slot of a source among the slots from `first` to before `end`, or GS_NO_SOURCE. */
uint8_t gs_ledger_find_among(const gs_ledger_t *ledger, uint16_t board, uint32_t life, uint8_t first, uint8_t end);

/* The slot of a shared source, or GS_NO_SOURCE. */
static inline uint8_t gs_ledger_find(const gs_ledger_t *ledger, uint16_t board, uint32_t life)
{
    return gs_ledger_find_among(ledger, board, life, 0, GS_SOURCES_MAX);
}

/* The slot that a new source would get, or GS_NO_SOURCE. One without entries only takes a free slot. */
uint8_t gs_ledger_room(const gs_ledger_t *ledger, uint16_t board, uint32_t life, bool has_entries);

/* The entry of a source with the least version above `after`, or NULL. */
const gs_entry_t *gs_ledger_next(const gs_ledger_t *ledger, uint8_t source, uint32_t after);

/* The sum of the CRCs of a source's entries up to a version. */
uint32_t gs_ledger_digest(const gs_ledger_t *ledger, uint8_t source, uint32_t upto);

/* Describe an entry for others. */
gs_offer_t gs_ledger_offer(const gs_ledger_t *ledger, const gs_entry_t *entry);

/* Whether the ledger holds the original or a copy of an offered entry, so that taking it would need no room. */
bool gs_ledger_has_twin(const gs_ledger_t *ledger, const gs_offer_t *offer);

/* Take an entry of another ledger, if it is the next of its source. */
void gs_ledger_take(gs_ledger_t *ledger, const gs_offer_t *offer);

/* Another ledger holds, of a source's versions above `after` and up to `upto`, exactly the `count` entries with these u32 CRCs.
   Remove the others. Returns whether this one holds all of them. */
bool gs_ledger_restrict(gs_ledger_t *ledger, uint16_t board, uint32_t life, uint32_t after, uint32_t upto,
                        const uint8_t *crcs, uint32_t count);

/* Add a sample of this board's own in the place of `old`, an entry of its own or NULL. `random` must differ between starts.
   Returns the entry, which may be a draft, or NULL if there is no room for it. */
gs_entry_t *gs_ledger_add(gs_ledger_t *ledger, uint8_t label, bool quiet, const uint8_t *features,
                          const gs_entry_t *old, uint32_t random);

/* Store which samples the last lesson has, if that has changed. */
void gs_ledger_save_lesson(gs_ledger_t *ledger);

/* Likewise, and let the next sample begin another lesson. */
void gs_ledger_end_lesson(gs_ledger_t *ledger);

/* Remove this board's newest lesson that is in use, and set *label to its class. Returns false if there is none. A lesson that is
   no longer listed is taken to have `window_samples` entries. Other ledgers learn of this as of any removal. */
bool gs_ledger_undo(gs_ledger_t *ledger, uint32_t window_samples, uint8_t *label);

static inline uint64_t gs_ledger_bit(uint16_t board)
{
    return (uint64_t)1 << board % 64;
}

/* These boards are present, and so may get this board's entries. */
void gs_ledger_meet(gs_ledger_t *ledger, uint64_t present);

/* Whether all boards that may hold entries of this board's source are among these. */
bool gs_ledger_knows_only(const gs_ledger_t *ledger, uint64_t boards);

/* End the time of drafts. The `vouchers` have nothing that this ledger lacks. If another board might, the source ends. */
void gs_ledger_vouch(gs_ledger_t *ledger, uint64_t vouchers);

/* After that, make one draft an entry of this board's source, or merge one older entry into it first. Returns whether there was
   anything to do. */
bool gs_ledger_publish(gs_ledger_t *ledger, uint32_t random);

/* Share one rescued entry as a copy; returns whether there was any, and a slot for it. Call this only while the ledger has all
   that the neighbours have, or an entry that was withdrawn could return. */
bool gs_ledger_share_rescued(gs_ledger_t *ledger, uint32_t random);

/* A neighbour has an equal ledger, so a later request to forget this board removes the lessons that it has shared so far. */
void gs_ledger_expose(gs_ledger_t *ledger);

/* Remove all entries of a board, including those that have not arrived yet. Returns how many it held. */
uint32_t gs_ledger_forget(gs_ledger_t *ledger, uint16_t board);

#endif
