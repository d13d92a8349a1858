#include "gs_pull.h"

#include "../gs_lender.h"

static size_t bits_bytes(const gs_config_t *config, uint32_t parts)
{
    return ((size_t)config->peers_max * parts + 7) / 8;
}

size_t gs_pull_bytes(const gs_config_t *config, uint32_t parts)
{
    return 2 * bits_bytes(config, parts);
}

/* Bits of parts by peer: which were asked for, which to ask for. */
static uint8_t *asked_of(const gs_node_t *node)
{
    return node->policy + node->facts.rules_at - bits_bytes(&node->config, node->facts.parts);
}

static uint8_t *wanted_of(const gs_node_t *node)
{
    return asked_of(node) - bits_bytes(&node->config, node->facts.parts);
}

static void set_bit(uint8_t *bits, size_t at)
{
    bits[at / 8] = (uint8_t)(bits[at / 8] | 1u << at % 8);
}

static bool get_bit(const uint8_t *bits, size_t at)
{
    return bits[at / 8] >> at % 8 & 1;
}

static size_t bit_of(const gs_node_t *node, uint32_t peer, uint32_t part)
{
    return (size_t)peer * node->facts.parts + part;
}

void gs_pull_want(gs_node_t *node, uint32_t peer, uint32_t part)
{
    set_bit(wanted_of(node), bit_of(node, peer, part));
}

void gs_pull_send(gs_node_t *node)
{
    const uint32_t parts = node->facts.parts;
    const uint8_t *wanted = wanted_of(node);
    for (uint32_t peer = 0; peer < node->state->peers; ++peer) {
        uint16_t count = 0;
        gs_lender_begin_message(node, (gs_lender_contents_t){0});
        for (uint32_t part = 0; part < parts; ++part) {
            if (get_bit(wanted, bit_of(node, peer, part))) {
                gs_store_u16(node->message + 2 + 2 * (size_t)count++, (uint16_t)part);
            }
        }
        if (count) {
            gs_store_u16(node->message, count);
            gs_node_send(node, GS_MESSAGE_PULL, node->peers[peer].id, node->message, 2 + 2 * (size_t)count);
        }
    }
}

gs_err_t gs_pull_take(gs_node_t *node, uint32_t peer, const uint8_t *payload, size_t len)
{
    if (!node->facts.pull_bytes || len < 4 || len != 2 + 2 * (size_t)gs_load_u16(payload)) {
        return GS_ERR_MALFORMED;
    }
    for (size_t at = 2; at < len; at += 2) {
        const uint32_t part = gs_load_u16(payload + at);
        if (part >= node->facts.parts || (at > 2 && part <= gs_load_u16(payload + at - 2))) {
            return GS_ERR_MALFORMED;
        }
    }
    for (size_t at = 2; at < len; at += 2) {
        set_bit(asked_of(node), bit_of(node, peer, gs_load_u16(payload + at)));
    }
    return GS_OK;
}

bool gs_pull_is_asked(const gs_node_t *node, uint32_t peer, uint32_t part)
{
    return get_bit(asked_of(node), bit_of(node, peer, part));
}

bool gs_pull_is_any(const gs_node_t *node)
{
    const size_t bytes = node->facts.pull_bytes ? bits_bytes(&node->config, node->facts.parts) : 0;
    for (size_t i = 0; i < bytes; ++i) {
        if (asked_of(node)[i]) {
            return true;
        }
    }
    return false;
}

void gs_pull_forget(gs_node_t *node)
{
    if (node->facts.pull_bytes) {
        memset(asked_of(node), 0, bits_bytes(&node->config, node->facts.parts));
    }
}
