/* How neighbours make their ledgers equal, in messages that only the fleet can read (SPEC.md 15.12, 15.14).

   Every message states a fact about its sender's ledger that stays true, so it may be lost, repeated or late. Gossip decides
   who gets the board's summary, until that board answers with an equal one. Only the learning task may call. */
#ifndef GS_SYNC_H
#define GS_SYNC_H

#include "../../gs_fleet.h"
#include "../../store/gs_ledger.h"

typedef struct {
    gs_fleet_t *fleet;
    gs_ledger_t *ledger;
    gs_topic_t topic;
    uint64_t vouchers;    /* the boards that had nothing more than this one, at some time since the start */
    uint32_t vouched_ms;  /* when the first was found */
    uint32_t changes;     /* of the ledger, when its digest was last reported */
    uint32_t looked_ms;   /* at the boards that are present */
    uint32_t pulled_ms;   /* entries were last asked for, */
    uint32_t pulled_at;   /* at so many changes, */
    uint16_t pulled_from; /* of this board */
    uint32_t nonsense_ms;
    bool has_refused_copy; /* The ledger has had no room for one since it last pulled. */
    gs_reassembly_t fragments;
    size_t message_bytes; /* of the longest message */
    uint8_t *heard;       /* the message that is being answered */
    uint8_t *said;        /* the message that is being written, and then each of its frames */
    uint8_t *sealed;      /* that message, encrypted */
} gs_sync_t;

size_t gs_sync_bytes(const gs_config_t *config);

/* `sync` is zeroed, and `memory` has gs_sync_bytes, aligned to 16. The ledger is open. */
void gs_sync_open(gs_sync_t *sync, gs_fleet_t *fleet, gs_ledger_t *ledger, void *memory);

/* Take any bytes as a frame; returns whether they are a valid one for this board. */
bool gs_sync_hear(gs_sync_t *sync, const uint8_t *bytes, size_t len);

/* Before a sample is added or a draft is published: end the ledger's time of drafts, if the neighbours allow it. */
void gs_sync_vouch(gs_sync_t *sync);

/* Whether every neighbour had an equal ledger when it last said so, and those that start late have had time to appear. */
bool gs_sync_has_caught_up(const gs_sync_t *sync);

/* Send a new entry to all neighbours without being asked, unless it is a draft. */
void gs_sync_announce(gs_sync_t *sync, const gs_entry_t *entry);

/* Likewise say that a board was forgotten. */
void gs_sync_announce_forgotten(gs_sync_t *sync, uint16_t board);

/* Report the ledger's changes to gossip, and the boards that are present or agree to the ledger. */
void gs_sync_work(gs_sync_t *sync);

#endif
