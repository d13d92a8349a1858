/* What the parts of the ledger offer each other. */
#ifndef GS_LEDGER_INTERNAL_H
#define GS_LEDGER_INTERNAL_H

#include "gs_ledger.h"

#define RECORD_ENTRY 16u
#define RECORD_REMOVAL 17u
#define RECORD_START 18u
#define RECORD_ROSTER 19u
#define RECORD_LESSON 20u
#define RECORD_GAPS 21u
/* These two are laid out as ENTRY and REMOVAL. Their own kinds keep them apart from the shared source of the same name. */
#define RECORD_RESCUED_ENTRY 22u
#define RECORD_RESCUED_REMOVAL 23u
#define RECORD_EXPOSURE 31u
#define VERSION_END 0xFFF00000u /* a source that comes this far is replaced */
#define FORGET_SKIPS 0x10000u   /* Forgetting a source skips at least so many versions, to a multiple of this. */
#define SOURCES_CROWDED 56u     /* From so many sources with entries on, none is begun without need. */

/* The bytes of ENTRY and REMOVAL. ENTRY goes on with the features. A REMOVAL whose HAVE is 0 frees the source's slot. */
enum { AT_FRONT = 0, AT_BOARD = 4, AT_OWN = 6, AT_QUIET = 7, AT_LIFE = 8, AT_AFTER = 12, AT_UPTO = 16 };
enum { AT_REPLACES = 20, AT_CLASS = 24, ENTRY_HEAD_BYTES = 28 };
enum { AT_HAVE = 20, REMOVAL_BYTES = 24 };
enum { OF_OTHER, OF_OWN, OF_DRAFTS }; /* at AT_OWN */

static inline size_t gs_ledger_entry_bytes(const gs_config_t *config)
{
    return ENTRY_HEAD_BYTES + config->row_bytes;
}

/* Return the bytes of the longest record. With `unknown_beyond`, the board also stores its regions in this log. */
static inline size_t gs_ledger_record_bytes(const gs_config_t *config)
{
    size_t block_bytes;
    const size_t least = gs_config_block(config, GS_BLOCK_REACH, &block_bytes) ? GS_REGION_RECORD_BYTES : 0;
    return gs_ledger_entry_bytes(config) > least ? gs_ledger_entry_bytes(config) : least;
}

static inline uint64_t gs_ledger_key(const gs_ledger_t *ledger, uint8_t slot)
{
    return gs_source_key(ledger->sources[slot].board, ledger->sources[slot].life);
}

/* --- gs_ledger.c ------------------------------------------------------------------------------------------------ */

gs_entry_t *gs_ledger_entry_at(const gs_ledger_t *ledger, uint32_t rank);

bool gs_ledger_holds(const gs_ledger_t *ledger, uint8_t source, uint32_t version);

/* Count the shared sources that have entries. */
uint32_t gs_ledger_sources_in_use(const gs_ledger_t *ledger);

/* Call this after a failure. The flash then lags behind, so this board's source ends. */
void gs_ledger_give_up_flash(gs_ledger_t *ledger);

/* Store the record of an entry: by itself, or as a change, after the checksum that its source will have. */
void gs_ledger_write_entry(gs_ledger_t *ledger, uint8_t slot, const gs_offer_t *offer);
void gs_ledger_store_entry(gs_ledger_t *ledger, uint8_t slot, const gs_offer_t *offer);

/* Remove a source's versions above `after` and up to `upto`, with one record, and set its `have`. */
void gs_ledger_remove(gs_ledger_t *ledger, uint8_t slot, uint32_t after, uint32_t upto, uint32_t have);

/* Likewise, but keep `have`. */
void gs_ledger_remove_range(gs_ledger_t *ledger, uint8_t slot, uint32_t after, uint32_t upto);

void gs_ledger_remove_entry(gs_ledger_t *ledger, const gs_entry_t *entry);

/* Remove all entries of a source, and free its slot. Unlike other removals, this lets a neighbour supply them again. */
void gs_ledger_free_source(gs_ledger_t *ledger, uint8_t slot);

/* Set and store a source's `have`, without removing an entry. */
void gs_ledger_store_have(gs_ledger_t *ledger, uint8_t slot, uint32_t have);

void gs_ledger_drop_drafts(gs_ledger_t *ledger);

/* Find a source, or give it a slot, which stays free until its `have` is set. */
uint8_t gs_ledger_admit(gs_ledger_t *ledger, uint16_t board, uint32_t life, bool has_entries);

void gs_ledger_make_room(gs_ledger_t *ledger);

/* Put an entry into memory. There is a free place, because there is one more than may stay in use. */
gs_entry_t *gs_ledger_insert(gs_ledger_t *ledger, uint8_t slot, const gs_offer_t *offer);

/* --- gs_ledger_open.c ------------------------------------------------------------------------------------------- */

/* The slot of the source that an entry or a removal belongs to, or GS_NO_SOURCE. */
uint8_t gs_ledger_slot_of_record(const gs_ledger_t *ledger, uint8_t kind, const uint8_t *data);

/* --- gs_ledger_own.c -------------------------------------------------------------------------------------------- */

