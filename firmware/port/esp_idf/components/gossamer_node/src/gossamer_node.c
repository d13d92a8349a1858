#include "gossamer_node.h"

#include <stdio.h>
#include <string.h>

#include "bootloader_random.h"
#include "esp_cpu.h"
#include "esp_log.h"
#include "esp_random.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gs_bytes.h"
#include "gs_heap.h"
#include "gs_inbox.h"
#include "gs_link_cipher.h"
#include "gs_node.h"
#include "gs_options.h"
#include "gs_refuse.h"
#include "gs_settings.h"
#include "gs_store.h"
#include "gs_way.h"

#ifdef CONFIG_GOSSAMER_WAY_MQTT
#include "gs_network.h"
#endif
#ifdef CONFIG_GOSSAMER_RADIO
#include "gs_network.h"
#include "gs_node_radio.h"
#include "gs_radio.h"
#endif

/* An author's rules: ESP-IDF's build names them, and in Arduino's library this header says that they are there. */
#if defined(__has_include) && !defined(GS_HAS_RULES)
#if __has_include("gs_has_rules.h")
#define GS_HAS_RULES
#endif
#endif
#ifdef GS_HAS_RULES
#define RULES (&gs_rules)
#else
#define RULES ((const gs_rules_t *)NULL)
#endif

#define HELLO_MS 2000u
#define IDLE_MS 100u
#define PRIORITY 4u /* below the network's tasks */

/* The core keeps a few words for each layer on the stack. */
#define STACK_BYTES_PER_LAYER 32u
#define STACK_BYTES (CONFIG_GOSSAMER_STACK_BYTES + STACK_BYTES_PER_LAYER * (GS_LAYERS_ROOM - GS_LAYERS_MAX))

/* The network has the first processor, where there are two. */
#ifdef CONFIG_FREERTOS_UNICORE
#define GS_NODE_CORE 0
#else
#define GS_NODE_CORE 1
#endif

static gs_node_t node;
static const char *report;

/* --- the node's port -------------------------------------------------------------------------------------------- */

#ifdef CONFIG_GOSSAMER_RADIO
/* Data to another node goes by the radio; what is for coordinator or server goes its own way. */
static bool goes_by_radio(const uint8_t *frame)
{
    return frame[1] >= GS_DATA_TYPE_MIN && gs_load_u16(frame + 6) < GS_SERVER;
}
#endif

static void on_send(void *ctx, const uint8_t *frame, size_t len)
{
    (void)ctx;
#ifdef CONFIG_GOSSAMER_RADIO
    if (goes_by_radio(frame)) {
        gs_node_radio_send(frame, len);
        return;
    }
#endif
    gs_way_send(frame, len);
}

static void on_log(void *ctx, const char *text)
{
    (void)ctx;
    ESP_LOGI("gossamer", "%s", text);
}

static uint32_t on_ticks(void *ctx)
{
    (void)ctx;
    return esp_cpu_get_cycle_count();
}

/* --- starting --------------------------------------------------------------------------------------------------- */

/* Random numbers are made of the radio's noise. Without a radio the converter of analogue signals can be their source,
   which nobody else may use meanwhile: so a node on a line gives it back, and one on QEMU's Ethernet, where nothing is
   connected to it, keeps it for nonces and TLS. */
static void begin_noise(void)
{
#if !defined(CONFIG_GOSSAMER_NETWORK_WIFI) && !defined(CONFIG_GOSSAMER_RADIO)
    bootloader_random_enable();
#endif
}

static void end_noise(void)
{
#if defined(CONFIG_GOSSAMER_WAY_UART) && !defined(CONFIG_GOSSAMER_RADIO)
    bootloader_random_disable();
#endif
}

static _Noreturn void refuse_config(gs_err_t err, uint32_t bad_word)
{
    char what[96];
    if (err == GS_ERR_CONFIG && bad_word == GS_CFG_LAYERS) {
        (void)snprintf(what, sizeof what, "this firmware has room for only %u layers", (unsigned)GS_LAYERS_ROOM);
        gs_refuse(what, "build it with GOSSAMER_LAYERS: docs/hardware/esp-idf.md");
    }
    if (err == GS_ERR_CONFIG) {
        (void)snprintf(what, sizeof what, "experiment: %s (word %u)", gs_err_text(err), (unsigned)bad_word);
    } else {
        (void)snprintf(what, sizeof what, "experiment: %s", gs_err_text(err));
    }
    gs_refuse(what, "write the image that this version built into the partition");
}

