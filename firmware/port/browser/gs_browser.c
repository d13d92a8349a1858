#include "gs_browser.h"

#include <string.h>

#include "gs_bytes.h"
#include "gs_cipher.h"

#define WASM_PAGE_BYTES 0x10000u
#define FRAME_TYPE_AT 1u /* SPEC.md 9.1 */
#define FRAME_DST_AT 6u
#define LEDGER_ENTRY 2u                         /* the kind of message that carries a sample (SPEC.md 15.12) */
#define PIECE_HEAD_BYTES (11u + GS_NONCE_BYTES) /* SPEC.md 15.7 */
#define PIECE_IS_FIRST 1u

/* The generated definition replaces this one if the front end has a backbone. */
__attribute__((weak)) const gs_backbone_t gs_backbone = {0};

static const gs_rules_t no_rules;
static gs_fleet_t fleet;
static gs_status_t told;       /* the status that the host knows */
static bool has_sealed_sample; /* in the message whose frames are being sent */

void *gs_browser_allocate(size_t bytes)
{
    const size_t first_page = __builtin_wasm_memory_grow(0, bytes / WASM_PAGE_BYTES + 1);
    return first_page == SIZE_MAX ? NULL : (void *)(first_page * WASM_PAGE_BYTES);
}

/* --- NOR flash in memory, whose first byte `ctx` points to ---------------------------------------------------------- */

static gs_err_t on_read(void *ctx, uint32_t offset, uint8_t *data, size_t len)
{
    memcpy(data, (uint8_t *)ctx + offset, len);
    return GS_OK;
}

static gs_err_t on_erase(void *ctx, uint32_t offset)
{
    memset((uint8_t *)ctx + offset, 0xFF, GS_FLASH_SECTOR_BYTES);
    gs_host_flash_changed();
    return GS_OK;
}

static gs_err_t on_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    uint8_t *cells = (uint8_t *)ctx + offset;
    for (size_t i = 0; i < len; ++i) {
        cells[i] &= data[i];
    }
    gs_host_flash_changed();
    return GS_OK;
}

/* --- the fleet's port ----------------------------------------------------------------------------------------------- */

static uint32_t on_now_ms(void *ctx)
{
    (void)ctx;
    return gs_host_now_ms();
}

static void on_log(void *ctx, const char *text)
{
    (void)ctx;
    gs_host_log(text);
}

static void on_set_pin(void *ctx, const gs_pin_change_t *change)
{
    (void)ctx;
    gs_host_pin(change->pin, change->is_on);
}

/* Only the cipher sees what a frame carries, and the firmware sends a message as soon as it has sealed it. */
static bool on_aead(void *ctx, const gs_aead_t *job)
{
    (void)ctx;
    if (job->opens) {
        return gs_cipher_open(job->key, job->nonce, job->aad, GS_AEAD_AAD_BYTES, job->in, job->len, job->out);
    }
    has_sealed_sample = job->len > 0 && job->in[0] == LEDGER_ENTRY;
    gs_cipher_seal(job->key, job->nonce, job->aad, GS_AEAD_AAD_BYTES, job->in, job->len, job->out);
    return true;
}

/* There is no owner, so frames for the owner alone are dropped. */
static void on_send(void *ctx, const uint8_t *frame, size_t len)
{
    const uint8_t type = frame[FRAME_TYPE_AT];
    const uint16_t to = gs_load_u16(frame + FRAME_DST_AT);
    (void)ctx;
    if (to != GS_COORDINATOR) {
        gs_host_send(to == GS_EVERYBODY ? -1 : to, frame, len, type == GS_MESSAGE_LEDGER && has_sealed_sample);
    } else if (type == GS_MESSAGE_HELLO) {
        gs_host_send(-1, frame, len, false);
    }
}

/* The journal tells of every change to the store. A note SAMPLE begins with u16 place and u8 label. */
static void on_note(void *ctx, const uint8_t *piece, size_t len)
{
    const uint8_t *note = piece + PIECE_HEAD_BYTES;
    (void)ctx;
    (void)len;
    if (piece[1] == GS_NOTE_SAMPLE && piece[2] & PIECE_IS_FIRST) {
        gs_host_sample(gs_load_u16(note), note[2]);
    }
}

