/* What test builds use of this header, beyond the names that applications have on the PC. */
#pragma once
#include "../../../../../../firmware/port/pc/include/driver/usb_serial_jtag.h"

int usb_serial_jtag_write_bytes(const void *src, size_t size, TickType_t ticks_to_wait);
