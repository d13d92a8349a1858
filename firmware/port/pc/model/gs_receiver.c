#include "gs_receiver.h"

#include <stdlib.h>
#include <string.h>

#include "gs_fleet.h"
#include "gs_log.h"
#include "gs_radio.h"

#define JOURNAL_SECTORS 4u /* the fewest that a log takes; a longer ring erases just as often */

struct gs_receiver {
    gs_radio_t radio;
    gs_log_t journal;
    uint32_t flash_us;
    uint8_t room[GS_PIECE_BYTES];
    gs_radio_place_t places[]; /* followed by their frames */
};

static const uint8_t zeros[GS_RADIO_FRAME_BYTES_MAX]; /* only lengths matter here */

static gs_err_t on_read(void *ctx, uint32_t offset, uint8_t *data, size_t len)
{
    (void)ctx;
    (void)offset;
    memset(data, 0xFF, len);
    return GS_OK;
}

static gs_err_t on_erase(void *ctx, uint32_t offset)
{
    (void)offset;
    ((gs_receiver_t *)ctx)->flash_us += GS_ERASE_US;
    return GS_OK;
}

static gs_err_t on_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    (void)offset;
    (void)data;
    ((gs_receiver_t *)ctx)->flash_us += gs_program_us((uint32_t)len);
    return GS_OK;
}

gs_receiver_t *gs_receiver_new(uint32_t mtu, uint32_t open_frames)
{
    gs_receiver_t *receiver = calloc(1, sizeof *receiver + open_frames * (sizeof(gs_radio_place_t) + mtu));
    if (receiver) {
        const gs_flash_driver_t flash = {receiver, on_read, on_erase, on_program,
                                         JOURNAL_SECTORS * GS_FLASH_SECTOR_BYTES};
        const gs_log_owner_t owner = {.room = receiver->room, .room_bytes = sizeof receiver->room};
        gs_radio_init(&receiver->radio, receiver->places, (uint8_t *)(receiver->places + open_frames), mtu,
                      open_frames);
        (void)gs_log_mount(&receiver->journal, &flash, &owner, NULL);
    }
    return receiver;
}

void gs_receiver_free(gs_receiver_t *receiver)
{
    free(receiver);
}

uint32_t gs_receiver_places(uint32_t frames, uint32_t mtu)
{
    return gs_radio_inbox_places(frames, mtu);
}

uint32_t gs_receiver_fragments(uint32_t frame_len)
{
    return gs_radio_fragments(frame_len);
}

uint32_t gs_receiver_data_bytes(uint32_t frame_len, uint32_t at)
{
    uint8_t message[GS_RADIO_MESSAGE_BYTES];
    return (uint32_t)gs_radio_cut(message, 0, 0, zeros, frame_len, at) - GS_RADIO_HEADER_BYTES;
}

bool gs_receiver_take(gs_receiver_t *receiver, uint16_t source, uint16_t number, uint32_t frame_len, uint32_t at)
{
    uint8_t message[GS_RADIO_MESSAGE_BYTES];
    size_t len;
    return gs_radio_take(&receiver->radio, message, gs_radio_cut(message, source, number, zeros, frame_len, at), &len);
}

uint32_t gs_receiver_note(gs_receiver_t *receiver, uint32_t len, uint32_t head_len)
{
    const uint32_t room = GS_PIECE_BYTES - head_len;
    receiver->flash_us = 0;
    for (uint32_t at = 0; at < len; at += room) {
        (void)gs_log_add(&receiver->journal, 0, zeros, head_len + (len - at < room ? len - at : room));
    }
    return receiver->flash_us;
}
