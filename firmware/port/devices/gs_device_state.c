/* The device's setup and state, and its notes to the twin. */
#include "../pc/gs_line.h"
#include "gs_models.h"

#define NOTES_KEPT 12u
#define NOTE_TEXT_BYTES 160u
#define STALL_POLL_US 10000u

gs_device_setup_t gs_device;
gs_device_state_t gs_device_state;

void gs_devices_set_state(bool is_unplugged, bool is_stalled)
{
    gs_device_state = (gs_device_state_t){is_unplugged, is_stalled, gs_device_state.is_reset && !is_unplugged};
}

bool gs_await_device(uint64_t deadline_us)
{
    while (gs_device_state.is_stalled && gs_port_now_us() < deadline_us) {
        const uint64_t next_us = gs_port_now_us() + STALL_POLL_US;
        gs_port_sleep_until_us(next_us < deadline_us ? next_us : deadline_us);
    }
    return !gs_device_state.is_stalled;
}

void gs_devices_note_source(void)
{
    static bool is_told;
    if (!is_told) {
        is_told = true;
        gs_line_tell(GS_LINE_SOURCE, "", 0);
    }
}

/* A trouble is sent at most once a second, and a setting when it changes. */
static void send_note(char kind, const char *text, int32_t first, int32_t second)
{
    static struct note {
        const char *text;
        int32_t first;
        int32_t second;
        uint64_t again_us;
    } notes[NOTES_KEPT];
    static uint8_t message[2 * sizeof first + NOTE_TEXT_BYTES];
    struct note *note = notes;
    while (note < notes + NOTES_KEPT && note->text != text) {
        ++note;
    }
    if (note == notes + NOTES_KEPT) { /* A new note replaces the oldest. */
        note = notes;
        for (struct note *other = notes; other < notes + NOTES_KEPT; ++other) {
            note = other->again_us < note->again_us ? other : note;
        }
    }
    const bool is_news =
        kind == GS_LINE_SETTING ? note->first != first || note->second != second : gs_port_now_us() >= note->again_us;
    if (gs_device.kind == GS_DEVICE_NONE || (note->text == text && !is_news)) {
        return;
    }
    *note = (struct note){text, first, second, gs_port_now_us() + GS_SECOND_US};
    const size_t len = strlen(text) < NOTE_TEXT_BYTES ? strlen(text) : NOTE_TEXT_BYTES;
    gs_store_u32(message, (uint32_t)first);
    gs_store_u32(message + sizeof first, (uint32_t)second);
    memcpy(message + 2 * sizeof first, text, len);
    gs_line_tell(kind, message, 2 * sizeof first + len);
}

void gs_note_trouble(const char *text, int32_t first, int32_t second)
{
    send_note(GS_LINE_DEVICE_TROUBLE, text, first, second);
}

void gs_note_setting(const char *text, int32_t first, int32_t second)
{
    send_note(GS_LINE_SETTING, text, first, second);
}

bool gs_is_as_wired(const char *text, int32_t chosen, int32_t wired)
{
    if (chosen != wired) {
        gs_note_trouble(text, chosen, wired);
    }
    return chosen == wired;
}
