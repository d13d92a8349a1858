/* The two lines that lead out of an ESP32-S3: UART0 and USB-Serial-JTAG. They implement gs_board_put and gs_board_get.

   At first both get all output, and the input of each is decoded by itself, as COBS. The first frame that passes
   gs_board_is_from_host chooses its line until the next reset. gs_board_get returns the bytes of that line, from that
   frame on. All other input is discarded, be it noise, a sensor's data on the pin RX, or a modem's probe on USB. */
#ifndef GS_LINES_H
#define GS_LINES_H

#include <stdbool.h>
#include <stdint.h>

/* The processor's interrupt, of level 1, that a packet from USB raises. */
#define GS_INTERRUPT_USB 0u

/* Prepare the decoders, and let USB interrupt when a packet has come. */
void gs_lines_init(void);

/* Take what has come, as far as there is room for it; interrupts must be closed. To be called at every interrupt, and
   once a millisecond at the least: at 115,200 baud 12 of the UART's 128 bytes come in that time. */
void gs_lines_receive(void);

/* If no line is chosen yet, check the frames that have arrived. Not for interrupts, since the check may take long. */
void gs_lines_choose(void);

/* Whether gs_board_get has a byte. */
bool gs_lines_heard(void);

/* Wait until what was said has left the chip; not for long where nobody takes it. */
void gs_lines_drain(void);

#endif
