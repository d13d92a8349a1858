/* What the flash of an ESP32-S3 keeps for the node, by the offsets of the linker script. */
#include "gs_spi_flash.h"

#include "gs_board.h"

/* From the linker script: offsets, not addresses. */
extern const uint8_t gs_identity_offset[];
extern const uint8_t gs_experiment_offset[];
extern const uint8_t gs_checkpoints_offset[];
extern const uint8_t gs_flash_end[];

static gs_flash_t checkpoints;
static bool has_checkpoints;

static uint32_t offset_of(const uint8_t *symbol)
{
    return (uint32_t)(uintptr_t)symbol;
}

const gs_identity_t *gs_board_identity(void)
{
    static gs_identity_t identity;
    if (gs_spi_flash_read(offset_of(gs_identity_offset), (uint8_t *)&identity, sizeof identity)) {
        return NULL;
    }
    return identity.magic == GS_IDENTITY_MAGIC ? &identity : NULL;
}

const uint8_t *gs_board_experiment(size_t len, uint8_t **memory, size_t *memory_bytes)
{
    const uint32_t offset = offset_of(gs_experiment_offset);
    if (len > offset_of(gs_checkpoints_offset) - offset || len + 15 > *memory_bytes) {
        return NULL;
    }
    uint8_t *image = *memory;
    const size_t room = (len + 15) / 16 * 16;
    if (gs_spi_flash_read(offset, image, len)) {
        return NULL;
    }
    *memory += room;
    *memory_bytes -= room;
    return image;
}

static gs_err_t on_read(void *ctx, uint32_t offset, uint8_t *data, size_t len)
{
    (void)ctx;
    return gs_spi_flash_read(offset_of(gs_checkpoints_offset) + offset, data, len);
}

static gs_err_t on_erase(void *ctx, uint32_t offset)
{
    (void)ctx;
    return gs_spi_flash_erase(offset_of(gs_checkpoints_offset) + offset);
}

static gs_err_t on_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    (void)ctx;
    return gs_spi_flash_program(offset_of(gs_checkpoints_offset) + offset, data, len);
}

void gs_board_open_checkpoints(size_t capacity, size_t before)
{
    const gs_flash_driver_t driver = {NULL, on_read, on_erase, on_program,
                                      offset_of(gs_flash_end) - offset_of(gs_checkpoints_offset)};
    has_checkpoints = gs_flash_mount_after(&checkpoints, &driver, capacity, before) == GS_OK;
}

gs_err_t gs_board_keep(uint32_t slot, const uint8_t *data, size_t len)
{
    return has_checkpoints ? gs_flash_put(&checkpoints, slot, data, len) : GS_ERR_CHECKPOINT;
}

size_t gs_board_kept(uint32_t slot, uint8_t *data, size_t capacity)
{
    return has_checkpoints ? gs_flash_get(&checkpoints, slot, data, capacity) : 0;
}
