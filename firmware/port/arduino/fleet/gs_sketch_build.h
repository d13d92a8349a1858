/* The first include of every source in a fleet's Arduino library. It replaces the compiler's flags and Kconfig, because a
   library can set neither. A source that defines GS_FOR_SPEED first is optimized for speed, and the others for size. */
#ifndef GS_SKETCH_BUILD_H
#define GS_SKETCH_BUILD_H

#include "gs_sketch_version.h"
#include "sdkconfig.h"

#if defined(CONFIG_IDF_TARGET_ESP32S3) && defined(__XTENSA__)
#define GS_ON_ESP32S3 1
#define GS_WIDE_LOADS
#else
#define GS_ON_ESP32S3 0
#endif

#if defined(__GNUC__) && !defined(__clang__) && !defined(__ASSEMBLER__) && defined(__OPTIMIZE__)
#ifdef GS_FOR_SPEED
#pragma GCC optimize("O2", "ira-region=mixed")
#endif
/* Fused products would change the results. Without the last option, GCC for Xtensa can crash on a choice between floats. */
#pragma GCC optimize("fp-contract=off", "no-math-errno", "no-trapping-math", "no-if-conversion")
#endif

#define GS_IN_SKETCH
#define GS_HAS_PSA
#define CONFIG_GOSSAMER_RADIO 1
#define CONFIG_GOSSAMER_RADIO_FRAMES 4
#define CONFIG_GOSSAMER_INBOX 12
#define CONFIG_GOSSAMER_STACK_BYTES 10240 /* Arduino's stack protector and Serial need more than ESP-IDF's log. */

#include "gs_sketch_parts.h"

#endif
