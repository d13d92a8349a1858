#include "gs_esphome.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "gs_bytes.h"
#include "gs_psa.h"
#include "gs_region.h"
#include "gs_taught.h"
#include "services/gs_services.h"

#ifdef ESP_PLATFORM
#include "esp_heap_caps.h"
#endif

#define ALIGNMENT 16u
#define NO_RAM "there is not enough free RAM; lower `keep`, or add `psram:`"
#define REFUSAL_BYTES 320u

_Static_assert(sizeof((gs_esphome_config_t *)0)->nonce == GS_NONCE_BYTES, "the nonce of gs_fleet_port_t");

static gs_esphome_config_t given;
static gs_fleet_t fleet;
static gs_log_t journal;
static uint32_t known_trouble;
static uint32_t known_lessons;

static void on_send(void *ctx, const uint8_t *frame, size_t len)
{
    if (frame[1] == GS_MESSAGE_HELLO || frame[1] >= GS_DATA_TYPE_MIN) { /* the others are for an owner at a broker */
        given.send(ctx, frame, len);
    }
}

/* The fleet's texts about troubles and lessons name options of fleet files; it logs them as soon as it shows a change. */
static void on_log(void *ctx, const char *text)
{
    if (fleet.shown.trouble == known_trouble && fleet.shown.lesson.count == known_lessons) {
        given.log(ctx, text);
    }
}

/* A piece that cannot be written is a gap, which `gossamer fleet replay` reports. */
static void on_note(void *ctx, const uint8_t *piece, size_t len)
{
    (void)ctx;
    (void)gs_log_add(&journal, 0, piece, len);
}

static void on_trigger(void *ctx, const gs_status_t *status, uint8_t label)
{
    (void)status;
    given.on_trigger(ctx, label);
}

static bool open_journal(void)
{
    static uint8_t room[GS_PIECE_BYTES];
    const gs_log_owner_t owner = {.room = room, .room_bytes = sizeof room};
    gs_flash_driver_t region;
    return gs_region_open(given.files, GS_REGION_JOURNAL, &region) &&
           gs_log_mount(&journal, &region, &owner, NULL) == GS_OK;
}

/* Return NULL, or why starting would drop examples whose loss the owner has not accepted. */
static const char *check_examples(const gs_flash_driver_t *samples)
{
    uint8_t *room = malloc(GS_FLASH_SECTOR_BYTES);
    if (!room) {
        return NO_RAM;
    }
    const gs_taught_t taught = gs_taught_read(samples, room);
    bool may_start = !taught.has_examples || !taught.has_meaning || taught.meaning == given.meaning;
    for (size_t i = 0; i < given.droppable_count; ++i) {
        may_start |= given.droppable[i] == taught.meaning;
    }
    if (may_start) {
        free(room);
        return NULL;
    }
    char *refusal = (char *)room; /* ESPHome shows it for as long as the board is on. */
    snprintf(
        refusal, REFUSAL_BYTES,
        "the stored examples are for another input, range or backbone; %srestore the earlier `gossamer:` block; to "
        "drop them, write `accept_loss: loss-%08" PRIx32 "`",
        given.keeping_advice, taught.meaning ^ given.meaning);
    return refusal;
}

#ifdef ESP_PLATFORM

#define INTERNAL_RAM (MALLOC_CAP_INTERNAL | MALLOC_CAP_8BIT)

static void *take_internal(size_t bytes)
{
    return heap_caps_aligned_alloc(ALIGNMENT, bytes, INTERNAL_RAM);
}

/* ESPHome starts Wi-Fi after this component. */
static bool allocate_parts(gs_fleet_parts_t *parts)
{
    const gs_parts_heap_t heap = {take_internal, heap_caps_free, heap_caps_get_free_size(INTERNAL_RAM)};
    return gs_parts_allocate(parts, &heap, GS_PARTS_WIFI_BYTES);
}

#else

/* A PC's heap has no regions. */
static bool allocate_parts(gs_fleet_parts_t *parts)
{
    (void)parts;
    return false;
}

#endif

