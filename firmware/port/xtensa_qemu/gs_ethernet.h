/* The node's line over the Ethernet controller of QEMU's board, which moves a packet in about the time that the UART takes
   for a byte. twin_emu/machines/ethernet.py is the other end, and describes the packets. */
#ifndef GS_ETHERNET_H
#define GS_ETHERNET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct {
    bool (*has_room)(void);
    size_t (*write)(const uint8_t *bytes, size_t len); /* Needs room. Takes at least one byte, and returns how many. */
    bool (*has_byte)(void);
    size_t (*read)(uint8_t *bytes, size_t capacity); /* Returns how many bytes there were. */
    void (*on_interrupt)(void);
} gs_ethernet_t;

/* Start the controller. Returns NULL if the emulator was started with the line on the UART. */
const gs_ethernet_t *gs_ethernet_open(void);

#endif
