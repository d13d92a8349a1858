#include "gs_radio.h"

#include <string.h>

#include "gs_bytes.h"

uint32_t gs_radio_fragments(size_t frame_len)
{
    return frame_len > GS_RADIO_FRAME_BYTES_MAX ? 0 : (uint32_t)((frame_len + GS_RADIO_ROOM - 1) / GS_RADIO_ROOM);
}

size_t gs_radio_cut(uint8_t message[GS_RADIO_MESSAGE_BYTES], uint16_t source, uint16_t number, const uint8_t *frame,
                    size_t frame_len, uint32_t at)
{
    const size_t begin = (size_t)at * GS_RADIO_ROOM;
    const size_t len = frame_len - begin < GS_RADIO_ROOM ? frame_len - begin : GS_RADIO_ROOM;
    message[0] = GS_RADIO_MARK;
    message[1] = (uint8_t)at;
    message[2] = (uint8_t)gs_radio_fragments(frame_len);
    message[3] = 0;
    gs_store_u16(message + 4, source);
    gs_store_u16(message + 6, number);
    memcpy(message + GS_RADIO_HEADER_BYTES, frame + begin, len);
    return GS_RADIO_HEADER_BYTES + len;
}

void gs_radio_init(gs_radio_t *radio, gs_radio_place_t *places, uint8_t *bytes, size_t frame_bytes, uint32_t count)
{
    memset(places, 0, count * sizeof *places);
    *radio = (gs_radio_t){.places = places, .bytes = bytes, .frame_bytes = frame_bytes, .count = count};
}

/* The place of the open frame of a source, or NULL: a radio sends one frame after the other. */
static gs_radio_place_t *find(const gs_radio_t *radio, uint16_t source)
{
    for (uint32_t i = 0; i < radio->count; ++i) {
        if (radio->places[i].fragments && radio->places[i].source == source) {
            return &radio->places[i];
        }
    }
    return NULL;
}

static void drop(gs_radio_t *radio, gs_radio_place_t *place)
{
    place->fragments = 0;
    ++radio->dropped;
}

/* A free place, or the oldest. */
static gs_radio_place_t *claim(gs_radio_t *radio)
{
    gs_radio_place_t *oldest = &radio->places[0];
    for (uint32_t i = 0; i < radio->count; ++i) {
        gs_radio_place_t *place = &radio->places[i];
        if (!place->fragments) {
            return place;
        }
        if (place->age < oldest->age) {
            oldest = place;
        }
    }
    drop(radio, oldest);
    return oldest;
}

const uint8_t *gs_radio_take(gs_radio_t *radio, const uint8_t *message, size_t len, size_t *frame_len)
{
    if (!gs_radio_is_fragment(message, len)) {
        ++radio->dropped;
        return NULL;
    }
    const uint8_t at = message[1];
    const uint8_t fragments = message[2];
    const uint16_t source = gs_load_u16(message + 4);
    const uint16_t number = gs_load_u16(message + 6);
    const size_t count = len - GS_RADIO_HEADER_BYTES;
    const bool is_last = at + 1u == fragments;
    gs_radio_place_t *place = find(radio, source);
    if (place && place->number == number && at < place->next) {
        return NULL; /* it came twice */
    }
    const bool fits = (is_last || count == GS_RADIO_ROOM) && (size_t)at * GS_RADIO_ROOM + count <= radio->frame_bytes;
    const bool is_next = place && place->number == number && place->next == at && place->fragments == fragments;
    if (place && !(is_next && fits)) {
        drop(radio, place);
        place = NULL;
        if (at > 0) {
            return NULL;
        }
    }
    if (!fits || (!place && at > 0)) {
        ++radio->dropped;
        return NULL;
    }
    if (!place) {
        place = claim(radio);
        *place = (gs_radio_place_t){.age = ++radio->age, .source = source, .number = number, .fragments = fragments};
    }
    uint8_t *bytes = radio->bytes + (size_t)(place - radio->places) * radio->frame_bytes;
    memcpy(bytes + place->len, message + GS_RADIO_HEADER_BYTES, count);
    place->len += (uint32_t)count;
    ++place->next;
    if (!is_last) {
        return NULL;
    }
    place->fragments = 0;
    *frame_len = place->len;
    return bytes;
}
