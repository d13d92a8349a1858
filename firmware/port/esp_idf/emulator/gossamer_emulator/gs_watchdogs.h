/* QEMU models the watchdogs of the ESP32-S3 as those of the ESP32-C3, which take up new settings only when a bit is set.
   The S3 has no such bit, so ESP-IDF never sets it, and neither the task watchdog nor the interrupt watchdog would fire. */
#ifndef GS_WATCHDOGS_H
#define GS_WATCHDOGS_H

/* Make the settings that ESP-IDF has written so far take effect. Call it on core 0, whose tick writes them. */
void gs_watchdogs_update(void);

#endif
