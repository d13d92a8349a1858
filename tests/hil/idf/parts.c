/* The parts of the ESP-IDF port that know nothing of ESP-IDF, by cases written by hand. */
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "check.h"
#include "gs_ctl.h"
#include "gs_identity.h"
#include "gs_numbers.h"
#include "gs_radio.h"

static uint32_t state = 1;

static uint32_t draw(void)
{
    state = state * 1664525u + 1013904223u;
    return state >> 8;
}

/* --- numbers ---------------------------------------------------------------------------------------------------- */

#define MTU 64u
#define KEPT 3u

static void envelope(uint8_t message[9], uint8_t session, uint8_t number)
{
    memset(message, 0, 9);
    message[0] = session;
    message[4] = number;
    message[8] = 0xAB;
}

static gs_numbers_take_t take(gs_numbers_t *numbers, uint8_t session, uint8_t number)
{
    uint8_t message[9];
    envelope(message, session, number);
    return gs_numbers_take(numbers, message, sizeof message);
}

static void test_what_comes(void)
{
    static uint32_t kept[256];
    gs_numbers_t numbers;
    CHECK(gs_numbers_bytes(MTU, KEPT) <= sizeof kept);
    gs_numbers_init(&numbers, 7, (uint8_t *)kept, MTU, KEPT);
    CHECK(take(&numbers, 5, 0) == GS_NUMBERS_BAD && !numbers.heard);
    CHECK(gs_numbers_take(&numbers, (const uint8_t *)"12345678", 8) == GS_NUMBERS_BAD);
    CHECK(take(&numbers, 5, 9) == GS_NUMBERS_FRAME); /* whatever its number */
    CHECK(take(&numbers, 5, 9) == GS_NUMBERS_TWICE && take(&numbers, 5, 2) == GS_NUMBERS_TWICE);
    CHECK(take(&numbers, 5, 11) == GS_NUMBERS_ASK && take(&numbers, 5, 12) == GS_NUMBERS_EARLY);
    CHECK(take(&numbers, 5, 10) == GS_NUMBERS_FRAME && take(&numbers, 5, 11) == GS_NUMBERS_FRAME);
    CHECK(take(&numbers, 5, 13) == GS_NUMBERS_ASK); /* asked anew for a new gap */
    CHECK(take(&numbers, 6, 2) == GS_NUMBERS_FRAME && take(&numbers, 6, 4) == GS_NUMBERS_ASK);     /* another session */
    CHECK(take(&numbers, 5, 12) == GS_NUMBERS_FRAME && take(&numbers, 5, 13) == GS_NUMBERS_FRAME); /* and back */
    CHECK(numbers.got.session == 5 && numbers.got.number == 13 && numbers.heard);
}

static void test_what_goes(void)
{
    static uint32_t kept[256];
    gs_numbers_t numbers;
    size_t len;
    gs_numbers_init(&numbers, 7, (uint8_t *)kept, MTU, KEPT);
    for (uint8_t hello = 0; hello < 10; ++hello) { /* nobody hears: each begins anew */
        const uint8_t *message = gs_numbers_next(&numbers, 7, &len);
        CHECK(len == 15 && message[0] == 8 + hello && message[4] == 1);
    }
    CHECK(take(&numbers, 1, 1) == GS_NUMBERS_FRAME);
    for (uint8_t number = 2; number <= 4; ++number) {
        uint8_t *message = gs_numbers_next(&numbers, number, &len);
        memset(message + 8, number, number);
        CHECK(message[0] == 17 && message[4] == number);
    }
    gs_numbers_confirm(&numbers, (gs_mark_t){16, 4}); /* of another session */
    gs_numbers_confirm(&numbers, (gs_mark_t){17, 9}); /* never sent */
    CHECK(numbers.confirmed == 0);
    gs_numbers_confirm(&numbers, (gs_mark_t){17, 1});
    CHECK(numbers.confirmed == 1 && gs_numbers_is_full(&numbers));
    gs_numbers_confirm(&numbers, (gs_mark_t){17, 2});
    gs_numbers_confirm(&numbers, (gs_mark_t){17, 1}); /* late */
    CHECK(numbers.confirmed == 2 && !gs_numbers_is_full(&numbers));
    for (uint32_t number = 2; number <= 4; ++number) {
        const uint8_t *message = gs_numbers_kept(&numbers, number, &len);
        CHECK(len == 8 + number && message[4] == number && message[0] == 17 && message[len - 1] == number);
    }
}

/* --- what ends tell each other ---------------------------------------------------------------------------------- */

