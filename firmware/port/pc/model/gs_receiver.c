#include "gs_receiver.h"

#include <stdlib.h>

#include "gs_crc.h"
#include "gs_radio.h"
#include "gs_timed_journal.h"

struct gs_receiver {
    gs_radio_t radio;
    gs_timed_journal_t journal;
    gs_radio_place_t places[]; /* followed by their frames */
};

static const uint8_t zeros[GS_RADIO_FRAME_BYTES_MAX]; /* only lengths matter here */

/* The journal stores nothing, and its checksums would take a third of the time of a crowd's model. */
uint32_t gs_crc32(uint32_t crc, const void *data, size_t len)
{
    (void)data;
    (void)len;
    return crc;
}

gs_receiver_t *gs_receiver_new(uint32_t mtu, uint32_t open_frames, uint32_t erase_us, uint32_t page_us)
{
    gs_receiver_t *receiver = calloc(1, sizeof *receiver + open_frames * (sizeof(gs_radio_place_t) + mtu));
    if (receiver) {
        gs_radio_init(&receiver->radio, receiver->places, (uint8_t *)(receiver->places + open_frames), mtu,
                      open_frames);
        gs_timed_journal_open(&receiver->journal, (gs_flash_times_t){erase_us, page_us});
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
    uint32_t flash_us = 0;
    for (uint32_t at = 0; at < len; at += room) {
        flash_us += gs_timed_journal_add(&receiver->journal, zeros, head_len + (len - at < room ? len - at : room));
    }
    return flash_us;
}
