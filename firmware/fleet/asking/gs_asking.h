/* An unsure board asks its owner or other boards, and learns from the answer (SPEC.md 15.17).

   Three tasks take part. The one that senses opens a question. The one that learns sends it, takes the answers, and answers
   the questions of others. A third one closes it in time, however busy the other two are. Every function does nothing on a
   board whose image has no block ASKING. */
#ifndef GS_ASKING_H
#define GS_ASKING_H

#include "../gs_fleet.h"

/* Call gs_asking_close at least this often; one tick of FreeRTOS at its default rate. */
#define GS_ASKING_POLL_MS 10u

/* Set the bytes of memory that asking needs, 0 if it is off; returns whether the image's blocks are valid. */
bool gs_asking_bytes(const gs_config_t *config, size_t *bytes);

/* `memory` has those bytes, zeroed and aligned to 16. fleet->key is set. */
void gs_asking_open(gs_fleet_t *fleet, void *memory);

/* Behind the guard: ask about the newest window if `guess` is unsure, and set guess->is_asked. */
void gs_asking_see(gs_fleet_t *fleet, gossamer_guess_t *guess);

/* Behind the guard: a person has labelled a recent window, which is a sample now. */
void gs_asking_label(gs_fleet_t *fleet, const gs_recent_window_t *window, uint8_t label);

/* In the learning task: take any bytes as a frame of type QUESTION or ANSWER. */
void gs_asking_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len);

/* In the learning task: send a question or store an answer. Returns whether a question is open, so the task should not rest. */
bool gs_asking_work(gs_fleet_t *fleet);

/* End the oldest open question if it is answered or its time is up; returns whether there was one. */
bool gs_asking_close(gs_fleet_t *fleet, gossamer_guess_t *guess, uint32_t *waited_ms);

#endif