/* Remove the first draft if it has become an entry already. */
void gs_ledger_drop_published(gs_ledger_t *ledger);

/* Replace one of this board's entries or drafts by a new draft. */
void gs_ledger_redraft(gs_ledger_t *ledger, const gs_entry_t *entry);

/* --- gs_ledger_exposure.c --------------------------------------------------------------------------------------- */

void gs_ledger_store_exposure(gs_ledger_t *ledger, uint64_t first_unexposed);

/* Call this before a lesson becomes an entry of this board's source. */
void gs_ledger_see_lesson(gs_ledger_t *ledger, uint8_t slot, uint32_t version);

/* Make drafts of the lessons that are not exposed, and drop the quiet drafts. Returns the number of drafts. */
uint32_t gs_ledger_spare_unexposed(gs_ledger_t *ledger);

/* Remove the last draft if the power went before the entry that it replaces was removed. */
void gs_ledger_drop_redrafted(gs_ledger_t *ledger);

/* --- gs_ledger_undo.c ------------------------------------------------------------------------------------------- */

/* Put a lesson into the list, in place of its earlier states. One without samples leaves the list. */
void gs_ledger_list_lesson(gs_ledger_t *ledger, gs_ledger_lesson_t lesson);

/* Return the place in the list of the lesson in a record, or `lesson_count` if the record is not needed. */
uint32_t gs_ledger_find_lesson(const gs_ledger_t *ledger, const uint8_t *data, size_t len);

/* Count a new entry towards the open lesson, or begin a lesson with it. */
void gs_ledger_extend_lesson(gs_ledger_t *ledger, const gs_entry_t *entry);

/* --- gs_ledger_copies.c ----------------------------------------------------------------------------------------- */

/* Choose a life for a new source of a board. It follows the known ones, so that these give way first in a full store. */
uint32_t gs_ledger_draw_life(const gs_ledger_t *ledger, uint16_t board, uint32_t random);

/* The oldest entry of a board among the slots from `first` to before `end`, or NULL. */
const gs_entry_t *gs_ledger_oldest(const gs_ledger_t *ledger, uint16_t board, uint8_t first, uint8_t end);

/* Add a copy of an entry to a source of the same board, which must be new or hold only copies. Returns the copy. The ledger is
   one entry larger until the caller has removed the original. */
const gs_entry_t *gs_ledger_copy(gs_ledger_t *ledger, const gs_entry_t *entry, uint8_t slot);

/* Remove an entry whose place a copy has taken. */
void gs_ledger_remove_original(gs_ledger_t *ledger, const gs_entry_t *entry);

/* If another source has the original or a copy of a shared entry, remove the older of the two. */
void gs_ledger_drop_twin(gs_ledger_t *ledger, const gs_entry_t *entry);

/* --- gs_ledger_rescue.c ----------------------------------------------------------------------------------------- */

/* A change to a source, which removes the versions above `after` and up to `upto`, and `replaced` unless that is 0. */
typedef struct {
    uint32_t after;
    uint32_t upto;
    uint32_t replaced;
    uint32_t have; /* afterwards, without an entry that the change adds */
} gs_ledger_change_t;

/* Before a change, store the checksum of the versions that the source will lack. */
void gs_ledger_store_gaps(gs_ledger_t *ledger, uint8_t slot, gs_ledger_change_t change);

/* Store the checksum of the versions that a shared source lacks now, if it lacks any. */
void gs_ledger_store_present_gaps(gs_ledger_t *ledger, uint8_t slot);

/* The slot of the source that has a stored checksum, or GS_NO_SOURCE. */
uint8_t gs_ledger_slot_of_gaps(const gs_ledger_t *ledger, const gs_ledger_gaps_t *stored);

bool gs_ledger_needs_gaps(const gs_ledger_t *ledger, const uint8_t *data, size_t len);

/* After loading, set `incomplete` to the sources that match none of the stored checksums, and read the marks of the others. */
void gs_ledger_find_incomplete(gs_ledger_t *ledger);

/* Take those sources for complete, and store their checksums. */
void gs_ledger_trust_incomplete(gs_ledger_t *ledger);

/* After damage, add the sources whose entries were replaced by copies. Those may be lost, while a neighbour has the originals. */
void gs_ledger_doubt_copied(gs_ledger_t *ledger);

/* Record that the flash has checksums, unless it says so already. */
void gs_ledger_mark_checksums(gs_ledger_t *ledger);

/* Move the entries of the incomplete sources to the slots of rescued ones. */
void gs_ledger_rescue(gs_ledger_t *ledger);

/* Then forget those sources, so that the neighbours supply them again. */
void gs_ledger_free_incomplete(gs_ledger_t *ledger);

/* As gs_ledger_admit, among the rescued sources. */
uint8_t gs_ledger_admit_rescued(gs_ledger_t *ledger, uint16_t board, uint32_t life);

/* Remove the rescued entries that a shared source has reached again: it either holds them, or knows that they were removed. */
void gs_ledger_drop_rescued(gs_ledger_t *ledger, uint8_t slot);

#endif
