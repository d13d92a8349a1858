/* The board's network: Wi-Fi to an access point, Espressif's QEMU's Ethernet, or Wi-Fi that joins nobody. */
#ifndef GS_NETWORK_H
#define GS_NETWORK_H

#include "gs_failure.h"
#include "gs_settings.h"

/* Join the network and wait for an address; it is joined again whenever it is lost. Refuses what can never be. */
void gs_network_join(const gs_settings_t *settings);

/* Switch the radio on, on this channel, without joining anybody. */
void gs_network_listen(uint8_t channel);

/* Likewise, for a while. If the application's own Wi-Fi runs, it keeps its mode and its channel, and only stops saving power.
   After a failure, all is as it was. */
bool gs_network_borrow(uint8_t channel, gs_failure_t *failure);

/* Leave Wi-Fi as gs_network_borrow has found it. ESP-NOW stays only beside the application's running Wi-Fi. This warns if the
   application has connected a station that gs_network_borrow started. */
void gs_network_give_back(void);

#endif
