#include "gs_release_transfer.h"

#include "../board/gs_fleet_board.h"
#include "../services/gs_seal.h"
#include "gs_release_halves.h"

#define REQUEST_BYTES 6u /* u8 kind, u8 layer, u32 offset; a piece begins in the same way */
#define WINDOW_BYTES (GS_RELEASE_WINDOW * GS_RELEASE_PIECE_BYTES)
#define REQUEST_AGAIN_MS 1000u
#define SILENCES_TO_SWITCH 3u   /* then another offer of the same release is taken */
#define SILENCES_TO_PAUSE 10u   /* then only an offer starts the requests again */
#define AFTER_FAILURE_MS 60000u /* so that wrong pieces cannot wear out the flash quickly */

static uint32_t at_most(uint32_t value, uint32_t limit)
{
    return value < limit ? value : limit;
}

/* The frame's round is the number of the release. */
static void send_delivery(const gs_releases_t *releases, gs_fleet_t *fleet, uint16_t to, uint32_t number,
                          const uint8_t *payload, uint32_t len)
{
    uint8_t bytes[GS_RELEASE_FRAME_BYTES];
    const gs_frame_t frame = {.type = GS_OWNER_RELEASE,
                              .src = fleet->id,
                              .dst = to,
                              .round = number,
                              .fragments = 1,
                              .len = len,
                              .payload = payload};
    (void)gs_seal_send_frame(fleet, &releases->key, frame, bytes);
}

/* --- receiving -------------------------------------------------------------------------------------------------- */

static void fail_download(gs_releases_t *releases, const gs_fleet_t *fleet, uint8_t verdict)
{
    releases->download.verdict = verdict;
    releases->download.ms = gs_fleet_now(fleet);
    gs_fleet_log(fleet, verdict == GS_VERDICT_DAMAGED
                            ? "a release arrived damaged, and is dropped"
                            : "a release cannot be saved to flash; check the `experiment` partition");
}

static void begin_layer(gs_releases_t *releases, uint8_t layer)
{
    gs_download_t *download = &releases->download;
    const gs_layer_bytes_t present = releases->running->layers[layer];
    download->layer = layer;
    download->offset = download->wanted = 0;
    download->copy = gs_release_is_layer(releases, download->ticket, layer, present) ? present.bytes : NULL;
}

/* Append to the layer. The head is the first sector to be erased, so the half is empty before anything in it changes. */
static void append_to_release(gs_releases_t *releases, const gs_fleet_t *fleet, const uint8_t *data, uint32_t len)
{
    gs_download_t *download = &releases->download;
    const gs_flash_driver_t *flash = &releases->port.flash;
    const uint32_t at = gs_release_layer_at(download->ticket, download->layer) + download->offset;
    gs_err_t err = GS_OK;
    for (; !err && download->erased < at + len; download->erased += GS_FLASH_SECTOR_BYTES) {
        err = flash->erase(flash->ctx, gs_release_half_at(releases, releases->other) + download->erased);
    }
    download->offset += len;
    if (err || !gs_release_write_other(releases, at, data, len)) {
        fail_download(releases, fleet, GS_VERDICT_FLASH_FAILS);
    }
}

static void finish_download(gs_releases_t *releases, const gs_fleet_t *fleet)
{
    gs_download_t *download = &releases->download;
    const uint8_t cleared[4] = {0};
    if (!gs_release_find_layers(releases, releases->other, download->ticket)) {
        fail_download(releases, fleet, GS_VERDICT_DAMAGED);
    } else if (!gs_release_write_other(releases, RECEIVED_AT, cleared, sizeof cleared) ||
               !gs_release_write_other(releases, 0, download->ticket, sizeof download->ticket)) {
        fail_download(releases, fleet, GS_VERDICT_FLASH_FAILS);
    } else {
        download->verdict = GS_VERDICT_NONE;
        gs_release_read_half(releases, releases->other);
    }
}

/* Copy up to a sector. Flash cannot be read while it is written, so the bytes pass through RAM. */
static void copy_some(gs_releases_t *releases, const gs_fleet_t *fleet, uint32_t len)
{
    gs_download_t *download = &releases->download;
    const uint32_t end = at_most(download->offset + GS_FLASH_SECTOR_BYTES, len);
    while (download->verdict == GS_VERDICT_RECEIVING && download->offset < end) {
        uint8_t page[GS_FLASH_PAGE_BYTES];
        const uint32_t some = at_most(end - download->offset, sizeof page);
        memcpy(page, download->copy + download->offset, some);
        append_to_release(releases, fleet, page, some);
    }
}

static void request_if_due(gs_releases_t *releases, gs_fleet_t *fleet)
{
    gs_download_t *download = &releases->download;
    const bool waits = download->offset < download->wanted;
    if (download->silences >= SILENCES_TO_PAUSE || (waits && gs_fleet_now(fleet) - download->ms < REQUEST_AGAIN_MS)) {
        return;
    }
    uint8_t request[REQUEST_BYTES] = {GS_DELIVERY_REQUEST, download->layer};
    gs_store_u32(request + 2, download->offset);
    download->silences = (uint8_t)(download->silences + waits);
    download->wanted = download->offset + WINDOW_BYTES;
    download->ms = gs_fleet_now(fleet);
    send_delivery(releases, fleet, download->source, gs_release_ticket_number(download->ticket), request,
                  sizeof request);
}

