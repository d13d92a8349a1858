/* The part of gs_os_idf.c that switches the radio. All of it runs in the learning task. */
#ifndef GS_OS_RADIO_H
#define GS_OS_RADIO_H

#include "esp_random.h"
#include "gs_espnow.h"
#include "gs_network.h"
#include "gs_options.h"
#include "gs_os.h"
#include "gs_refuse.h"

#ifdef GS_IN_SKETCH
#include "gs_sketch.h"
#endif

static bool is_radio_off;

#ifdef CONFIG_GOSSAMER_RADIO

/* A sketch switches Wi-Fi itself. The chip's random numbers are truly random only while the radio is on or the ADC is lent
   (ESP-IDF, "Random Number Generation"). A sketch may be using the ADC, so the nonce is drawn here, before any frame. */
static inline void start_radio(uint8_t nonce[GS_NONCE_BYTES])
{
#ifndef GS_IN_SKETCH
    gs_network_listen(CONFIG_GOSSAMER_RADIO_CHANNEL);
#endif
    esp_fill_random(nonce, GS_NONCE_BYTES);
    gs_espnow_note_station(true);
    is_radio_off = false;
}

static inline void stop_radio(void)
{
    is_radio_off = true;
#ifndef GS_IN_SKETCH
    gs_network_stop();
#endif
}

/* Keep ESP-NOW running while the radio is on. Returns whether it had to be started again. */
static inline bool tend_radio(uint16_t own, uint32_t mtu)
{
    static bool is_open;
    if (!is_open && !is_radio_off) {
        gs_espnow_open(own, mtu); /* it answers to the task that opens it */
        is_open = true;
    }
    return !is_radio_off && gs_espnow_follow_station();
}

#endif

static inline void open_radio(gs_os_board_t *board)
{
    is_radio_off = board->keeps_radio_off;
#ifdef CONFIG_GOSSAMER_RADIO
    board->start_radio = start_radio;
    board->stop_radio = stop_radio;
#ifndef GS_IN_SKETCH
    if (!is_radio_off) {
        gs_network_listen(CONFIG_GOSSAMER_RADIO_CHANNEL);
    }
#endif
#else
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
