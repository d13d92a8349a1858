/* The board's network: Wi-Fi to an access point, Espressif's QEMU's Ethernet, or Wi-Fi that joins nobody. */
#ifndef GS_NETWORK_H
#define GS_NETWORK_H

#include "gs_settings.h"

/* Join the network and wait for an address; it is joined again whenever it is lost. Refuses what can never be. */
void gs_network_join(const gs_settings_t *settings);

/* Switch the radio on, on this channel, without joining anybody. */
void gs_network_listen(uint8_t channel);

/* End ESP-NOW, switch that radio off, and free its memory. gs_network_listen may follow again. */
void gs_network_stop(void);

#endif
