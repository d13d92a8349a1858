/* The emulated board's line to `gossamer fleet try`, and the files in its folder there (gossamer/fleet/hardware/emulated/board.py).

   The line carries the messages of port/pc/gs_line.h over QEMU's semihosting. Unlike a UART, that stops the chip's clock
   while the board waits for the others, so the load of the PC cannot set off a watchdog. */
#ifndef GS_HOST_H
#define GS_HOST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gs_line.h"

#define GS_HOST_MESSAGE_BYTES 32u /* None that comes is longer, because frames arrive in a file. */

/* Wait for a message, and return its kind. Its data are followed by a zero byte. */
char gs_host_get(uint8_t data[GS_HOST_MESSAGE_BYTES]);

/* Open a file for reading. The emulator ends if there is none. */
int gs_host_open(const char *name);
void gs_host_close(int file);

/* Read from an offset; returns false if the file has fewer bytes. */
bool gs_host_read(int file, uint32_t offset, void *into, size_t len);

/* Print the backtraces of all tasks, report a fault of one of them, and stop. */
_Noreturn void gs_host_fail(const char *task, const char *what);

#endif
