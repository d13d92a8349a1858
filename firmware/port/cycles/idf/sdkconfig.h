/* This folder stands in for the parts of ESP-IDF that generated models use, so that the cycle model runs the same code
   as a board. The board's settings are registers of the model; thus one build serves them all. */
#ifndef GS_SDKCONFIG_H
#define GS_SDKCONFIG_H

#include <stdint.h>

#ifdef GS_ON_CYCLE_MODEL
#define GS_MODEL_SETTING(number) (*(volatile uint32_t *)(0x9D060000u + 4u * (number)))
#define CONFIG_IDF_TARGET_ESP32S3 1
#define CONFIG_ESP32S3_DATA_CACHE_SIZE GS_MODEL_SETTING(0)
#define CONFIG_ESP32S3_DATA_CACHE_LINE_SIZE GS_MODEL_SETTING(1)
#define GS_HAS_SECOND_CORE GS_MODEL_SETTING(2)
#else /* QEMU has no cache to preload */
#define GS_HAS_SECOND_CORE 0
#endif

#endif
