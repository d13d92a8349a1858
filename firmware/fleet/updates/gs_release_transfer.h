/* How a release travels, from the owner or from another board (SPEC.md 15.20). The receiver requests every piece, so a sender
   keeps no state, and lost or repeated frames do no harm. */
#ifndef GS_RELEASE_TRANSFER_H
#define GS_RELEASE_TRANSFER_H

#include "gs_release.h"

/* Derive the key that tags and encrypts the frames of releases. Call this before the other two. */
void gs_release_open_transfer(gs_releases_t *releases, const uint8_t fleet_key[GS_KEY_BYTES]);

/* Go on with a download, and restart for the trial once all that was learned is in flash. Returns whether there is more. */
bool gs_release_work(gs_releases_t *releases, gs_fleet_t *fleet);

/* Look at any frame; returns whether it is about releases, and so of no use to the learner. */
bool gs_release_hear(gs_releases_t *releases, gs_fleet_t *fleet, const uint8_t *bytes, size_t len);

#endif
