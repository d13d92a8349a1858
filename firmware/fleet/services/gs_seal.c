#include "gs_seal.h"

#include "gs_bytes.h"

void gs_seal_derive_key(const gs_fleet_t *fleet, uint8_t key[GS_SHA256_BYTES])
{
    static const uint8_t purpose[] = {'s', 'e', 'a', 'l'}; /* shorter than any frame, so no tag gives the key away */
    gs_hmac(&fleet->key, purpose, sizeof purpose, key);
}

#define ENVELOPE_BYTES (1u + GS_NONCE_BYTES + 4u) /* GS_SEALED, the start's nonce, u32 counter */

/* Run the port's cipher. Its nonce is the sender, its start and its counter; the type and the receiver are authenticated. */
static bool run_cipher(const gs_fleet_t *fleet, const gs_frame_t *way, const uint8_t *envelope, gs_aead_t job)
{
    const gs_fleet_port_t *port = &fleet->port;
    uint8_t nonce[GS_AEAD_NONCE_BYTES];
    uint8_t aad[GS_AEAD_AAD_BYTES] = {way->type};
    gs_store_u16(aad + 1, way->dst);
    gs_store_u16(nonce, way->src);
    memcpy(nonce + 2, envelope + 1, ENVELOPE_BYTES - 1);
    job.nonce = nonce;
    job.aad = aad;
    return port->aead && port->aead(port->ctx, &job);
}

uint32_t gs_seal_last_counter(const gs_fleet_t *fleet, uint32_t reserved)
{
    const uint32_t last = fleet->port.last_counter ? *fleet->port.last_counter : 0;
    return last > 0 && last < reserved ? last : reserved;
}

bool gs_seal_close(const gs_fleet_t *fleet, const uint8_t *key, const gs_frame_t *way, uint32_t counter,
                   const uint8_t *message, size_t len, uint8_t *out)
{
    if (fleet->port.last_counter) {
        *fleet->port.last_counter = counter;
    }
    out[0] = GS_SEALED;
    memcpy(out + 1, fleet->port.nonce, GS_NONCE_BYTES);
    gs_store_u32(out + 1 + GS_NONCE_BYTES, counter);
    return run_cipher(fleet, way, out, (gs_aead_t){.key = key, .in = message, .len = len, .out = out + ENVELOPE_BYTES});
}

size_t gs_seal_open(const gs_fleet_t *fleet, const uint8_t *key, const gs_frame_t *way, const uint8_t *sealed,
                    size_t len, uint8_t *out, size_t most)
{
    if (len <= GS_SEAL_BYTES || len - GS_SEAL_BYTES > most || sealed[0] != GS_SEALED) {
        return 0;
    }
    const gs_aead_t job = {
        .opens = true, .key = key, .in = sealed + ENVELOPE_BYTES, .len = len - GS_SEAL_BYTES, .out = out};
    return run_cipher(fleet, way, sealed, job) ? job.len : 0;
}

void gs_seal_send(gs_fleet_t *fleet, gs_frame_t frame, const uint8_t *message, uint32_t bytes, uint8_t *packed)
{
    const uint32_t room = gs_wire_room(fleet->config->mtu, true);
    frame.fragments = (uint16_t)((bytes + room - 1) / room);
    for (uint32_t at = 0; at < bytes; at += room, ++frame.fragment) {
        frame.seq = ++fleet->published;
        frame.len = bytes - at < room ? bytes - at : room;
        frame.payload = message + at;
        fleet->port.send(fleet->port.ctx, packed, gs_wire_pack(&frame, &fleet->key, packed));
    }
}
