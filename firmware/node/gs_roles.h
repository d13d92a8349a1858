/* The block ROLES: how each node saves memory (SPEC.md 3.10). */
#ifndef GS_ROLES_H
#define GS_ROLES_H

#include "gs_config.h"

/* Whether the entries are in order, and this build can give each node its role. True without the block. */
bool gs_roles_are_valid(const gs_config_t *config);

#endif
