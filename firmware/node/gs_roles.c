#include "gs_roles.h"

#include "base/gs_bytes.h"

enum { ROLES_FIRST, ROLES_LAST, ROLES_CUTS, ROLES_FRUGAL, ROLES_LOWEST, ROLES_AMONG, ROLES_WORDS };
#define ROLES_ENTRY_BYTES (4u * ROLES_WORDS)

static uint32_t roles_word(const uint8_t *entry, size_t word)
{
    return gs_load_u32(entry + 4 * word);
}

/* Returns the entry that names a node, or NULL. */
static const uint8_t *find_roles(const gs_config_t *config, uint16_t id)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_ROLES, &bytes);
    for (size_t at = 0; at < bytes; at += ROLES_ENTRY_BYTES) {
        if (roles_word(block + at, ROLES_FIRST) <= id && id <= roles_word(block + at, ROLES_LAST)) {
            return block + at;
        }
    }
    return NULL;
}

/* Whether a node of this build can follow the layers below one. */
static bool can_follow_below(const gs_model_t *model, uint32_t lowest)
{
#if defined(GS_ONLY_PERCEPTRON) && GS_ONLY_PERCEPTRON /* such a node trains sample by sample */
    (void)model;
    (void)lowest;
    return false;
#else
    return lowest < model->layers && gs_layer_learns(&model->layer[lowest]);
#endif
}

static bool is_sound_entry(const gs_config_t *config, const uint8_t *entry)
{
    const uint32_t lowest = roles_word(entry, ROLES_LOWEST);
    if (roles_word(entry, ROLES_FRUGAL) == 0) {
        return lowest == 0 && roles_word(entry, ROLES_AMONG) == GS_AMONG_ALL;
    }
    return roles_word(entry, ROLES_FRUGAL) == 1 && roles_word(entry, ROLES_AMONG) <= GS_AMONG_TRAINERS &&
           config->policy == GS_POLICY_DPSGD && config->robust == GS_ROBUST_NONE && config->merge_momentum == 0.0f &&
           !config->model.batchwise && (lowest == 0 || can_follow_below(&config->model, lowest));
}

bool gs_roles_are_valid(const gs_config_t *config)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_ROLES, &bytes);
    bool sound = bytes % ROLES_ENTRY_BYTES == 0;
    for (size_t at = 0; sound && at < bytes; at += ROLES_ENTRY_BYTES) {
        const uint8_t *entry = block + at;
        sound = (at == 0 || roles_word(entry - ROLES_ENTRY_BYTES, ROLES_LAST) < roles_word(entry, ROLES_FIRST)) &&
                roles_word(entry, ROLES_FIRST) <= roles_word(entry, ROLES_LAST) && is_sound_entry(config, entry);
    }
    return sound;
}

bool gs_config_select(gs_config_t *config, uint16_t id)
{
    size_t bytes;
    const uint8_t *own_start = gs_config_block(config, GS_BLOCK_OWN_START, &bytes);
    if (own_start && gs_load_u32(own_start) != id) {
        return false;
    }
    const uint8_t *entry = find_roles(config, id);
    if (!entry) {
        return true;
    }
    config->frugal = roles_word(entry, ROLES_FRUGAL);
    config->merge_among = (uint8_t)roles_word(entry, ROLES_AMONG);
    if (roles_word(entry, ROLES_LOWEST) > 0) {
        gs_model_follow(&config->model, roles_word(entry, ROLES_LOWEST));
    }
    return gs_model_recompute(&config->model, roles_word(entry, ROLES_CUTS));
}

uint32_t gs_config_lowest_of(const gs_config_t *config, uint16_t id)
{
    const uint8_t *entry = find_roles(config, id);
    return entry ? roles_word(entry, ROLES_LOWEST) : 0;
}