/* --- the host's calls ----------------------------------------------------------------------------------------------- */

const char *gs_browser_start(uint16_t id, const uint8_t *key, const uint8_t *nonce, const uint8_t *image,
                             size_t image_len, uint8_t *flash, uint32_t flash_len)
{
    gs_fleet_port_t port = {.now_ms = on_now_ms,
                            .send = on_send,
                            .log = on_log,
                            .note = on_note,
                            .samples = {flash, on_read, on_erase, on_program, flash_len},
                            .rules = &no_rules,
                            .backbone = &gs_backbone,
                            .aead = on_aead,
                            .set_pin = on_set_pin};
    uint32_t bad_word = 0;
    memcpy(port.nonce, nonce, GS_NONCE_BYTES);
    const size_t bytes = gs_fleet_bytes_of(id, image, image_len, &bad_word);
    if (bytes == 0) {
        return gs_err_text(GS_ERR_CONFIG);
    }
    void *memory = gs_browser_allocate(bytes);
    if (!memory) {
        return "there is not enough memory";
    }
    const gs_err_t err = gs_fleet_init(&fleet, id, key, &port, image, image_len, memory, bytes);
    return err ? gs_err_text(err) : NULL;
}

/* The status is read after each piece of work, because the next piece may replace a lesson's outcome. */
void gs_browser_work(void)
{
    (void)gs_fleet_end_pulses(&fleet);
    for (bool has_more = true; has_more; told = fleet.shown) {
        has_more = gs_fleet_work(&fleet);
        const gs_lesson_t *lesson = &fleet.shown.lesson;
        if (lesson->count != told.lesson.count) {
            gs_host_lesson(lesson->outcome, lesson->label, lesson->other);
        }
        if (fleet.shown.trouble != told.trouble) {
            gs_host_troubles(fleet.shown.trouble);
        }
    }
}

void gs_browser_receive(const uint8_t *frame, size_t len)
{
    (void)gs_fleet_on_frame(&fleet, frame, len);
}

void gs_browser_greet(void)
{
    gs_fleet_greet(&fleet);
}

void gs_browser_lose(uint16_t board)
{
    gs_fleet_lose(&fleet, board);
}

static void tell_guess(const gossamer_guess_t *guess)
{
    gs_host_guess(guess->label, guess->probability, guess->distance, guess->likeliest, guess->event);
}

void gs_browser_feed(const int16_t *readings, size_t count)
{
    gossamer_guess_t guess;
    if (!readings) {
        (void)gs_fleet_sense(&fleet, NULL, &guess);
        return;
    }
    while (count > 0) {
        size_t taken = count;
        if (gs_fleet_feed(&fleet, readings, &taken, &guess)) {
            tell_guess(&guess);
        }
        readings += taken * fleet.fleet.channels;
        count -= taken;
    }
}

void gs_browser_feed_picture(const uint8_t *pixels)
{
    gossamer_guess_t guess;
    if (gs_fleet_look(&fleet, pixels, &guess)) {
        tell_guess(&guess);
    }
}

void gs_browser_cue(uint32_t for_ms)
{
    (void)gs_fleet_cue(&fleet, for_ms);
}

gossamer_err_t gs_browser_label(uint8_t label, uint32_t last_ms)
{
    return gs_fleet_label(&fleet, label, last_ms);
}

gossamer_err_t gs_browser_undo(void)
{
    return gs_fleet_undo(&fleet);
}

uint32_t gs_browser_light(void)
{
    const gossamer_light_t light = gs_fleet_light(&fleet);
    return (uint32_t)light.signal << 24 | (uint32_t)light.red << 16 | (uint32_t)light.green << 8 | light.blue;
}

uint32_t gs_browser_samples_per_window(void)
{
    return 1 + fleet.fleet.copies;
}
