/* Which teachers send in a round of a burst, and whose weights have come (SPEC.md 16.5 and 16.15). */
#ifndef GS_BURSTS_TURNS_H
#define GS_BURSTS_TURNS_H

#include "gs_tallies.h"

/* A teacher whose broadcasts this board has heard in the newest burst. */
typedef struct {
    uint32_t greatest; /* This and the next are the gs_window_t of its frames. That type would be padded. */
    uint8_t seen[sizeof(uint64_t)];
    uint16_t id;
} gs_speaker_t;

typedef struct {
    gs_speaker_t each[GS_BURST_TEACHERS_MAX];
    uint32_t count;
    uint32_t burst;
} gs_speakers_t;

/* How the teachers share the present round. */
typedef struct {
    bool are_broadcast;
    bool are_taken; /* There are more teachers than turns. */
    uint32_t speakers;
    uint32_t slot;    /* So many of them send before this board. */
    uint32_t burst;   /* to which the next two belong */
    uint32_t backoff; /* A board with corrections leaves out so many rounds for each extra turn. */
    uint64_t heard;   /* the roster of the teachers that were heard since the round began */
} gs_turns_t;

/* Whose weights a member has gone without in its present burst. All sets are rosters. */
typedef struct {
    uint64_t served; /* in the present round */
    uint64_t heard;
    uint64_t missed;
    uint8_t silences[64]; /* rounds in which a peer was awaited, since its own weights last came */
    uint8_t turns[64];    /* that it has had in those rounds */
    bool is_sparse;       /* The policy has left a peer out of a round. */
} gs_attendance_t;

/* --- gs_bursts_turns.c ------------------------------------------------------------------------------------------ */

/* Whether the image's policy can merge messages from any teacher, and need not know whose they are. */
bool gs_turns_suit_policy(const gs_fleet_t *fleet);

/* Whether the policy sends each message to all its peers. */
bool gs_turns_sends_to_all(const gs_fleet_t *fleet);

/* Whether so many teachers, including this board, would broadcast their weights. */
bool gs_turns_are_broadcast(const gs_fleet_t *fleet, uint32_t teachers);

/* Return how many of them would have a turn in each round. */
uint32_t gs_turns_speakers(const gs_fleet_t *fleet, uint32_t teachers);

/* Decide whether this board has a turn in its next round or in one of the `skipped` before it, and fill that into the
   round's plan. Returns the roster of the other teachers that have one. */
uint64_t gs_turns_plan(gs_fleet_t *fleet, uint32_t skipped, gs_plan_t *plan);

/* Whether this board, which has trained, has to wait before it sends. This is `holds_share` of gs_pacer_t. */
bool gs_turns_awaits_slot(const gs_fleet_t *fleet);

/* After a round: whether speakers send one after another, and this board trains fast enough to be in time. Once it is late,
   it must not catch up by sending in the slots of the others. */
bool gs_turns_can_keep_slot(const gs_fleet_t *fleet);

/* Log once that there are more teachers than can learn well together. */
void gs_turns_check_crowd(gs_fleet_t *fleet);

/* --- gs_bursts_broadcasts.c ------------------------------------------------------------------------------------- */

/* Take the header of an authentic frame of broadcast weights, and repeat the frame if a neighbour has asked for that.
   Returns false if it has come before or is of another burst. Otherwise, `frame` becomes what its teacher sent. */
bool gs_broadcasts_admit(gs_fleet_t *fleet, gs_frame_t *frame);

/* Whether a teacher's broadcasts have been heard in the newest burst. */
bool gs_broadcasts_has_heard(const gs_fleet_t *fleet, uint16_t teacher);

/* --- gs_bursts_attendance.c ------------------------------------------------------------------------------------- */

/* Tell the node its peers, and count who was silent in the round before, which took the time of so many. */
void gs_attendance_begin_round(gs_fleet_t *fleet, uint32_t rounds);

/* These teachers have a turn in the round that begins. */
void gs_attendance_count_turns(gs_attendance_t *attendance, uint64_t speakers);

/* Whether the burst has missed so much that this board asks for another one. */
bool gs_attendance_wants_repeat(const gs_fleet_t *fleet);

/* A message of weights has come from a board. */
void gs_attendance_count_present(gs_attendance_t *attendance, uint16_t from);

/* Another message has come from a board, which counts as much if rules may send this one no weights. */
void gs_attendance_hear_message(gs_fleet_t *fleet, uint16_t from);

/* Return the members whose weights this board lacks. */
uint64_t gs_attendance_missed(const gs_fleet_t *fleet);

/* Whether the board that has a tally's samples is among these members. */
bool gs_attendance_has_holder(const gs_fleet_t *fleet, const gs_tally_t *tally, uint64_t members);

#endif