static gs_ctl_t read_text(uint32_t node, const char *text)
{
    gs_ctl_t whole, pieces;
    gs_ctl_begin(&whole, node);
    gs_ctl_feed(&whole, text, strlen(text));
    gs_ctl_begin(&pieces, node);
    for (size_t i = 0; text[i]; ++i) {
        gs_ctl_feed(&pieces, text + i, 1);
    }
    CHECK(whole.has_have == pieces.has_have && whole.ask == pieces.ask);
    CHECK(whole.mark.session == pieces.mark.session && whole.mark.number == pieces.mark.number);
    return whole;
}

static void test_ctl(void)
{
    /* As Python's json.dumps writes it. */
    const char *text = "{\"have\": {\"0\": [1, 2], \"3\": [4294967295, 77], \"30\": [5, 6]}, \"ask\": true}";
    gs_ctl_t ctl = read_text(3, text);
    CHECK(ctl.has_have && ctl.ask && ctl.mark.session == 4294967295u && ctl.mark.number == 77);
    ctl = read_text(30, text);
    CHECK(ctl.mark.session == 5 && ctl.mark.number == 6);
    ctl = read_text(2, text);
    CHECK(ctl.has_have && ctl.mark.session == 0 && ctl.mark.number == 0);
    ctl = read_text(3, "{\"lost\": 3, \"why\": \"have [1, 2] {\"}");
    CHECK(!ctl.has_have && !ctl.ask && ctl.mark.number == 0);
    ctl = read_text(3, "{\"have\":{\"3\":[1,2]},\"ask\":false}");
    CHECK(ctl.has_have && !ctl.ask && ctl.mark.session == 1 && ctl.mark.number == 2);
    ctl = read_text(3, "{\"have\": {\"3\": [1, 99999999999]}}"); /* no u32 */
    CHECK(ctl.mark.session == 0 && ctl.mark.number == 0);
    ctl = read_text(3, "{\"have\": {\"x\": {\"3\": [1, 2]}}, \"3\": [3, 4], \"have\": [[5, 6]]}");
    CHECK(ctl.mark.number == 0);
    char out[GS_CTL_BYTES];
    CHECK(gs_ctl_write(out, 65533, (gs_mark_t){4294967295u, 4294967295u}, false) == strlen(out));
    CHECK(strcmp(out, "{\"have\": {\"65533\": [4294967295, 4294967295]}, \"ask\": false, \"encrypts\": true}") == 0);
    gs_ctl_write(out, 3, (gs_mark_t){0}, true);
    CHECK(strcmp(out, "{\"have\": {}, \"ask\": true, \"encrypts\": true}") == 0);
    CHECK(read_text(3, out).encrypts && !read_text(3, text).encrypts);
}

static void test_ctl_of_anything(void)
{
    static const char bytes[] = "{}[]\",:0123456789 have ask true\\\xff";
    for (uint32_t round = 0; round < 20000; ++round) {
        char text[80];
        const size_t len = draw() % sizeof text;
        for (size_t i = 0; i < len; ++i) {
            text[i] = bytes[draw() % (sizeof bytes - 1)];
        }
        gs_ctl_t ctl;
        gs_ctl_begin(&ctl, draw() % 10);
        gs_ctl_feed(&ctl, text, len);
    }
}

/* --- radio ------------------------------------------------------------------------------------------------------ */

#define FRAME 700u
#define PLACES 2u

static uint8_t radio_bytes[PLACES * FRAME];
static gs_radio_place_t radio_places[PLACES];

static void fill(uint8_t *frame, size_t len, uint8_t begin)
{
    for (size_t i = 0; i < len; ++i) {
        frame[i] = (uint8_t)(begin + i);
    }
}

/* Hand one fragment of a made-up frame to the radio; returns whether it completed that frame. */
static bool hand(gs_radio_t *radio, uint16_t source, uint16_t number, size_t len, uint32_t at)
{
    uint8_t frame[FRAME + 1], message[GS_RADIO_MESSAGE_BYTES];
    fill(frame, len, (uint8_t)(source + number));
    const size_t count = gs_radio_cut(message, source, number, frame, len, at);
    CHECK(count <= sizeof message && count > GS_RADIO_HEADER_BYTES);
    uint8_t *own = malloc(count); /* so that reads behind it are seen */
    memcpy(own, message, count);
    size_t got_len = 0;
    const uint8_t *got = gs_radio_take(radio, own, count, &got_len);
    free(own);
    CHECK(got == NULL || (got_len == len && memcmp(got, frame, len) == 0));
    return got != NULL;
}

