/* What a board keeps when it starts with another image, and what it says about that (SPEC.md 15.10). */
#include "gs_crc.h"
#include "gs_frugal.h"
#include "gs_services.h"

#define CHECKPOINT_ROUNDS_AT 8u /* in the head of a checkpoint (gs_memory.c) */
#define CHECKPOINT_IMAGE_AT 12u

/* A CRC of all that decides what the features of a sample mean. The step between windows does not. */
static uint32_t front_crc(const gs_fleet_config_t *fleet)
{
    const uint32_t words[] = {fleet->front, fleet->channels, fleet->rate_hz, fleet->window};
    const size_t table_bytes = sizeof(float) * fleet->features;
    const uint32_t options = fleet->options_crc + fleet->fine_bytes;
    return gs_crc32(gs_crc32(gs_crc32(options, words, sizeof words), fleet->mean, table_bytes), fleet->gain,
                    table_bytes);
}

uint32_t gs_update_front_crc(const gs_fleet_t *fleet)
{
    return front_crc(&fleet->fleet);
}

void gs_update_tell_damage(gs_fleet_t *fleet, const gs_log_t *log, bool is_damaged, bool is_shared)
{
    if (log->had_other_data) {
        /* This is no trouble, because a new board looks the same. */
        gs_fleet_log(
            fleet, "the stored samples were damaged beyond repair, or this board is new and its flash had other data");
    }
    if (is_damaged) {
        fleet->damaged_ms = gs_fleet_now(fleet);
        gs_fleet_set_trouble(fleet, GS_TROUBLE_DAMAGED, true);
        gs_fleet_log(fleet,
                     is_shared ? "the stored samples were damaged; the intact ones are kept, and the neighbours will "
                                 "supply the others that they have"
                               : "the stored samples were damaged; the intact ones are kept, so teach again what is no "
                                 "longer recognized");
    }
}

gs_err_t gs_update_open_samples(gs_fleet_t *fleet, uint8_t *features, void *memory, gs_keep_guest_t guest)
{
    const gs_config_t *config = fleet->config;
    size_t bytes;
    const uint8_t *names = gs_config_block(config, GS_BLOCK_CLASSES, &bytes);
    const gs_keep_image_t now = {.stamp = {.image_crc = config->image_crc,
                                           .model = fleet->fleet.model,
                                           .front_crc = front_crc(&fleet->fleet),
                                           .checkpoint_bytes = (uint32_t)fleet->node.checkpoint_bytes,
                                           .places = config->shard_max},
                                 .names = bytes == 4 * (size_t)config->model.classes ? names : NULL,
                                 .guest = guest};
    gs_keep_t *keep = &fleet->keep;
    const gs_err_t err = gs_keep_open_for(keep, config, fleet->id, features, memory, &fleet->port.samples, &now);
    if (fleet->port.samples_max > 0 && fleet->port.samples_max < keep->capacity) {
        keep->capacity = fleet->port.samples_max;
    }
    fleet->samples = keep->count;
    fleet->last_number = keep->newest;
    gs_update_tell_damage(fleet, &keep->log, keep->log.is_damaged, false);
    if (keep->log.is_damaged && !keep->has_stamp && keep->count > 0) {
        gs_fleet_log(fleet,
                     "it is not known which image these samples were taught with; if its classes or front end were "
                     "different, erase the board and teach it again");
    }
    if (!keep->has_stamp && names) {
        /* Firmware that wrote no stamps ran images that end with the fleet's block. Assume this one, cut there. */
        const uint8_t *body = fleet->image + GS_IMAGE_HEADER_BYTES;
        const uint8_t *block = gs_config_block(config, GS_BLOCK_FLEET, &bytes);
        keep->stored.image_crc = gs_crc32(0, body, (size_t)(block - body) + bytes);
    }
    return err;
}

/* Find the newest checkpoint of the previous image. Returns its rounds, 0 if there is none, and sets *offset. */
static uint32_t find_checkpoint(const gs_flash_driver_t *driver, const gs_stamp_t *before, uint32_t *offset)
{
    gs_flash_t flash;
    uint32_t newest = 0;
    if (gs_flash_mount(&flash, driver, before->checkpoint_bytes)) {
        return 0;
    }
    for (uint32_t slot = 0; slot < GS_FLASH_SLOTS; ++slot) {
        uint8_t head[CHECKPOINT_IMAGE_AT + 4];
        const uint32_t at = flash.where[slot] * flash.place_bytes + GS_FLASH_HEAD_BYTES;
        if (flash.lens[slot] == before->checkpoint_bytes && driver->read(driver->ctx, at, head, sizeof head) == GS_OK &&
            gs_load_u32(head + CHECKPOINT_IMAGE_AT) == before->image_crc &&
            gs_load_u32(head + CHECKPOINT_ROUNDS_AT) > newest) {
            newest = gs_load_u32(head + CHECKPOINT_ROUNDS_AT);
            *offset = at;
        }
    }
    return newest;
}

