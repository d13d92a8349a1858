/* The parts of a board under ESP-IDF that decide what it receives over ESP-NOW, for the timing model of `gossamer fleet try`
   (gossamer/fleet/twin/radio/espnow.py). Fragments, their reassembly, the inbox's size and the journal are the firmware's own code. */
#ifndef GS_RECEIVER_H
#define GS_RECEIVER_H

#include <stdbool.h>
#include <stdint.h>

#include "gs_flash.h"
#include "gs_flash_times.h"

/* The microseconds to erase a sector, and to program a page. */
typedef struct {
    uint32_t erase_us;
    uint32_t page_us;
} gs_flash_times_t;

/* A part of a page takes its share of the page's time. */
static inline uint32_t gs_program_us(uint32_t page_us, uint32_t bytes)
{
    return bytes * page_us / GS_FLASH_PAGE_BYTES;
}

/* cffi: begin */
typedef struct gs_receiver gs_receiver_t;

/* Allocate a receiver that reassembles `open_frames` frames of up to `mtu` bytes at once, and whose flash has
   these times. NULL: out of memory. */
gs_receiver_t *gs_receiver_new(uint32_t mtu, uint32_t open_frames, uint32_t erase_us, uint32_t page_us);
void gs_receiver_free(gs_receiver_t *receiver);

/* The fragments that an inbox of GOSSAMER_INBOX = `frames` holds. */
uint32_t gs_receiver_places(uint32_t frames, uint32_t mtu);

/* The number of fragments of a frame (0: it is too long), and how many of its bytes fragment `at` carries. */
uint32_t gs_receiver_fragments(uint32_t frame_len);
uint32_t gs_receiver_data_bytes(uint32_t frame_len, uint32_t at);

/* Take fragment `at` of a frame; returns whether that completes the frame. */
bool gs_receiver_take(gs_receiver_t *receiver, uint16_t source, uint16_t number, uint32_t frame_len, uint32_t at);

/* Add a note of `len` bytes to the journal, in pieces with heads of `head_len` bytes; returns the flash time in microseconds. */
uint32_t gs_receiver_note(gs_receiver_t *receiver, uint32_t len, uint32_t head_len);
/* cffi: end */

#endif