const char *gs_esphome_open(const gs_esphome_config_t *config)
{
    uint32_t bad_word;
    gs_fleet_parts_t parts = {0};
    given = *config;
    gs_fleet_port_t port = {.ctx = given.ctx,
                            .now_ms = given.now_ms,
                            .send = on_send,
                            .log = on_log,
                            .note = given.has_journal ? on_note : NULL,
                            .show_trigger = on_trigger,
                            .backbone = given.backbone,
                            .aead = gs_psa_aead,
                            .parts = &parts};
    memcpy(port.nonce, given.nonce, sizeof port.nonce);
    if (!gs_region_open(given.files, GS_REGION_SAMPLES, &port.samples) || (given.has_journal && !open_journal())) {
        return GS_REGION_MISSING;
    }
    const char *refusal = check_examples(&port.samples);
    if (refusal) {
        return refusal;
    }
    const size_t bytes = gs_fleet_list_parts(GS_COORDINATOR, given.image, given.image_len, &bad_word, &parts);
    if (!bytes) {
        return gs_err_text(GS_ERR_CONFIG);
    }
    uint8_t *memory = given.allocate(given.ctx, bytes + ALIGNMENT - 1);
    if (memory) {
        memory += -(uintptr_t)memory % ALIGNMENT;
    } else if (!allocate_parts(&parts)) {
        return NO_RAM;
    }
    const gs_err_t err = gs_fleet_init(&fleet, given.id, given.key, &port, given.image, given.image_len, memory, bytes);
    return err ? gs_err_text(err) : NULL;
}

void gs_esphome_feed(const int16_t *readings, size_t count)
{
    gossamer_guess_t guess;
    if (!readings) {
        (void)gs_fleet_sense(&fleet, NULL, &guess);
    }
    while (readings && count > 0) {
        size_t taken = count;
        if (gs_fleet_feed(&fleet, readings, &taken, &guess)) {
            given.on_window(given.ctx, &guess);
        }
        readings += taken * fleet.fleet.channels;
        count -= taken;
    }
}

void gs_esphome_pause(void)
{
    gs_esphome_feed(NULL, 0);
    fleet.is_silent = false;
    fleet.signals.trigger_count = 0;
    fleet.show.wake.is_awake = false;
    if (!fleet.show.spot.is_state) {
        fleet.show.spot.phase = GS_SPOT_IDLE;
    }
}

void gs_esphome_look(const uint8_t *pixels)
{
    gossamer_guess_t guess;
    if (gs_fleet_look(&fleet, pixels, &guess)) {
        given.on_window(given.ctx, &guess);
    }
}

gossamer_err_t gs_esphome_label(uint8_t label, uint32_t last_ms)
{
    return gs_fleet_label(&fleet, label, last_ms);
}

gossamer_err_t gs_esphome_cue(uint32_t for_ms)
{
    return gs_fleet_cue(&fleet, for_ms);
}

gossamer_signal_t gs_esphome_signal(void)
{
    return gs_fleet_light(&fleet).signal;
}

gossamer_err_t gs_esphome_undo(void)
{
    return gs_fleet_undo(&fleet);
}

gossamer_err_t gs_esphome_forget(uint16_t board)
{
    return gs_fleet_forget(&fleet, board);
}

void gs_esphome_hear(const uint8_t *packet, size_t len)
{
    if (len < GS_HEADER_BYTES || packet[0] != GS_WIRE_VERSION) {
        return;
    }
    const uint16_t to = gs_load_u16(packet + 6);
    if (to == given.id || to == GS_EVERYBODY || (to == GS_COORDINATOR && packet[1] == GS_MESSAGE_HELLO)) {
        (void)gs_fleet_on_frame(&fleet, packet, len);
    }
}

void gs_esphome_greet(void)
{
    gs_fleet_greet(&fleet);
}

bool gs_esphome_work(void)
{
    const bool is_busy = gs_fleet_work(&fleet);
    known_trouble = fleet.shown.trouble;
    known_lessons = fleet.shown.lesson.count;
    return is_busy;
}

gs_esphome_status_t gs_esphome_status(void)
{
    const gs_lesson_t *lesson = &fleet.shown.lesson;
    gs_esphome_status_t status = {.trouble = fleet.shown.trouble,
                                  .samples = fleet.shown.samples,
                                  .lesson = lesson->outcome,
                                  .taught = lesson->label,
                                  .resembles = lesson->other,
                                  .lessons = lesson->count};
    gs_around_lose_silent(&fleet.around, given.now_ms(given.ctx), GS_GONE_MS);
    status.peers = gs_fleet_count_peers(&fleet);
    return status;
}

gs_esphome_level_t gs_esphome_level(void)
{
    const gs_level_t *level = &fleet.show.level;
    return (gs_esphome_level_t){level->is_known != 0, level->tenths_db, level->band_from_hz, level->band_to_hz};
}
