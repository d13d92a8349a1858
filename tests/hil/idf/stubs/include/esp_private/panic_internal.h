/* What the port uses of this header. */
#pragma once
#include <stdbool.h>

typedef struct {
    const char *reason;
    const void *frame;
} panic_info_t;

extern bool g_panic_abort;
