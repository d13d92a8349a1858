/* Tickets, and the two halves of the flash that hold releases (SPEC.md 15.20). */
#include "gs_release_halves.h"
#include "../board/gs_fleet_board.h"
#include "gs_crc.h"

uint32_t gs_release_ticket_number(const uint8_t *ticket)
{
    return gs_load_u32(ticket + AT_NUMBER);
}

uint16_t gs_release_ticket_judge(const uint8_t *ticket)
{
    return gs_load_u16(ticket + AT_JUDGE);
}

uint32_t gs_release_layer_len(const uint8_t *ticket, uint32_t layer)
{
    return gs_load_u32(ticket + AT_LAYERS + layer * LAYER_ENTRY_BYTES);
}

uint32_t gs_release_layer_at(const uint8_t *ticket, uint32_t layer)
{
    return HEAD_BYTES +
           (layer == GS_RELEASE_IMAGE ? 0 : (gs_release_layer_len(ticket, GS_RELEASE_IMAGE) + 15) / 16 * 16);
}

uint32_t gs_release_half_bytes(const gs_releases_t *releases)
{
    return releases->port.flash.bytes / GS_RELEASE_HALVES / GS_FLASH_SECTOR_BYTES * GS_FLASH_SECTOR_BYTES;
}

uint32_t gs_release_half_at(const gs_releases_t *releases, const gs_release_t *half)
{
    return half == releases->halves ? 0 : gs_release_half_bytes(releases);
}

bool gs_release_is_signed(const gs_releases_t *releases, const uint8_t *ticket)
{
    uint8_t digest[GS_SHA256_BYTES];
    return gs_load_u32(ticket) == TICKET_MAGIC && ticket[AT_FORMAT] <= GS_RELEASE_VERSION &&
           releases->port.digest(ticket, GS_RELEASE_SIGNED_BYTES, digest) &&
           releases->port.verify(releases->owner, digest, ticket + GS_RELEASE_SIGNED_BYTES);
}

bool gs_release_fits_half(const gs_releases_t *releases, const uint8_t *ticket)
{
    return gs_release_layer_len(ticket, GS_RELEASE_IMAGE) <= gs_release_half_bytes(releases) &&
           (uint64_t)gs_release_layer_at(ticket, GS_RELEASE_WEIGHTS) +
                   gs_release_layer_len(ticket, GS_RELEASE_WEIGHTS) <=
               gs_release_half_bytes(releases);
}

bool gs_release_is_layer(const gs_releases_t *releases, const uint8_t *ticket, uint32_t layer, gs_layer_bytes_t given)
{
    uint8_t digest[GS_SHA256_BYTES];
    return given.len == gs_release_layer_len(ticket, layer) &&
           (given.len == 0 || (releases->port.digest(given.bytes, given.len, digest) &&
                               memcmp(digest, ticket + AT_LAYERS + layer * LAYER_ENTRY_BYTES + 4, sizeof digest) == 0));
}

bool gs_release_find_layers(const gs_releases_t *releases, gs_release_t *half, const uint8_t *ticket)
{
    for (uint32_t layer = 0; layer < GS_RELEASE_LAYERS; ++layer) {
        const uint8_t *bytes =
            releases->port.mapped + gs_release_half_at(releases, half) + gs_release_layer_at(ticket, layer);
        half->layers[layer] = (gs_layer_bytes_t){bytes, gs_release_layer_len(ticket, layer)};
        if (!gs_release_is_layer(releases, ticket, layer, half->layers[layer])) {
            return false;
        }
    }
    return true;
}

/* --- attempts --------------------------------------------------------------------------------------------------- */

void gs_release_pack_scores(const gs_release_t *half, uint8_t out[8])
{
    for (uint32_t i = 0; i < 2; ++i) {
        gs_store_u16(out + 4 * i, half->scores[i].right);
        gs_store_u16(out + 4 * i + 2, half->scores[i].asked);
    }
}

/* A verdict that was cut off fails its CRC, and the trial is repeated. One that never ends counts as a crash. */
static void read_attempts(gs_release_t *half)
{
    half->verdict = GS_VERDICT_ON_TRIAL;
    for (uint8_t attempt = 0; attempt < ATTEMPTS; ++attempt) {
        const uint8_t *begun = half->ticket + ATTEMPTS_AT + attempt * ATTEMPT_BYTES;
        const uint8_t *verdict = begun + 4;
        half->attempts = gs_load_u32(begun) == UINT32_MAX ? half->attempts : (uint8_t)(attempt + 1);
        if (gs_crc32(0, verdict, VERDICT_BYTES - 4) == gs_load_u32(verdict + VERDICT_BYTES - 4)) {
            half->verdict = verdict[0];
            for (uint32_t i = 0; i < 2; ++i) {
                half->scores[i] = (gs_score_t){gs_load_u16(verdict + 4 + 4 * i), gs_load_u16(verdict + 6 + 4 * i)};
            }
            return;
        }
    }
    half->verdict = half->attempts == ATTEMPTS ? GS_VERDICT_CRASHED : GS_VERDICT_ON_TRIAL;
}

bool gs_release_write_other(const gs_releases_t *releases, uint32_t offset, const uint8_t *data, size_t len)
{
    const uint32_t at = gs_release_half_at(releases, releases->other) + offset;
    return gs_flash_program(&releases->port.flash, at, data, len) == GS_OK &&
           memcmp(releases->port.mapped + at, data, len) == 0;
}

