/* Who a node is, as its flash has it: the form of docs/hardware/boards.md, which all boards share. */
#ifndef GS_IDENTITY_H
#define GS_IDENTITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gs_board.h"

#define GS_IDENTITY_BYTES 44u
#define GS_NODE_ID_MAX 65533u

/* Read an identity of at least GS_IDENTITY_BYTES. False: nobody has written one here, or it names no node, or an image
   that is empty or has more than `image_bytes_max` bytes. */
bool gs_identity_read(gs_identity_t *identity, const uint8_t *bytes, size_t len, size_t image_bytes_max);

#endif
