/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once

void usb_serial_jtag_vfs_use_driver(void);
