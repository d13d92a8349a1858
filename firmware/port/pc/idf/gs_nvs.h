/* ESP-IDF's non-volatile storage on the PC. */
#ifndef GS_NVS_H
#define GS_NVS_H

/* Read what the board has stored in nvs.bin of its folder, and save every change there. */
void gs_nvs_attach(const char *folder);

#endif
