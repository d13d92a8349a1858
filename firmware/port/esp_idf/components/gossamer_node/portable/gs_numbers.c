#include "gs_numbers.h"

#include "gs_bytes.h"

#define LEN_BYTES 4u /* ahead of every message that is kept */

static size_t place_bytes(uint32_t mtu)
{
    return LEN_BYTES + (GS_ENVELOPE_BYTES + (size_t)mtu + 3) / 4 * 4;
}

static uint8_t *place_of(const gs_numbers_t *numbers, uint32_t number)
{
    return numbers->kept + number % numbers->places * numbers->message_bytes;
}

size_t gs_numbers_bytes(uint32_t mtu, uint32_t messages)
{
    return messages * place_bytes(mtu);
}

void gs_numbers_init(gs_numbers_t *numbers, uint32_t session, uint8_t *kept, uint32_t mtu, uint32_t messages)
{
    *numbers = (gs_numbers_t){
        .sent = {session, 0},
        .kept = kept,
        .message_bytes = place_bytes(mtu),
        .places = messages,
    };
}

uint8_t *gs_numbers_next(gs_numbers_t *numbers, size_t frame_len, size_t *len)
{
    if (!numbers->heard) {
        numbers->sent = (gs_mark_t){numbers->sent.session + 1, 0};
    }
    const uint32_t number = ++numbers->sent.number;
    uint8_t *place = place_of(numbers, number);
    uint8_t *message = place + LEN_BYTES;
    *len = GS_ENVELOPE_BYTES + frame_len;
    gs_store_u32(place, (uint32_t)*len);
    gs_store_u32(message, numbers->sent.session);
    gs_store_u32(message + 4, number);
    return message;
}

gs_numbers_take_t gs_numbers_take(gs_numbers_t *numbers, const uint8_t *message, size_t len)
{
    if (len <= GS_ENVELOPE_BYTES) {
        return GS_NUMBERS_BAD;
    }
    const gs_mark_t mark = {gs_load_u32(message), gs_load_u32(message + 4)};
    const bool is_known = numbers->heard && mark.session == numbers->got.session;
    if (mark.number == 0) {
        return GS_NUMBERS_BAD;
    }
    if (is_known && mark.number <= numbers->got.number) {
        return GS_NUMBERS_TWICE;
    }
    if (is_known && mark.number > numbers->got.number + 1) {
        const bool first = !numbers->asked;
        numbers->asked = true;
        return first ? GS_NUMBERS_ASK : GS_NUMBERS_EARLY;
    }
    numbers->got = mark;
    numbers->heard = true;
    numbers->asked = false;
    return GS_NUMBERS_FRAME;
}

void gs_numbers_confirm(gs_numbers_t *numbers, gs_mark_t has)
{
    if (numbers->heard && has.session == numbers->sent.session && has.number > numbers->confirmed &&
        has.number <= numbers->sent.number) {
        numbers->confirmed = has.number;
    }
}

bool gs_numbers_is_full(const gs_numbers_t *numbers)
{
    return numbers->heard && numbers->sent.number - numbers->confirmed >= numbers->places;
}

const uint8_t *gs_numbers_kept(const gs_numbers_t *numbers, uint32_t number, size_t *len)
{
    const uint8_t *place = place_of(numbers, number);
    *len = gs_load_u32(place);
    return place + LEN_BYTES;
}
