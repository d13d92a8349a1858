#include "gs_seal.h"

#include "gs_services.h"

#define ENVELOPE_BYTES (1u + GS_NONCE_BYTES + 4u) /* GS_SEALED, the start's nonce, u32 counter */
#define SEAL_COUNTERS_AHEAD 4096u                 /* are reserved at once */

/* Run the port's cipher. Its nonce is the sender, its start and its counter; the type and the receiver are authenticated. */
static bool run_cipher(const gs_fleet_t *fleet, const gs_hmac_key_t *tag_key, const gs_frame_t *way,
                       const uint8_t *envelope, gs_aead_t job)
{
    static const uint8_t purpose[] = {'s', 'e', 'a', 'l'}; /* shorter than any frame, so no tag gives the key away */
    const gs_fleet_port_t *port = &fleet->port;
    uint8_t key[GS_SHA256_BYTES];
    uint8_t nonce[GS_AEAD_NONCE_BYTES];
    uint8_t aad[GS_AEAD_AAD_BYTES] = {way->type};
    gs_hmac(tag_key, purpose, sizeof purpose, key);
    gs_store_u16(aad + 1, way->dst);
    gs_store_u16(nonce, way->src);
    memcpy(nonce + 2, envelope + 1, ENVELOPE_BYTES - 1);
    job.key = key;
    job.nonce = nonce;
    job.aad = aad;
    return port->aead && port->aead(port->ctx, &job);
}

/* Continue behind the counters that earlier starts may have used. Half of the range lasts for 500,000 starts. Beginning
   again after that leaves each start the other half. */
static void seal_resume_counter(gs_fleet_t *fleet)
{
    const uint32_t reserved = gs_fleet_reserved_counters(fleet);
    const uint32_t last = fleet->port.last_counter ? *fleet->port.last_counter : 0;
    fleet->sealed_until = reserved <= INT32_MAX ? reserved : 0;
    fleet->sealed = last > 0 && last < fleet->sealed_until ? last : fleet->sealed_until;
}

/* Advance the counter; returns false if this start has none left. Counters are reserved in flash before they are used, so
   nonces differ even if two starts draw the same random number. If the flash fails, only that number keeps them apart. */
static bool seal_advance_counter(gs_fleet_t *fleet)
{
    if (fleet->sealed == 0) {
        seal_resume_counter(fleet);
    }
    if (fleet->sealed == fleet->sealed_until) {
        if (fleet->sealed_until > UINT32_MAX - SEAL_COUNTERS_AHEAD) {
            return false;
        }
        fleet->sealed_until += SEAL_COUNTERS_AHEAD;
        gs_fleet_reserve_counters(fleet, fleet->sealed_until);
    }
    ++fleet->sealed;
    if (fleet->port.last_counter) {
        *fleet->port.last_counter = fleet->sealed;
    }
    return true;
}

size_t gs_seal_close(gs_fleet_t *fleet, const gs_hmac_key_t *key, const gs_frame_t *way, const uint8_t *message,
                     size_t len, uint8_t *out)
{
    const bool has_counter = seal_advance_counter(fleet);
    const gs_aead_t job = {.in = message, .len = len, .out = out + ENVELOPE_BYTES};
    out[0] = GS_SEALED;
    memcpy(out + 1, fleet->port.nonce, GS_NONCE_BYTES);
    gs_store_u32(out + 1 + GS_NONCE_BYTES, fleet->sealed);
    const bool is_sealed = has_counter && run_cipher(fleet, key, way, out, job);
    gs_fleet_set_trouble(fleet, GS_TROUBLE_CIPHER, !is_sealed);
    return is_sealed ? len + GS_SEAL_BYTES : 0;
}

size_t gs_seal_open(const gs_fleet_t *fleet, const gs_hmac_key_t *key, const gs_frame_t *way, const uint8_t *sealed,
                    size_t len, uint8_t *out, size_t most)
{
    if (len <= GS_SEAL_BYTES || len - GS_SEAL_BYTES > most || sealed[0] != GS_SEALED) {
        return 0;
    }
    const gs_aead_t job = {.opens = true, .in = sealed + ENVELOPE_BYTES, .len = len - GS_SEAL_BYTES, .out = out};
    return run_cipher(fleet, key, way, sealed, job) ? job.len : 0;
}

size_t gs_seal_send_frame(gs_fleet_t *fleet, const gs_hmac_key_t *key, gs_frame_t frame, uint8_t *packed)
{
    uint8_t *sealed = packed + GS_HEADER_BYTES;
    frame.len = (uint32_t)gs_seal_close(fleet, key, &frame, frame.payload, frame.len, sealed);
    frame.payload = sealed;
    if (frame.len == 0) {
        return 0;
    }
    const size_t bytes = gs_wire_pack(&frame, key, packed);
    fleet->port.send(fleet->port.ctx, packed, bytes);
    return bytes;
}

bool gs_seal_open_frame(const gs_fleet_t *fleet, const gs_hmac_key_t *key, gs_frame_t *frame, uint8_t *out, size_t most)
{
    frame->len = (uint32_t)gs_seal_open(fleet, key, frame, frame->payload, frame->len, out, most);
    frame->payload = out;
    return frame->len > 0;
}

void gs_seal_send_fragments(gs_fleet_t *fleet, gs_frame_t frame, const uint8_t *sealed, size_t bytes, uint8_t *packed)
{
    const size_t room = gs_wire_room(fleet->config->mtu, true);
    frame.fragments = (uint16_t)((bytes + room - 1) / room);
    for (size_t at = 0; at < bytes; at += room, ++frame.fragment) {
        frame.seq = ++fleet->published;
        frame.len = (uint32_t)(bytes - at < room ? bytes - at : room);
        frame.payload = sealed + at;
        fleet->port.send(fleet->port.ctx, packed, gs_wire_pack(&frame, &fleet->key, packed));
    }
}
