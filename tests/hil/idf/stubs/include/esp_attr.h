/* What test builds use of this header, beyond the names that applications have on the PC. */
#pragma once
#include "../../../../../firmware/port/pc/include/esp_attr.h"

/* The stand-in core of tests/arduino keeps this section through a deep sleep. */
#undef RTC_DATA_ATTR
#define RTC_DATA_ATTR __attribute__((section("rtc_data")))

#define RTC_NOINIT_ATTR /* panic.c keeps that memory in a file. */