static void test_radio(void)
{
    gs_radio_t radio;
    gs_radio_init(&radio, radio_places, radio_bytes, FRAME, PLACES);
    CHECK(gs_radio_fragments(0) == 0 && gs_radio_fragments(242) == 1 && gs_radio_fragments(243) == 2);
    CHECK(gs_radio_fragments(61710) == 255 && gs_radio_fragments(61711) == 0);
    CHECK(hand(&radio, 1, 1, 242, 0));
    CHECK(!hand(&radio, 1, 2, 700, 0) && !hand(&radio, 1, 2, 700, 1) && hand(&radio, 1, 2, 700, 2));
    CHECK(radio.dropped == 0);
    /* Sources take turns. */
    CHECK(!hand(&radio, 1, 3, 300, 0) && !hand(&radio, 2, 9, 300, 0) && hand(&radio, 1, 3, 300, 1));
    CHECK(hand(&radio, 2, 9, 300, 1) && radio.dropped == 0);
    /* A fragment comes twice, one is lost, the next frame comes through. */
    CHECK(!hand(&radio, 1, 4, 700, 0) && !hand(&radio, 1, 4, 700, 0) && !hand(&radio, 1, 4, 700, 1));
    CHECK(hand(&radio, 1, 4, 700, 2) && radio.dropped == 0);
    CHECK(!hand(&radio, 1, 5, 700, 0) && !hand(&radio, 1, 5, 700, 2) && radio.dropped == 1);
    CHECK(hand(&radio, 1, 6, 10, 0));
    CHECK(!hand(&radio, 1, 7, 700, 1) && radio.dropped == 2); /* its begin never came */
    /* The third open frame takes the place of the oldest. */
    CHECK(!hand(&radio, 1, 8, 300, 0) && !hand(&radio, 2, 8, 300, 0) && !hand(&radio, 3, 8, 300, 0));
    CHECK(radio.dropped == 3 && !hand(&radio, 1, 8, 300, 1) && hand(&radio, 2, 8, 300, 1) &&
          hand(&radio, 3, 8, 300, 1));
    /* Longer than any frame of this experiment. */
    radio.dropped = 0;
    for (uint32_t at = 0; at < 3; ++at) {
        CHECK(!hand(&radio, 1, 9, FRAME + 1, at));
    }
    CHECK(radio.dropped == 1);
}

static void test_radio_of_anything(void)
{
    gs_radio_t radio;
    gs_radio_init(&radio, radio_places, radio_bytes, FRAME, PLACES);
    for (uint32_t round = 0; round < 200000; ++round) {
        uint8_t message[300];
        const size_t len = draw() % 4 ? 250 : draw() % sizeof message;
        for (size_t i = 0; i < 8; ++i) {
            message[i] = (uint8_t)(draw() % 4);
        }
        message[0] = draw() % 50 ? GS_RADIO_MARK : 0;
        message[3] = 0;
        size_t frame_len = 0;
        if (gs_radio_take(&radio, message, len, &frame_len)) {
            CHECK(frame_len > 0 && frame_len <= FRAME);
        }
    }
}

/* --- identity --------------------------------------------------------------------------------------------------- */

static void test_identity(void)
{
    uint8_t bytes[GS_IDENTITY_BYTES] = "GSID\x03\0\0\0\x10\x27\0\0"; /* node 3, 10,000 bytes */
    gs_identity_t identity;
    fill(bytes + 12, 32, 100);
    CHECK(gs_identity_read(&identity, bytes, sizeof bytes, 10000));
    CHECK(identity.id == 3 && identity.image_bytes == 10000 && identity.key[0] == 100 && identity.key[31] == 131);
    CHECK(!gs_identity_read(&identity, bytes, sizeof bytes, 9999));
    CHECK(!gs_identity_read(&identity, bytes, sizeof bytes - 1, 10000));
    bytes[4] = 0xFE, bytes[5] = 0xFF; /* the server's number */
    CHECK(!gs_identity_read(&identity, bytes, sizeof bytes, 10000));
    memset(bytes, 0xFF, sizeof bytes); /* as erased */
    CHECK(!gs_identity_read(&identity, bytes, sizeof bytes, 10000));
}

int main(void)
{
    test_what_comes();
    test_what_goes();
    test_ctl();
    test_ctl_of_anything();
    test_radio();
    test_radio_of_anything();
    test_identity();
    printf("all\n");
    return 0;
}
