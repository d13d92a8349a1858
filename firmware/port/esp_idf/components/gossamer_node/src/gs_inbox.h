/* What comes, on its way from the tasks that receive it to the one that runs the node.

   Places of equal size are taken once, at the start. Whoever receives claims one, fills it and posts it; the node's task
   takes it, and gives the place back. Any number of tasks may post. */
#ifndef GS_INBOX_H
#define GS_INBOX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gs_numbers.h"

typedef enum {
    GS_ITEM_MESSAGE, /* bytes of the way to the coordinator */
    GS_ITEM_WORDS,   /* the coordinator has `mark` of this node's messages; with `ask` it wants to know what we have */
    GS_ITEM_CONNECTED,   /* the way is there, for the first time or again */
    GS_ITEM_RADIO,       /* an ESP-NOW message, and who sent it */
    GS_ITEM_GONE,        /* board number `len` of a fleet has left */
    GS_ITEM_RESTART,     /* a new coordinator has come */
    GS_ITEM_UNENCRYPTED, /* the coordinator does not encrypt */
} gs_item_kind_t;

typedef struct {
    gs_item_kind_t kind;
    uint8_t *bytes; /* a place; NULL: none */
    uint32_t len;
    gs_mark_t mark;
    bool ask;
    uint8_t mac[6];
} gs_item_t;

/* Take the memory for `places` of `place_bytes`. False: there is not enough. */
bool gs_inbox_open(uint32_t places, size_t place_bytes);

size_t gs_inbox_place_bytes(void);

/* A free place, waiting so long for one; NULL: none. */
uint8_t *gs_inbox_claim(uint32_t timeout_ms);

/* Count something that found no place and will not be sent again. Any task may call this. */
void gs_inbox_count_loss(void);

/* Log the losses since the last such line, at most every ten seconds. Only the node's task calls this. */
void gs_inbox_log_losses(void);

/* Hand an item to the node's task. False: too many wait; the place, if any, is free again. */
bool gs_inbox_post(const gs_item_t *item);

/* Take the next item, waiting so long for it. */
bool gs_inbox_take(gs_item_t *item, uint32_t timeout_ms);

/* Give back a place; NULL: nothing. */
void gs_inbox_free(uint8_t *bytes);

#endif
