/* The layout of tickets and halves, and what gs_release_halves.c offers to the transfer and the trial. */
#ifndef GS_RELEASE_HALVES_H
#define GS_RELEASE_HALVES_H

#include "gs_release.h"

#define TICKET_MAGIC 0x4C455247u         /* "GREL" */
#define OWNER_MAGIC 0x4E574F47u          /* "GOWN" */
#define HEAD_BYTES GS_FLASH_SECTOR_BYTES /* of a half: the ticket and the attempts, erased in one step */
#define ATTEMPTS 3u
#define ATTEMPTS_AT GS_FLASH_PAGE_BYTES
#define VERDICT_BYTES 16u                      /* u32 verdict, two scores, CRC */
#define ATTEMPT_BYTES (4u + VERDICT_BYTES)     /* a word that is cleared when it begins, then its verdict */
#define RECEIVED_AT (2u * GS_FLASH_PAGE_BYTES) /* a word that is cleared unless the release came by cable */
#define VOID_AT (RECEIVED_AT + 4u)             /* void_mark of a ticket whose signature is destroyed */

/* Offsets in a ticket. */
enum { AT_FORMAT = 4, AT_IS_OPEN, AT_TOLERANCE, AT_NUMBER = 8, AT_JUDGE = 12, AT_BACKBONE = 16, AT_LAYERS = 20 };
#define LAYER_ENTRY_BYTES (4u + GS_SHA256_BYTES)

uint32_t gs_release_ticket_number(const uint8_t *ticket);

uint16_t gs_release_ticket_judge(const uint8_t *ticket);

uint32_t gs_release_layer_len(const uint8_t *ticket, uint32_t layer);

/* Where a layer begins in a half. Weights must be aligned to 16. */
uint32_t gs_release_layer_at(const uint8_t *ticket, uint32_t layer);

uint32_t gs_release_half_bytes(const gs_releases_t *releases);

uint32_t gs_release_half_at(const gs_releases_t *releases, const gs_release_t *half);

bool gs_release_is_signed(const gs_releases_t *releases, const uint8_t *ticket);

bool gs_release_fits_half(const gs_releases_t *releases, const uint8_t *ticket);

/* Whether some bytes are the layer that a ticket names. */
bool gs_release_is_layer(const gs_releases_t *releases, const uint8_t *ticket, uint32_t layer, gs_layer_bytes_t given);

/* Set the layers of a half as a ticket describes them; returns whether the flash holds exactly those. */
bool gs_release_find_layers(const gs_releases_t *releases, gs_release_t *half, const uint8_t *ticket);

void gs_release_pack_scores(const gs_release_t *half, uint8_t out[8]);

/* Write into the half that is not running, and check the result. */
bool gs_release_write_other(const gs_releases_t *releases, uint32_t offset, const uint8_t *data, size_t len);

bool gs_release_begin_attempt(gs_releases_t *releases);

void gs_release_end_attempt(const gs_releases_t *releases, uint8_t verdict);

/* Whether a release waits for its trial on a board that is not its judge, although no board has passed it on. */
bool gs_release_is_misplaced(const gs_release_t *half, uint16_t id);

/* A ticket for the cable is open before its trial, so that the judge can pass it on. If the release has failed, destroy
   the signature: whoever reads this flash could otherwise offer it to every board. The next start repeats what fails. */
void gs_release_void_if_failed(const gs_releases_t *releases);

void gs_release_read_half(const gs_releases_t *releases, gs_release_t *half);

#endif
