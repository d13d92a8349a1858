/* Do again what the notes of a board's journal say (SPEC.md 15.7). Frames are tagged with a key of zeros. */
#ifndef GS_REPLAY_H
#define GS_REPLAY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* cffi: begin */
typedef struct gs_replay gs_replay_t;

/* Bytes of memory for a board with this image; 0: it is none. */
size_t gs_replay_bytes(const uint8_t *image, size_t image_len);

/* Begin in that memory, which is zeroed and aligned to 8; the image stays in place. `send` gets the data frames. */
gs_replay_t *gs_replay_begin(void *memory, const uint8_t *image, size_t image_len,
                             void (*send)(const uint8_t *frame, size_t len));

/* Do what a note says; `kind` is GS_NOTE_... Returns whether the node can. Without STATE a chapter has the initial weights. */
bool gs_replay_note(gs_replay_t *replay, uint32_t kind, const uint8_t *data, size_t len);

/* The weights, once a chapter has begun. */
const float *gs_replay_weights(const gs_replay_t *replay);

/* The weights that a board answers with. They differ from the above if it starts from means (SPEC.md 16.3). */
const float *gs_replay_classifier(gs_replay_t *replay);
/* cffi: end */

#endif
