/* The boards around: who is there, who of them are neighbours, and which of their frames came before (SPEC.md 15.5). */
#ifndef GS_AROUND_H
#define GS_AROUND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gs_wire.h"

#define GS_AROUND_MAX 64u
#define GS_AROUND_ALL 5u /* as many boards, this one included, all know each other */
#define GS_AROUND_TWIN_RETURNS 3u
#define GS_AROUND_NOTE_BYTES (2u + 6u * GS_AROUND_MAX)

typedef struct {
    uint16_t id;
    bool is_here : 1;
    bool is_visitor : 1;        /* Its radio is usually off. */
    bool was_greeted : 1;       /* This board has greeted since `deaf_greetings` last grew. */
    bool is_incompatible : 1;   /* Its last greeting had another format, so it does not count as present. */
    uint8_t deaf_greetings : 4; /* So many of its last greetings showed that it does not hear this board. */
    uint8_t start;              /* a hash of the nonce in its last HERE */
    uint32_t heard_ms;
    /* The gs_window_t of its data frames, which stays when the board leaves. That type's padding would cost 256 bytes. */
    uint32_t greatest;
    uint8_t seen[sizeof(uint64_t)];
} gs_other_t;

typedef struct {
    gs_other_t others[GS_AROUND_MAX]; /* by id */
    uint32_t count;
    uint16_t own;         /* the board that holds this table */
    uint16_t pinned;      /* boards below this number never give way; less than half of GS_AROUND_MAX */
    uint16_t restarted;   /* the board whose start changed last, */
    uint8_t former_start; /* from this one, */
    uint8_t returns;      /* and how often in a row it has changed back */
} gs_around_t;

/* A board said that it is there; returns whether it is in the table now and was not there before. In a full table, the board
   gives way that left first. If none has left, it is the farthest on the ring, which may be the new one. So a fleet of any
   size comes to rest, and each board knows its true neighbours. */
bool gs_around_hear(gs_around_t *around, uint16_t id, uint32_t now_ms);

/* A board has greeted in a format that this one cannot work with. It is absent until gs_around_hear is called for it.
   Returns true only the first time, and false if the table has no room: such a board displaces no present one, and none
   of its own kind. */
bool gs_around_note_incompatible(gs_around_t *around, uint16_t id, uint32_t now_ms);
bool gs_around_is_incompatible(const gs_around_t *around, uint16_t id);

/* Note the hash of a board's start; returns whether the table had another one for it. */
bool gs_around_note_start(gs_around_t *around, uint16_t id, uint8_t start);

/* Whether the last such change showed that two boards have that number: their starts keep taking turns. */
static inline bool gs_around_has_found_twins(const gs_around_t *around)
{
    return around->returns == GS_AROUND_TWIN_RETURNS;
}

/* A board has left; or all that were silent for `silent_ms`. */
void gs_around_lose(gs_around_t *around, uint16_t id);
void gs_around_lose_silent(gs_around_t *around, uint32_t now_ms, uint32_t silent_ms);

/* Note whether a board's greeting is that of a visitor, whose radio is usually off. All other boards are hosts. */
void gs_around_note_visitor(gs_around_t *around, uint16_t id, bool is_visitor);
void gs_around_lose_silent_visitors(gs_around_t *around, uint32_t now_ms, uint32_t silent_ms);
bool gs_around_is_visitor_away(const gs_around_t *around, uint16_t id);
uint32_t gs_around_count_hosts(const gs_around_t *around);

/* Write the neighbours of board `own`, ascending, `most` at most; returns how many. Up to GS_AROUND_ALL boards are all
   neighbours; more stand on a ring, by a hash of their numbers, and each has `most / 2` to either side. */
uint32_t gs_around_choose(const gs_around_t *around, uint16_t own, uint32_t most, uint16_t *ids);

/* The same, but of at most GS_AROUND_MAX other boards, whether or not they are present. */
uint32_t gs_around_choose_among(const uint16_t *others, uint32_t others_count, uint16_t own, uint32_t most,
                                uint16_t *ids);

/* Return the hash that gives a board its place on the ring. */
uint32_t gs_around_place_of(uint16_t id);

/* Note whether a board's greeting shows that it hears this one. Returns true at the greeting with which all present boards
   have shown that they have missed several of its greetings in a row. */
bool gs_around_note_hearing(gs_around_t *around, uint16_t id, bool hears);

/* This board has greeted. */
void gs_around_note_own_greeting(gs_around_t *around);

/* Whether a board is present. */
bool gs_around_has(const gs_around_t *around, uint16_t id);

/* The boards that are present: their number, and a bit for each one's number modulo 64. */
uint32_t gs_around_count_present(const gs_around_t *around);
uint64_t gs_around_roster(const gs_around_t *around);

/* Whether a data frame of a known board came before; note one that was taken. */
bool gs_around_is_new(const gs_around_t *around, uint16_t id, uint32_t seq);
void gs_around_note(gs_around_t *around, uint16_t id, uint32_t seq);

/* The greatest number that was noted of a board, or 0. */
uint32_t gs_around_greatest(const gs_around_t *around, uint16_t id);

/* Write and read what outlives a restart: the greatest number of each. Returns the bytes. */
size_t gs_around_pack(const gs_around_t *around, uint8_t out[GS_AROUND_NOTE_BYTES]);
void gs_around_unpack(gs_around_t *around, const uint8_t *data, size_t len);

#endif