static _Noreturn void refuse_rules(const gs_rules_t *rules)
{
    char names[96] = "none";
    char what[192];
    if (rules) {
        gs_rules_names(rules, names, sizeof names);
    }
    (void)snprintf(what, sizeof what, "%s; it has %s", gs_err_text(GS_ERR_RULES), names);
    gs_refuse(what, "build it with the rules.c of this experiment: docs/hardware/esp-idf.md");
}

static void load_experiment(gs_config_t *config, const gs_identity_t *identity, const uint8_t **image)
{
    uint32_t bad_word = 0;
    *image = gs_store_experiment(identity->image_bytes);
    const gs_err_t err =
        *image ? gs_config_load(config, *image, identity->image_bytes, &bad_word) : GS_ERR_IMAGE_LENGTH;
    if (err) {
        refuse_config(err, bad_word);
    }
}

/* Read the node's profile, within the RAM that the build allows. False: neither the image nor the build sets a limit. */
static bool find_profile(const gs_config_t *config, uint16_t id, gs_profile_t *profile)
{
    const size_t allowed_bytes = CONFIG_GOSSAMER_NODE_RAM_BYTES;
    if (gs_heap_profile(config, id, profile)) {
        profile->ram_bytes = allowed_bytes && allowed_bytes < profile->ram_bytes ? allowed_bytes : profile->ram_bytes;
        return true;
    }
    *profile = (gs_profile_t){.ram_bytes = allowed_bytes, .psram_bytes = heap_caps_get_free_size(MALLOC_CAP_SPIRAM)};
    gs_heap_limit(profile);
    return allowed_bytes != 0;
}

/* Place the node's memory as its profile has it, if it has one, and set the port's part of that. */
static gs_placement_t follow_profile(const gs_config_t *config, uint16_t id, gs_port_t *port)
{
    gs_profile_t profile;
    gs_placement_t placement = {.arena_bytes = gs_node_arena_bytes(config, NULL, NULL)};
    if (!find_profile(config, id, &profile)) {
        return placement;
    }
    profile.shard_bytes = gs_store_shard_bytes();
    (void)gs_profile_place(config, &profile, &placement); /* what does not fit cannot be allocated */
    port->fast = gs_heap_take(placement.fast_bytes, false);
    port->fast_bytes = port->fast ? placement.fast_bytes : 0;
    if (placement.shard_bytes) {
        port->shard = gs_store_shard(placement.shard_bytes);
        port->shard_put = gs_store_put_shard;
        if (!port->shard) {
            gs_refuse("the partition shard cannot be mapped", "choose a smaller shard");
        }
    }
    ESP_LOGI("gossamer", "memory: %u bytes in internal RAM, %u in PSRAM, %u in flash",
             (unsigned)(placement.is_external ? port->fast_bytes : placement.arena_bytes),
             (unsigned)(placement.is_external ? placement.arena_bytes : 0), (unsigned)placement.shard_bytes);
    return placement;
}

static void *take_arena(size_t bytes, bool is_external)
{
    void *arena = gs_heap_take_arena(bytes, is_external, GS_HEAP_RESERVE_BYTES, false);
    if (!arena) {
        char what[96];
        (void)snprintf(what, sizeof what, "there is not enough free RAM for %u bytes in one piece", (unsigned)bytes);
        gs_refuse(what,
                  "choose a smaller model, batch, shard or FIFO, or a module with PSRAM: docs/hardware/profiles.md");
    }
    return arena;
}

static void open_ways(const gs_settings_t *settings, const gs_config_t *config, uint32_t id)
{
    size_t place_bytes = gs_way_message_bytes(config->mtu);
#ifdef CONFIG_GOSSAMER_RADIO
    if (config->pace != GS_PACE_FREE) {
        gs_refuse("ESP-NOW bypasses the coordinator, which lockstep rounds need",
                  "set experiment.pace = \"free\", or build without GOSSAMER_RADIO");
    }
    place_bytes = place_bytes < GS_RADIO_MESSAGE_BYTES ? GS_RADIO_MESSAGE_BYTES : place_bytes;
#endif
    if (!gs_inbox_open(CONFIG_GOSSAMER_INBOX, place_bytes)) {
        gs_refuse("there is not enough memory for incoming frames",
                  "choose a smaller GOSSAMER_INBOX or link.mtu_bytes");
    }
#ifdef CONFIG_GOSSAMER_WAY_MQTT
    gs_settings_require_broker(settings);
    gs_network_join(settings);
#elif defined(CONFIG_GOSSAMER_RADIO)
    gs_network_listen(CONFIG_GOSSAMER_RADIO_CHANNEL);
#endif
#ifdef CONFIG_GOSSAMER_RADIO
    gs_node_radio_open((uint16_t)id, config->mtu);
#endif
    gs_way_open(settings, id, config->mtu);
}

