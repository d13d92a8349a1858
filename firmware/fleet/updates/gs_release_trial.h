/* The trial of a release (SPEC.md 15.20): a rehearsal on the board's own samples and weights, with the flash read-only and
   nothing sent. A release that fails has changed nothing, here or on other boards. */
#ifndef GS_RELEASE_TRIAL_H
#define GS_RELEASE_TRIAL_H

#include "../gs_os.h"

/* Return the backbone with the weights of a release. Without them, or with NULL, it has those of the program. */
const gs_backbone_t *gs_release_backbone(const gs_release_t *release);

/* If a release waits for its trial, run that in `fleet` and restart, which also frees the memory. `refusal` says why the
   application cannot use the fleet that has started, or returns NULL if it can. */
void gs_release_hold_trial(const gs_os_board_t *board, gs_fleet_t *fleet, const char *(*refusal)(void));

#endif