/* Do a bounded piece of the download; returns whether there is more at once. */
static bool work_on_download(gs_releases_t *releases, gs_fleet_t *fleet)
{
    gs_download_t *download = &releases->download;
    if (download->verdict != GS_VERDICT_RECEIVING) {
        return false;
    }
    const uint32_t len = gs_release_layer_len(download->ticket, download->layer);
    if (download->offset == len && download->layer + 1 == GS_RELEASE_LAYERS) {
        finish_download(releases, fleet);
    } else if (download->offset == len) {
        begin_layer(releases, (uint8_t)(download->layer + 1));
    } else if (download->copy) {
        copy_some(releases, fleet, len);
    } else {
        request_if_due(releases, fleet);
        return false;
    }
    return true;
}

static void hear_piece(gs_releases_t *releases, const gs_fleet_t *fleet, const gs_frame_t *piece)
{
    gs_download_t *download = &releases->download;
    const uint32_t len = piece->len - REQUEST_BYTES;
    if (download->verdict == GS_VERDICT_RECEIVING && !download->copy && piece->src == download->source &&
        piece->round == gs_release_ticket_number(download->ticket) && piece->payload[1] == download->layer &&
        gs_load_u32(piece->payload + 2) == download->offset && len > 0 &&
        len <= gs_release_layer_len(download->ticket, download->layer) - download->offset) {
        download->silences = 0;
        append_to_release(releases, fleet, piece->payload + REQUEST_BYTES, len);
    }
}

/* What the board already knows about a release; GS_VERDICT_NONE: an offer of it is of interest. */
static uint8_t known_verdict(const gs_releases_t *releases, const gs_fleet_t *fleet, uint32_t number)
{
    const gs_download_t *download = &releases->download;
    const uint32_t coming = download->verdict == GS_VERDICT_NONE ? 0 : gs_release_ticket_number(download->ticket);
    if (number == releases->running->number) {
        return GS_VERDICT_ACCEPTED;
    }
    if (number == releases->other->number) {
        return releases->other->verdict;
    }
    if (number < releases->running->number || number < releases->other->number || number < releases->least_number ||
        number < coming) {
        return GS_VERDICT_TOO_OLD;
    }
    if (number == coming && download->verdict == GS_VERDICT_RECEIVING) {
        return download->silences < SILENCES_TO_SWITCH ? GS_VERDICT_RECEIVING : GS_VERDICT_NONE;
    }
    return number == coming && gs_fleet_now(fleet) - download->ms < AFTER_FAILURE_MS ? download->verdict
                                                                                     : GS_VERDICT_NONE;
}

/* Nothing in flash changes before the signature is checked. */
static uint8_t hear_offer(gs_releases_t *releases, const gs_fleet_t *fleet, const uint8_t *ticket, uint16_t from)
{
    gs_download_t *download = &releases->download;
    const uint8_t known = known_verdict(releases, fleet, gs_release_ticket_number(ticket));
    if (known != GS_VERDICT_NONE) {
        return known;
    }
    if (!gs_release_is_signed(releases, ticket)) {
        return GS_VERDICT_NOT_SIGNED;
    }
    if (!ticket[AT_IS_OPEN] && gs_release_ticket_judge(ticket) != fleet->id) {
        return GS_VERDICT_FOR_ANOTHER;
    }
    if (!gs_release_fits_half(releases, ticket)) {
        return GS_VERDICT_TOO_LARGE;
    }
    const bool resumes =
        download->verdict == GS_VERDICT_RECEIVING &&
        memcmp(download->ticket + AT_LAYERS, ticket + AT_LAYERS, GS_RELEASE_SIGNED_BYTES - AT_LAYERS) == 0;
    memcpy(download->ticket, ticket, sizeof download->ticket);
    if (!resumes) {
        *releases->other = (gs_release_t){0};
        download->erased = 0;
        begin_layer(releases, GS_RELEASE_IMAGE);
        gs_fleet_log(fleet, "receiving a release");
    }
    download->wanted = download->offset;
    download->source = from;
    download->silences = 0;
    return download->verdict = GS_VERDICT_RECEIVING;
}

static void tell_status(const gs_releases_t *releases, gs_fleet_t *fleet, uint32_t number, uint8_t verdict)
{
    const gs_release_t *tried = number == releases->other->number ? releases->other : releases->running;
    uint8_t status[22] = {GS_DELIVERY_STATUS, verdict};
    gs_store_u32(status + 2, releases->running->number);
    gs_store_u32(status + 6, fleet->config->image_crc);
    gs_store_u32(status + 10, gs_release_half_bytes(releases) - HEAD_BYTES);
    if (number == tried->number) {
        gs_release_pack_scores(tried, status + 14);
    }
    send_delivery(releases, fleet, GS_COORDINATOR, number, status, sizeof status);
}

