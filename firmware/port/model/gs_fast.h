/* Constants marked GS_FAST are copied to internal RAM at start-up, as with ESP-IDF's DRAM_ATTR. Other builds can define
   GS_FAST as their own attribute; a bare-metal program that is loaded into RAM needs none. */
#ifndef GS_FAST
#ifdef ESP_PLATFORM
#define GS_FAST __attribute__((section(".dram1.gossamer")))
#else
#define GS_FAST
#endif
#endif
