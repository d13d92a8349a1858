/* Releases: signed images and backbone weights that reach a board without a cable (SPEC.md 15.20).

   The partition `experiment` has two halves. A board runs from one, and receives into the other. A half counts once its
   ticket is written, which happens last, and the board runs from it once a trial has accepted it. The running half is never
   written, so a power cut leaves the old release or the new one. All calls belong to the learning task. */
#ifndef GS_RELEASE_H
#define GS_RELEASE_H

#include "../gs_fleet.h"

#define GS_RELEASE_HALVES 2u
#define GS_RELEASE_SIGNED_BYTES 92u /* of a ticket, ahead of its signature */
#define GS_RELEASE_TICKET_BYTES (GS_RELEASE_SIGNED_BYTES + GS_RELEASE_SIGNATURE_BYTES)
#define GS_RELEASE_SIGNATURE_BYTES 64u /* r and s */
#define GS_RELEASE_PUBLIC_BYTES 65u    /* an uncompressed point of P-256 */
#define GS_RELEASE_OWNER_BYTES 80u     /* what follows the identity on a board that takes releases */
#define GS_RELEASE_FRAME_BYTES GS_SEALED_FRAME_BYTES(6u + GS_RELEASE_PIECE_BYTES) /* of the longest */

enum { GS_RELEASE_IMAGE, GS_RELEASE_WEIGHTS, GS_RELEASE_LAYERS };

typedef struct {
    gs_flash_driver_t flash; /* the whole partition */
    const uint8_t *mapped;   /* the same bytes in memory, aligned to 16; they follow what is written */
    /* The platform's SHA-256, and its check of an ECDSA signature on P-256. Both return whether they succeeded. */
    bool (*digest)(const uint8_t *data, size_t len, uint8_t out[GS_SHA256_BYTES]);
    bool (*verify)(const uint8_t key[GS_RELEASE_PUBLIC_BYTES], const uint8_t digest[GS_SHA256_BYTES],
                   const uint8_t signature[GS_RELEASE_SIGNATURE_BYTES]);
    void (*restart)(void); /* does not return */
} gs_release_port_t;

typedef struct {
    const uint8_t *bytes;
    uint32_t len;
} gs_layer_bytes_t;

/* Held-out samples, and how many of them were answered correctly. */
typedef struct {
    uint16_t right;
    uint16_t asked;
} gs_score_t;

/* What a half holds. */
typedef struct {
    uint32_t number;
    uint8_t verdict;       /* GS_VERDICT_...: NONE for an empty half, and ON_TRIAL until the trial has ended */
    uint8_t attempts;      /* at the trial */
    gs_score_t scores[2];  /* in the trial: of the release before, and of this one */
    const uint8_t *ticket; /* NULL for an image that was flashed by cable */
    gs_layer_bytes_t layers[GS_RELEASE_LAYERS];
} gs_release_t;

/* The release that is being received. */
typedef struct {
    uint8_t ticket[GS_RELEASE_TICKET_BYTES];
    uint8_t verdict; /* NONE, RECEIVING, or why it failed */
    uint8_t layer;
    uint8_t silences; /* requests in a row that brought nothing */
    uint16_t source;
    uint32_t offset;     /* in the layer: all before it is written */
    uint32_t wanted;     /* likewise: all before it was requested */
    uint32_t erased;     /* bytes of the half */
    uint32_t ms;         /* of the last request, or of the failure */
    const uint8_t *copy; /* the same layer in the running release; NULL: it has changed */
} gs_download_t;

typedef struct {
    gs_release_port_t port;
    uint8_t owner[GS_RELEASE_PUBLIC_BYTES];
    uint32_t least_number; /* that the board accepts: the newest when its identity was written */
    gs_release_t halves[GS_RELEASE_HALVES];
    gs_release_t *running;
    gs_release_t *other;
    gs_hmac_key_t key;
    gs_download_t download;
} gs_releases_t;

/* Find the release to run. `owner` has the GS_RELEASE_OWNER_BYTES that follow the identity, and `image_bytes` is the
   identity's. False: this board takes no releases, and runs the image at the start of the partition. */
bool gs_releases_open(gs_releases_t *releases, const gs_release_port_t *port, const uint8_t *owner,
                      uint32_t image_bytes);

#endif
