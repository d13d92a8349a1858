/* Tell gossamer/fleet/image/memory.py what an image needs of a board. Built with GS_LANES=1, as the chip's code is. */
#include "gs_fleet.h"

/* Returns the bytes that a board allocates, 0 if it refuses the image, and sets the bytes of a checkpoint. */
size_t gs_board_sizes(uint16_t id, const uint8_t *image, size_t image_len, size_t *checkpoint_bytes);

size_t gs_board_sizes(uint16_t id, const uint8_t *image, size_t image_len, size_t *checkpoint_bytes)
{
    gs_config_t config;
    uint32_t bad_word;
    *checkpoint_bytes = 0;
    if (gs_config_load(&config, image, image_len, &bad_word) == GS_OK) {
        gs_config_select(&config, id);
        *checkpoint_bytes = gs_node_checkpoint_bytes(&config);
    }
    return gs_fleet_bytes_of(id, image, image_len, &bad_word);
}

/* Write the bytes of the parts into which a board divides its memory if no block has room for it; returns their number. */
size_t gs_board_parts(uint16_t id, const uint8_t *image, size_t image_len, size_t *bytes, size_t capacity);

size_t gs_board_parts(uint16_t id, const uint8_t *image, size_t image_len, size_t *bytes, size_t capacity)
{
    gs_fleet_parts_t parts = {0};
    uint32_t bad_word;
    (void)gs_fleet_list_parts(id, image, image_len, &bad_word, &parts);
    for (size_t i = 0; i < GS_FLEET_PARTS && i < capacity; ++i) {
        bytes[i] = parts.bytes[i];
    }
    return GS_FLEET_PARTS;
}
