/* The part of gs_os_idf.c that switches the radio. All of it runs in the learning task. */
#ifndef GS_OS_RADIO_H
#define GS_OS_RADIO_H

#include "esp_log.h"
#include "esp_random.h"
#include "gs_espnow.h"
#include "gs_network.h"
#include "gs_options.h"
#include "gs_os.h"
#include "gs_refuse.h"

#ifdef GS_IN_SKETCH
#include "gs_sketch.h"
#endif

#define RADIO_AGAIN_US 10000000u

static bool is_radio_off;

#ifdef CONFIG_GOSSAMER_RADIO

static uint16_t radio_number;
static uint32_t radio_mtu;
static uint64_t espnow_due_us; /* when it is to be started outside a sync; UINT64_MAX: never */

static inline void log_failure(gs_failure_t failure)
{
    ESP_LOGE("gossamer", "%s; %s", failure.what, failure.mend);
}

/* ESP-NOW answers to the task that starts it. */
static inline bool start_espnow(void)
{
    gs_failure_t failure;
    is_radio_off = !gs_espnow_start(radio_number, radio_mtu, &failure);
    if (is_radio_off) {
        log_failure(failure);
    }
    return !is_radio_off;
}

static inline void stop_radio(void)
{
    is_radio_off = true;
#ifndef GS_IN_SKETCH
    gs_network_give_back();
#endif
}

/* A sketch switches Wi-Fi itself. The chip's random numbers are truly random only while the radio is on or the ADC is lent
   (ESP-IDF, "Random Number Generation"). A sketch may be using the ADC, so the nonce is drawn here, before any frame. */
static inline bool start_radio(uint8_t nonce[GS_NONCE_BYTES])
{
#ifndef GS_IN_SKETCH
    gs_failure_t failure;
    if (!gs_network_borrow(CONFIG_GOSSAMER_RADIO_CHANNEL, &failure)) {
        log_failure(failure);
        return false;
    }
#endif
    if (!start_espnow()) {
        stop_radio();
        return false;
    }
    esp_fill_random(nonce, GS_NONCE_BYTES);
    return true;
}

/* Keep ESP-NOW running on a board whose radio stays on; while it cannot start, the board learns alone. Returns whether it has
   started late or again. */
static inline bool tend_radio(void)
{
    if (espnow_due_us == UINT64_MAX) {
        return !is_radio_off && gs_espnow_follow_station();
    }
    if (gs_os_now_us() < espnow_due_us) {
        return false;
    }
    const bool is_late = espnow_due_us > 0;
    espnow_due_us = start_espnow() ? UINT64_MAX : gs_os_now_us() + RADIO_AGAIN_US;
    return is_late && !is_radio_off;
}

#endif

static inline void open_radio(gs_os_board_t *board, uint32_t mtu)
{
    is_radio_off = board->keeps_radio_off;
#ifdef CONFIG_GOSSAMER_RADIO
    radio_number = board->id;
    radio_mtu = mtu;
    espnow_due_us = is_radio_off ? UINT64_MAX : 0;
    board->start_radio = start_radio;
    board->stop_radio = stop_radio;
#ifndef GS_IN_SKETCH
    if (!is_radio_off) {
        gs_network_listen(CONFIG_GOSSAMER_RADIO_CHANNEL);
    }
#endif
#else
    (void)mtu;
    if (is_radio_off) {
        gs_refuse("keeps_radio_off needs ESP-NOW", "flash without --wifi and --broker, or enable GOSSAMER_RADIO");
    }
#endif
}

/* Whether Wi-Fi has yet to take its memory. */
static inline bool awaits_wifi(void)
{
#ifdef GS_IN_SKETCH
    return !gs_sketch_has_wifi();
#else
    return is_radio_off;
#endif
}

#endif
