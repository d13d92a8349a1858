/* The services that every part of a board may call. They call only sensing/, store/, radio/, the node, and the tables of
   the port and of the learner. gs_seal.h has the encryption, and gs_fleet.h the services that ports call too. */
#ifndef GS_SERVICES_H
#define GS_SERVICES_H

#include "../gs_fleet.h"
#include "../gs_parts.h"
#include "gs_bytes.h"

#define GS_HERE_MS GS_GOSSIP_REST_MS /* from one HERE to the next */
#define GS_GONE_MS (5u * GS_HERE_MS) /* after which a silent board has left */
#define GS_NEW_ROUNDS 3u             /* that a newcomer only takes, where others are ahead */

static inline uint32_t gs_fleet_now(const gs_fleet_t *fleet)
{
    return fleet->port.now_ms(fleet->port.ctx);
}

static inline void gs_fleet_log(const gs_fleet_t *fleet, const char *text)
{
    if (fleet->port.log) {
        fleet->port.log(fleet->port.ctx, text);
    }
}

static inline bool gs_fleet_is_offline(const gs_fleet_t *fleet)
{
    return fleet->port.is_visitor && !fleet->visit.is_on;
}

/* --- gs_services.c ------------------------------------------------------------------------------------------------ */

/* Let no other task touch what both sides do; for as long as a merge or an answer takes. */
void gs_fleet_enter(const gs_fleet_t *fleet);
void gs_fleet_leave(const gs_fleet_t *fleet);

/* Note that something is wrong, or is so no more. */
void gs_fleet_set_trouble(gs_fleet_t *fleet, uint32_t trouble, bool is_so);

/* Log a text with a number in the place of each '#', or an ordinal such as "2nd" in that of each '@'. */
void gs_owner_log(const gs_fleet_t *fleet, const char *form, uint32_t first, uint32_t second);

/* Log how many samples this board has kept although it was forgotten, if there are any. */
void gs_owner_log_spared(const gs_fleet_t *fleet, uint32_t samples);

/* Return a message of one frame with this board's next number. HERE and the owner's messages go to GS_COORDINATOR. */
gs_frame_t gs_fleet_next_frame(gs_fleet_t *fleet, uint8_t type, uint16_t to, const uint8_t *payload, size_t len);

/* --- gs_neighbours.c ---------------------------------------------------------------------------------------------- */

/* Whether a board is a neighbour now. */
bool gs_fleet_is_neighbour(gs_fleet_t *fleet, uint16_t id);

/* Write the neighbours as they are now, ascending; returns how many. */
uint32_t gs_fleet_neighbours(gs_fleet_t *fleet, uint16_t ids[GS_FLEET_PEERS_MAX]);

/* --- gs_queue.c --------------------------------------------------------------------------------------------------- */

#define GS_WISH_REMOVAL 255u    /* the label of a wish whose number is a board to forget */
#define GS_WISH_UNDO UINT32_MAX /* or else this number, to undo the last lesson */

/* Behind the guard: queue a sample for the learning task, a new one if its number is 0. Returns its number; 0: no room. */
uint32_t gs_fleet_wish(gs_fleet_t *fleet, gs_wish_t wish, const uint8_t *features);

/* Behind the guard: queue a sample that is a lesson by itself. Returns whether there was room. */
bool gs_fleet_wish_lesson(gs_fleet_t *fleet, const uint8_t *features, uint8_t label);

/* --- gs_stored.c -------------------------------------------------------------------------------------------------- */

/* Return the log in which the learner stores its samples. */
const gs_log_t *gs_fleet_samples_log(const gs_fleet_t *fleet);

/* Count the samples in the learner's store, which may include those of other boards. */
uint32_t gs_fleet_count_stored(const gs_fleet_t *fleet);

/* Read the label and the features of this board's next sample, and return whether there is one. *cursor begins at 0. */
bool gs_fleet_next_sample(const gs_fleet_t *fleet, uint32_t *cursor, gs_sample_t *sample);

/* Count the samples of this board that have the label and the features of this one. */
uint32_t gs_fleet_count_copies(const gs_fleet_t *fleet, const gs_sample_t *sample);

