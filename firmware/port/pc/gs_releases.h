/* Releases for a board on this PC. The function returns NULL unless the program is linked with releases/gs_releases.c. */
#ifndef GS_RELEASES_H
#define GS_RELEASES_H

#include <stdio.h>

#include "updates/gs_release.h"

/* Open a file as the partition `experiment` of so many bytes. NULL: the identity names no owner, or no half can run. */
gs_releases_t *gs_pc_open_releases(FILE *experiment, uint32_t bytes, const uint8_t *identity, size_t identity_len,
                                   void (*restart)(void));

#endif