/* --- passing on ------------------------------------------------------------------------------------------------- */

static bool passes_on(const gs_releases_t *releases)
{
    return releases->running->ticket && releases->running->ticket[AT_IS_OPEN];
}

static void hear_request(const gs_releases_t *releases, gs_fleet_t *fleet, const gs_frame_t *request)
{
    const gs_release_t *running = releases->running;
    if (!passes_on(releases) || request->round != running->number || request->payload[1] >= GS_RELEASE_LAYERS) {
        return;
    }
    const gs_layer_bytes_t layer = running->layers[request->payload[1]];
    uint32_t offset = gs_load_u32(request->payload + 2);
    for (uint32_t i = 0; i < GS_RELEASE_WINDOW && offset < layer.len; ++i, offset += GS_RELEASE_PIECE_BYTES) {
        uint8_t piece[REQUEST_BYTES + GS_RELEASE_PIECE_BYTES] = {GS_DELIVERY_PIECE, request->payload[1]};
        const uint32_t len = at_most(layer.len - offset, GS_RELEASE_PIECE_BYTES);
        gs_store_u32(piece + 2, offset);
        memcpy(piece + REQUEST_BYTES, layer.bytes + offset, len);
        send_delivery(releases, fleet, request->src, running->number, piece, REQUEST_BYTES + len);
    }
}

/* A board with another model tags its HERE with another key, so that is read unchecked. It can only cause an offer. */
static void offer_if_behind(const gs_releases_t *releases, gs_fleet_t *fleet, const uint8_t *here, size_t len)
{
    const size_t number_at = GS_HEADER_BYTES + GS_HERE_RELEASE_AT;
    if (passes_on(releases) && len >= number_at + 4 + GS_TAG_BYTES && gs_load_u16(here + 4) != fleet->id &&
        gs_load_u32(here + number_at) < releases->running->number) {
        uint8_t offer[1 + GS_RELEASE_TICKET_BYTES] = {GS_DELIVERY_OFFER};
        memcpy(offer + 1, releases->running->ticket, GS_RELEASE_TICKET_BYTES);
        send_delivery(releases, fleet, gs_load_u16(here + 4), releases->running->number, offer, sizeof offer);
    }
}

/* --- calls ------------------------------------------------------------------------------------------------------ */

/* Unlike the key of other frames, this one does not depend on the model, which a release may change. */
void gs_release_open_transfer(gs_releases_t *releases, const uint8_t fleet_key[GS_KEY_BYTES])
{
    static const uint8_t purpose[] = {'r', 'e', 'l', 'e', 'a', 's', 'e'};
    uint8_t key[GS_SHA256_BYTES];
    gs_hmac_init(&releases->key, fleet_key, GS_KEY_BYTES);
    gs_hmac(&releases->key, purpose, sizeof purpose, key);
    gs_hmac_init(&releases->key, key, sizeof key);
}

bool gs_release_work(gs_releases_t *releases, gs_fleet_t *fleet)
{
    if (releases->other->verdict == GS_VERDICT_ON_TRIAL) {
        gs_sample_t waiting;
        if (!gs_fleet_first_wish(fleet, &waiting) && (!fleet->learner->save || fleet->learner->save(fleet))) {
            gs_fleet_log(fleet, "restarting to try the new release");
            releases->port.restart();
        }
    }
    return work_on_download(releases, fleet);
}

bool gs_release_hear(gs_releases_t *releases, gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_frame_t frame;
    const uint8_t type = len >= GS_HEADER_BYTES ? bytes[1] : 0;
    if (type == GS_MESSAGE_HELLO) {
        offer_if_behind(releases, fleet, bytes, len);
    }
    if (type != GS_OWNER_RELEASE) {
        return false;
    }
    uint8_t message[REQUEST_BYTES + GS_RELEASE_PIECE_BYTES];
    _Static_assert(1 + GS_RELEASE_TICKET_BYTES <= sizeof message, "a piece is the longest message");
    if (gs_wire_parse(&frame, bytes, len, &releases->key) || frame.dst != fleet->id ||
        !gs_seal_open_frame(fleet, &releases->key, &frame, message, sizeof message)) {
        return true;
    }
    const uint8_t kind = frame.payload[0];
    if (kind == GS_DELIVERY_OFFER && frame.len == 1 + GS_RELEASE_TICKET_BYTES) {
        const uint8_t verdict = hear_offer(releases, fleet, frame.payload + 1, frame.src);
        if (frame.src == GS_COORDINATOR) {
            tell_status(releases, fleet, gs_release_ticket_number(frame.payload + 1), verdict);
        }
    } else if (kind == GS_DELIVERY_QUERY) {
        tell_status(releases, fleet, frame.round, known_verdict(releases, fleet, frame.round));
    } else if (kind == GS_DELIVERY_REQUEST && frame.len == REQUEST_BYTES) {
        hear_request(releases, fleet, &frame);
    } else if (kind == GS_DELIVERY_PIECE && frame.len >= REQUEST_BYTES) {
        hear_piece(releases, fleet, &frame);
    }
    return true;
}