/* Between two pieces of the learner's work: add a record to that log, and return whether it is stored. */
bool gs_fleet_store_record(gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len);

/* Read or raise the greatest counter of the cipher that is reserved in that log. */
uint32_t gs_fleet_reserved_counters(const gs_fleet_t *fleet);
void gs_fleet_reserve_counters(gs_fleet_t *fleet, uint32_t until);

/* Tell whether the flash has all that the learner's store has. */
bool gs_fleet_is_stored(const gs_fleet_t *fleet);

/* The `repair` of a learner that uses fleet->keep. */
void gs_fleet_repair_keep(gs_fleet_t *fleet);

/* --- gs_notes.c --------------------------------------------------------------------------------------------------- */

/* Add a note to the journal; tell the owner one. `kind` is GS_NOTE_... */
void gs_notes_add(gs_fleet_t *fleet, uint8_t kind, const void *data, size_t len);
void gs_notes_tell(gs_fleet_t *fleet, uint8_t kind, const void *data, size_t len);

/* Whether a replay must know where in a round each frame came. A frame can change a frugal node's weights while they train,
   and fields that rules with `heard` are yet to read. */
bool gs_notes_need_progress(const gs_fleet_t *fleet);

/* Note the sample at a place, or that the place is free. */
void gs_notes_add_sample(gs_fleet_t *fleet, uint32_t place);

/* For a learner that solves one dense layer: note the report of fleet->learned in the form of a network's, and tell it too. */
void gs_notes_report_solution(gs_fleet_t *fleet, bool tells);

/* Note CHAPTER, if one is due; returns whether it was. The learner notes its state next, and resets `chapter_bytes`. */
bool gs_notes_begin_chapter(gs_fleet_t *fleet);

/* For a network: return `journaled_bytes` with its share of the chapters' beginnings, as if the store were full. So boards
   agree on what a burst costs, although their chapters begin at different times and repeat different numbers of samples. */
uint64_t gs_notes_wear_bytes(const gs_fleet_t *fleet);

/* For a network, between rounds: write the next part of a chapter's begin, if one is due; returns whether there was any. */
bool gs_notes_work(gs_fleet_t *fleet);

/* --- gs_update.c -------------------------------------------------------------------------------------------------- */

/* Open the samples, which may have been stored under another image; `features` and `memory` are as gs_keep_open takes them. */
gs_err_t gs_update_open_samples(gs_fleet_t *fleet, uint8_t *features, void *memory, gs_keep_guest_t guest);

/* For a learner without a node: open fleet->keep, and say what a new image kept. `memory` has
   gs_update_store_bytes, aligned to 4. */
size_t gs_update_store_bytes(const gs_config_t *config);
void gs_update_open_store(gs_fleet_t *fleet, void *memory);

/* For a learner with a store of its own: a CRC of all that decides what features mean; say what a new image cost, given as
   GS_KEEP_... bits, and whether fleet->samples are left. */
uint32_t gs_update_front_crc(const gs_fleet_t *fleet);
void gs_update_tell_samples(const gs_fleet_t *fleet, uint32_t changes);

/* Report damage to the stored samples, if there is any. `is_shared` tells whether the neighbours have them too. */
void gs_update_tell_damage(gs_fleet_t *fleet, const gs_log_t *log, bool is_damaged, bool is_shared);

/* The newest checkpoint of the previous image. */
typedef struct {
    uint32_t rounds;
    uint32_t offset; /* in the flash */
} gs_earlier_weights_t;

/* After WELCOME: read the first weights of that checkpoint. Returns false unless it is newer than the node's. */
bool gs_update_read_weights(gs_fleet_t *fleet, float *weights, uint32_t parameters, gs_earlier_weights_t *earlier);

/* Save the node's weights as the successor of that checkpoint. */
void gs_update_keep_weights(gs_fleet_t *fleet, const gs_earlier_weights_t *earlier);

/* After WELCOME: take over the weights of the previous image if they fit, say what was kept, and stamp the flash. */
gs_err_t gs_update_finish(gs_fleet_t *fleet);

#endif
