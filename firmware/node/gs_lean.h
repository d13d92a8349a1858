/* How a node of gs_lean_init trains, and a frugal one. It never holds the whole gradient: weights move as soon as their part of it is known. */
#ifndef GS_LEAN_H
#define GS_LEAN_H

#include "gs_node_internal.h"

#if GS_LANES == 1
extern const gs_lean_t gs_lean;
#define GS_LEAN (&gs_lean)
#else
#define GS_LEAN NULL
#endif

/* The table that a node uses, given the one that it was started with. */
static inline const gs_lean_t *gs_lean_of(const gs_config_t *config, const gs_lean_t *lean)
{
    return gs_config_is_frugal(config) ? GS_LEAN : lean;
}

#endif
