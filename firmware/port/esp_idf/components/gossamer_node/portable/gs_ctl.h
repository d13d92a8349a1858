/* What the ends of a run tell each other on gossamer/RUN/ctl/END (gossamer/link/mqtt.py): JSON,
   written and read without memory
   for it.

       {"have": {"0": [SESSION, NUMBER], "7": [SESSION, NUMBER]}, "ask": true, "encrypts": true}

   A new coordinator says {"restart": true}, since boards may still be in the run of one that has died.

   The coordinator's text grows with the nodes, so it is read byte by byte, as it comes; only what is about one node is
   kept. Text of any other form says nothing and does no harm. */
#ifndef GS_CTL_H
#define GS_CTL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gs_numbers.h"

#define GS_CTL_BYTES 96u /* the longest text of a node, its zero included */
#define GS_CTL_KEY_BYTES 8u

typedef struct {
    uint32_t node;
    /* What was read so far. */
    bool has_have; /* there is a "have" */
    bool ask;
    bool restart;
    bool encrypts;
    gs_mark_t mark; /* of the node; zeros: the other end has nothing of it */
    /* The reader's own. */
    char key[GS_CTL_KEY_BYTES];
    uint8_t key_len;
    uint8_t depth;
    bool in_string;
    bool in_have;
    bool is_ours; /* the list that is open, or due, is the node's */
    uint8_t values;
    uint64_t value;
    bool in_number;
} gs_ctl_t;

/* Begin to read a text for what it says of a node. */
void gs_ctl_begin(gs_ctl_t *ctl, uint32_t node);

/* Read a piece of it. */
void gs_ctl_feed(gs_ctl_t *ctl, const char *text, size_t len);

/* Write what a node has of the coordinator's messages; returns the text's length. `got.number` 0: nothing. */
size_t gs_ctl_write(char text[GS_CTL_BYTES], uint32_t node, gs_mark_t got, bool ask);

#endif
