/* How main.c lets a node work, for a board that wants to measure that work. */
#ifndef GS_DRIVER_H
#define GS_DRIVER_H

#include "gs_node.h"

/* Both have the contracts of gs_node_on_frame and gs_node_step. */
typedef struct {
    gs_err_t (*on_frame)(gs_node_t *node, const uint8_t *bytes, size_t len);
    bool (*step)(gs_node_t *node);
} gs_driver_t;

/* Optional. Called once before the node starts, and may replace functions of its port. NULL: call the node directly. */
const gs_driver_t *gs_board_driver(gs_port_t *port);

#endif
