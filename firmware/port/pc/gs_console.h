/* The USB console of a board on this PC or on the emulated chip, on which a test types. */
#ifndef GS_CONSOLE_H
#define GS_CONSOLE_H

#include <stdint.h>

/* Keep a key for usb_serial_jtag_read_bytes. It is dropped if the buffer is full, as in the real driver. */
void gs_console_type(uint8_t key);

#endif