/* Weights are at the same offset in every checkpoint. What follows them depends on the settings, and starts anew. */
bool gs_update_read_weights(gs_fleet_t *fleet, float *weights, uint32_t parameters, gs_earlier_weights_t *earlier)
{
    gs_node_t *node = &fleet->node;
    const gs_flash_driver_t *driver = &fleet->port.checkpoints;
    const uint32_t weights_at = (uint32_t)((uint8_t *)node->w - node->arena);
    *earlier = (gs_earlier_weights_t){0};
    earlier->rounds = find_checkpoint(driver, &fleet->keep.stored, &earlier->offset);
    if (earlier->rounds <= fleet->round) {
        return false;
    }
    if (driver->read(driver->ctx, earlier->offset + weights_at, (uint8_t *)weights, sizeof(float) * parameters)) {
        if (weights == node->w) {
            gs_memory_first_weights(node);
        }
        return false;
    }
    return true;
}

void gs_update_keep_weights(gs_fleet_t *fleet, const gs_earlier_weights_t *earlier)
{
    gs_node_t *node = &fleet->node;
    if (gs_config_is_frugal(&node->config)) {
        gs_frugal_begin_mean(node, true);
    }
    if (node->reference) {
        memcpy(node->reference, node->w, sizeof(float) * fleet->config->model.parameters);
    }
    fleet->round = node->state->rounds_done = earlier->rounds;
    node->round = earlier->rounds - 1;
    /* Places may have another size now. Write after the old checkpoint, so that a power cut cannot take both. */
    gs_flash_t *flash = &fleet->checkpoints;
    if (flash->places > 0) {
        const uint32_t after = (earlier->offset + fleet->keep.stored.checkpoint_bytes - 1) / flash->place_bytes + 1;
        flash->next = after < flash->places ? after : 0;
    }
    gs_memory_save(node);
}

static void carry_weights(gs_fleet_t *fleet)
{
    gs_node_t *node = &fleet->node;
    const uint32_t parameters = fleet->config->model.parameters;
    float *read = node->start ? node->start : node->w; /* a frugal node has no other room */
    gs_earlier_weights_t earlier;
    if (gs_update_read_weights(fleet, read, parameters, &earlier)) {
        memmove(node->w, read, sizeof(float) * parameters);
        gs_update_keep_weights(fleet, &earlier);
    }
}

void gs_update_tell_samples(const gs_fleet_t *fleet, uint32_t changes)
{
    static const struct {
        uint32_t change;
        const char *text;
    } texts[] = {
        {GS_KEEP_OTHER_FRONT, "new image: the samples are dropped, because the front end or its scaling changed"},
        {GS_KEEP_OTHER_LEARNER, "new image: the samples are dropped, because the learner changed"},
        {GS_KEEP_UNMATCHED, "new image: the samples are dropped, because their classes cannot be matched"},
        {GS_KEEP_CLASS_GONE, "new image: the samples of classes that it does not have are dropped"},
        {GS_KEEP_SET_ASIDE,
         "new image: the samples of classes that it does not have are set aside; check the names in fleet.classes"},
        {GS_KEEP_FEWER_PLACES, "new image: the samples beyond fleet.keep are dropped"},
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; ++i) {
        if (changes & texts[i].change) {
            gs_fleet_log(fleet, texts[i].text);
        }
    }
    if (fleet->samples > 0) {
        gs_fleet_log(fleet, changes & GS_KEEP_BY_POSITION
                                ? "new image: samples are kept; one image has no class names, so classes go by position"
                                : "new image: samples are kept, each with its class");
    }
}

/* With the same model, positions and names say the same. */
static void tell_samples(const gs_fleet_t *fleet, bool is_same_model)
{
    gs_update_tell_samples(fleet, fleet->keep.changes & ~(uint32_t)(is_same_model ? GS_KEEP_BY_POSITION : 0));
}

gs_err_t gs_update_finish(gs_fleet_t *fleet)
{
    gs_keep_t *keep = &fleet->keep;
    const bool is_other = keep->stored.image_crc != fleet->config->image_crc;
    const bool is_same_model = keep->stored.model == fleet->fleet.model;
    if (is_other && is_same_model) {
        carry_weights(fleet);
    }
    if (fleet->port.log && keep->has_stamp && is_other) {
        gs_fleet_log(fleet, fleet->round    ? "new image: the weights are kept"
                            : is_same_model ? "new image: there are no saved weights to keep"
                                            : "new image: the weights are reset, because the model changed");
        tell_samples(fleet, is_same_model);
    } else if (fleet->port.log && !keep->has_stamp && !keep->log.is_damaged && keep->newest > 0 && fleet->round == 0) {
        fleet->port.log(fleet->port.ctx,
                        "the flash is from earlier firmware and has no weights for this image; samples "
                        "that fit are kept unchecked, with classes by position");
    }
    return gs_keep_write_stamp(keep);
}

size_t gs_update_store_bytes(const gs_config_t *config)
{
    return gs_keep_bytes(config) + (size_t)config->shard_max * config->row_bytes;
}

void gs_update_open_store(gs_fleet_t *fleet, void *memory)
{
    gs_keep_t *keep = &fleet->keep;
    (void)gs_update_open_samples(fleet, (uint8_t *)memory + gs_keep_bytes(fleet->config), memory, (gs_keep_guest_t){0});
    if (fleet->port.log && keep->has_stamp && keep->stored.image_crc != fleet->config->image_crc) {
        tell_samples(fleet, keep->stored.model == fleet->fleet.model);
    }
    (void)gs_keep_write_stamp(keep);
}