bool gs_release_begin_attempt(gs_releases_t *releases)
{
    const uint8_t cleared[4] = {0};
    return gs_release_write_other(releases, ATTEMPTS_AT + releases->other->attempts++ * ATTEMPT_BYTES, cleared,
                                  sizeof cleared);
}

void gs_release_end_attempt(const gs_releases_t *releases, uint8_t verdict)
{
    uint8_t bytes[VERDICT_BYTES] = {verdict};
    gs_release_pack_scores(releases->other, bytes + 4);
    gs_store_u32(bytes + VERDICT_BYTES - 4, gs_crc32(0, bytes, VERDICT_BYTES - 4));
    (void)gs_release_write_other(releases, ATTEMPTS_AT + (releases->other->attempts - 1u) * ATTEMPT_BYTES + 4, bytes,
                                 sizeof bytes); /* after a failure the next start makes another attempt */
}

/* --- releases that came by cable -------------------------------------------------------------------------------- */

/* It takes the signature's place in showing that a ticket is intact, and never looks like erased flash. */
static uint32_t void_mark(const uint8_t *ticket)
{
    return gs_crc32(0, ticket, GS_RELEASE_SIGNED_BYTES) >> 1;
}

static bool is_void(const uint8_t *ticket)
{
    return gs_load_u32(ticket + VOID_AT) == void_mark(ticket);
}

bool gs_release_is_misplaced(const gs_release_t *half, uint16_t id)
{
    return half->verdict == GS_VERDICT_ON_TRIAL && gs_load_u32(half->ticket + RECEIVED_AT) != 0 &&
           gs_release_ticket_judge(half->ticket) != GS_COORDINATOR && gs_release_ticket_judge(half->ticket) != id;
}

void gs_release_void_if_failed(const gs_releases_t *releases)
{
    const gs_release_t *half = releases->other;
    const uint8_t zeros[GS_RELEASE_SIGNATURE_BYTES] = {0};
    uint8_t mark[4];
    if (!half->ticket || half->verdict == GS_VERDICT_ON_TRIAL || half->verdict == GS_VERDICT_ACCEPTED ||
        !half->ticket[AT_IS_OPEN] || gs_release_ticket_judge(half->ticket) == GS_COORDINATOR ||
        memcmp(half->ticket + GS_RELEASE_SIGNED_BYTES, zeros, sizeof zeros) == 0) {
        return;
    }
    gs_store_u32(mark, void_mark(half->ticket));
    (void)gs_release_write_other(releases, VOID_AT, mark, sizeof mark);
    (void)gs_release_write_other(releases, GS_RELEASE_SIGNED_BYTES, zeros, sizeof zeros);
}

/* --- starting --------------------------------------------------------------------------------------------------- */

void gs_release_read_half(const gs_releases_t *releases, gs_release_t *half)
{
    const uint8_t *ticket = releases->port.mapped + gs_release_half_at(releases, half);
    *half = (gs_release_t){0};
    if ((is_void(ticket) || gs_release_is_signed(releases, ticket)) && gs_release_fits_half(releases, ticket) &&
        gs_release_find_layers(releases, half, ticket)) {
        half->ticket = ticket;
        half->number = gs_release_ticket_number(ticket);
        read_attempts(half);
        if (is_void(ticket) && (half->verdict == GS_VERDICT_ON_TRIAL || half->verdict == GS_VERDICT_ACCEPTED)) {
            half->verdict = GS_VERDICT_FOR_ANOTHER; /* what has no signature never runs */
        }
    }
}

/* An image that came by cable has no head. It has the identity's number if they were built together, and otherwise 0. */
static void read_cable_image(gs_releases_t *releases, uint32_t crc)
{
    const uint8_t *image = releases->port.mapped;
    const uint32_t len = gs_load_u32(image + 8);
    if (gs_load_u32(image) == GS_IMAGE_MAGIC && len >= GS_IMAGE_HEADER_BYTES &&
        len <= gs_release_half_bytes(releases) &&
        gs_crc32(0, image + GS_IMAGE_HEADER_BYTES, len - GS_IMAGE_HEADER_BYTES) == gs_load_u32(image + 12)) {
        releases->halves[0] = (gs_release_t){.number = gs_load_u32(image + 12) == crc ? releases->least_number : 0,
                                             .verdict = GS_VERDICT_ACCEPTED,
                                             .layers = {{image, len}}};
    }
}

bool gs_releases_open(gs_releases_t *releases, const gs_release_port_t *port, const uint8_t *owner,
                      uint32_t image_bytes)
{
    gs_release_t *halves = releases->halves;
    *releases = (gs_releases_t){.port = *port, .least_number = gs_load_u32(owner + 4)};
    if (gs_load_u32(owner) != OWNER_MAGIC || gs_release_half_bytes(releases) <= HEAD_BYTES ||
        image_bytes > gs_release_half_bytes(releases)) {
        return false;
    }
    memcpy(releases->owner, owner + 12, sizeof releases->owner);
    gs_release_read_half(releases, &halves[0]);
    gs_release_read_half(releases, &halves[1]);
    read_cable_image(releases, gs_load_u32(owner + 8));
    const bool is_second = halves[1].verdict == GS_VERDICT_ACCEPTED &&
                           (halves[0].verdict != GS_VERDICT_ACCEPTED || halves[1].number > halves[0].number);
    releases->running = &halves[is_second];
    releases->other = &halves[!is_second];
    if (releases->other->number <= releases->running->number) {
        *releases->other = (gs_release_t){0}; /* it is history, even if its trial never took place */
    }
    return releases->running->verdict == GS_VERDICT_ACCEPTED;
}