static void start(void)
{
    static gs_settings_t settings; /* the MQTT client keeps pointers into it */
    static gs_identity_t identity;
    static gs_config_t config;
    uint8_t nonce[GS_NONCE_BYTES];
    const uint8_t *image;
    gs_settings_load(&settings);
    if (!gs_store_identity(&identity)) {
        gs_refuse("no identity in flash: the node's number and experiment are unknown",
                  "write the partitions: docs/hardware/esp-idf.md");
    }
    load_experiment(&config, &identity, &image);
    gs_config_select(&config, (uint16_t)identity.id);
    gs_port_t port = {.send = on_send, .log = on_log, .ticks = on_ticks, .nonce = nonce, .rules = RULES};
    const gs_placement_t placement = follow_profile(&config, (uint16_t)identity.id, &port);
    const size_t arena_bytes = placement.arena_bytes;
    void *arena = take_arena(arena_bytes, placement.is_external);
    const bool keeps = gs_store_open_checkpoints(gs_node_checkpoint_bytes(&config), arena_bytes);
    if (!keeps) {
        ESP_LOGW("gossamer", "there is no room for checkpoints: this node starts from round 0 after every reset");
    }
    port.kv_put = keeps ? gs_store_keep : NULL;
    port.kv_get = keeps ? gs_store_kept : NULL;
    begin_noise();
    open_ways(&settings, &config, identity.id);
    esp_fill_random(nonce, sizeof nonce);
    const uint8_t *key = settings.has_key ? settings.key : identity.key;
#ifdef GS_HAS_LINK_CIPHER
    gs_link_cipher_start(key);
#endif
    if (report) {
        gs_way_send_log(report);
    }
    end_noise();
    const gs_err_t err =
        gs_node_init(&node, (uint16_t)identity.id, key, &port, image, identity.image_bytes, arena, arena_bytes);
    if (err == GS_ERR_RULES) {
        refuse_rules(RULES);
    }
    if (err) {
        refuse_config(err, 0);
    }
    ESP_LOGI("gossamer", "node %u, experiment %08x, %u bytes of memory", (unsigned)identity.id,
             (unsigned)config.image_crc, (unsigned)arena_bytes);
}

/* --- running ---------------------------------------------------------------------------------------------------- */

static void handle(const gs_item_t *item)
{
    size_t len = 0;
#ifdef CONFIG_GOSSAMER_RADIO
    if (item->kind == GS_ITEM_RADIO) {
        gs_node_radio_take(&node, item);
        gs_inbox_free(item->bytes);
        return;
    }
#endif
    const uint8_t *frame = gs_way_take(item, &len);
    if (frame) {
        (void)gs_node_on_frame(&node, frame, len); /* errors are counted and told already */
    }
    gs_inbox_free(item->bytes);
}

/* Say HELLO until it is heard; afterwards it does nothing. */
static void greet(void)
{
    static TickType_t said;
    const TickType_t now = xTaskGetTickCount();
    if (now - said >= pdMS_TO_TICKS(HELLO_MS)) {
        said = now;
        gs_node_hello(&node);
    }
}

static void run(void *arg)
{
    (void)arg;
#ifdef CONFIG_GOSSAMER_WAY_UART
    gs_copy_refusals_to(gs_way_send_refusal);
#endif
    start();
    while (!gs_node_stopped(&node)) {
        gs_item_t item;
        const bool busy = gs_node_step(&node);
        if (gs_inbox_take(&item, busy ? 0 : IDLE_MS)) {
            handle(&item);
        } else if (!busy) {
            gs_way_idle();
        }
        gs_node_note_garbage(&node, gs_way_garbage());
        gs_inbox_log_losses();
        greet();
    }
    ESP_LOGI("gossamer", "the run is over");
    gs_way_close();
#ifdef CONFIG_GOSSAMER_AGAIN
    gs_restart();
#else
    vTaskDelete(NULL);
#endif
}

void gossamer_node_report(const char *text)
{
    report = text;
}

void gossamer_node_start(void)
{
    if (xTaskCreatePinnedToCore(run, "gossamer", STACK_BYTES, NULL, PRIORITY, NULL, GS_NODE_CORE) != pdPASS) {
        ESP_LOGE("gossamer", "there is not enough memory for the node's stack");
    }
}
