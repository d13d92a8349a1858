#include "gs_liar.h"

static uint32_t draw_of(const gs_config_t *config, uint32_t id)
{
    gs_rng_t rng;
    gs_rng_init(&rng, config->seed, GS_STREAM_LIAR, 0, id);
    return gs_rng_at(&rng, 0);
}

bool gs_liar_is(const gs_config_t *config, uint16_t id)
{
    if (config->liars == 0) {
        return false;
    }
    size_t bytes;
    const uint8_t *listed = gs_config_block(config, GS_BLOCK_LIARS, &bytes);
    if (listed) {
        size_t at = 0;
        while (at < bytes && gs_load_u32(listed + at) != id) {
            at += 4;
        }
        return at < bytes;
    }
    const uint32_t mine = draw_of(config, id);
    uint32_t before = 0;
    for (uint32_t other = 0; other < config->nodes; ++other) {
        const uint32_t draw = draw_of(config, other);
        before += draw < mine || (draw == mine && other < id);
    }
    return before < config->liars;
}

float gs_liar_value(const gs_node_t *node, uint32_t c, float plain)
{
    const gs_config_t *config = &node->config;
    if (config->lie == GS_LIE_NONE) {
        return plain;
    }
    if (config->lie == GS_LIE_FLIP) {
        return -config->lie_factor * plain;
    }
    gs_rng_t rng;
    gs_rng_init(&rng, config->seed, GS_STREAM_LIE, node->round, node->id);
    return config->lie_factor * (2.0f * gs_rng_unit(gs_rng_at(&rng, c)) - 1.0f);
}
