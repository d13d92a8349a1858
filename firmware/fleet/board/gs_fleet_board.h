/* What a board does with any learner: it senses, queues lessons, greets and reports. Learners include this header, which
   brings the services with it. gs_fleet.h declares the functions of this folder that ports call. */
#ifndef GS_FLEET_BOARD_H
#define GS_FLEET_BOARD_H

#include "../services/gs_services.h"

/* --- gs_fleet.c --------------------------------------------------------------------------------------------------- */

/* For gs_fleet_init: the bytes that sensing and the recent windows need, and their start in zeroed memory. */
size_t gs_fleet_sensing_bytes(const gs_fleet_config_t *form);
gs_err_t gs_fleet_open_sensing(gs_fleet_t *fleet, void *memory);

/* Behind the guard: queue the corrections that have waited for room, the oldest window first. */
void gs_fleet_queue_corrections(gs_fleet_t *fleet);

/* --- gs_wishes.c -------------------------------------------------------------------------------------------------- */

/* Read the oldest label that waits for the learner; returns whether there is one. It stays valid until it is ended. */
bool gs_fleet_first_wish(gs_fleet_t *fleet, gs_sample_t *sample);
void gs_fleet_end_wish(gs_fleet_t *fleet);

/* Whether that label is the only one. Ending it tells the application that all is stored. */
bool gs_fleet_is_last_wish(const gs_fleet_t *fleet);

/* Behind the guard: queue a GS_WISH_REMOVAL. It waits among the labels, so it takes those before it and leaves those
   after it. */
gossamer_err_t gs_fleet_wish_removal(gs_fleet_t *fleet, uint32_t number);
gossamer_err_t gs_fleet_wish_undo(gs_fleet_t *fleet);

/* --- gs_storing.c ------------------------------------------------------------------------------------------------- */

/* In the learning task, between two changes of the store: repair it if that is due, and update the trouble SAMPLES. Call it with
   `has_lesson` before the application hears that a lesson was taken. */
void gs_fleet_tend_store(gs_fleet_t *fleet, bool has_lesson);

/* --- gs_learning.c ------------------------------------------------------------------------------------------------ */

/* Behind the guard: ask the learner, and apply `unknown_below` and `check_view`. Returns the trouble for which the latter
   rejects a picture, or 0. */
uint32_t gs_fleet_answer(const gs_fleet_t *fleet, const uint8_t *features, gossamer_guess_t *guess);

/* Behind the guard: show the learner a window of the sensor. */
void gs_fleet_see(gs_fleet_t *fleet, const uint8_t *features);

/* --- gs_here.c ---------------------------------------------------------------------------------------------------- */

/* Set up fleet->gossip, before any topic. */
void gs_fleet_open_gossip(gs_fleet_t *fleet, gs_gossip_t *gossip);

/* Say that this board is there, if it is time to; returns whether it was. */
bool gs_fleet_say_here(gs_fleet_t *fleet);

/* Take a HERE whose tag is true; returns whether it is well formed, and from a board that this one can work with. */
bool gs_fleet_hear_here(gs_fleet_t *fleet, const gs_frame_t *here);

/* --- gs_owner.c --------------------------------------------------------------------------------------------------- */

/* Take an ASK whose tag is true. */
void gs_owner_hear(gs_fleet_t *fleet, const gs_frame_t *ask);

/* Tell the report of the last round, or the weights; the samples have been measured for it. */
void gs_owner_tell_round(gs_fleet_t *fleet);
void gs_owner_tell_weights(gs_fleet_t *fleet, const uint8_t *labels);

/* Say HERE, troubles and the status, as far as they are due. */
void gs_owner_show(gs_fleet_t *fleet);

#endif
