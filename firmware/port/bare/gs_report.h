/* The lines in which a bare-metal program reports its measurements: a name, and words in hexadecimal. */
#ifndef GS_REPORT_H
#define GS_REPORT_H

#include "gs_board.h"

static inline void gs_report_text(const char *text)
{
    while (*text != '\0') {
        gs_board_put((uint8_t)*text++);
    }
}

static inline void gs_report_line(const char *text)
{
    gs_report_text(text);
    gs_board_put('\n');
    gs_board_put(0); /* so that USB sends it */
}

static inline void gs_report_words(const char *name, const uint32_t *words, uint32_t count)
{
    gs_report_text(name);
    for (uint32_t i = 0; i < count; ++i) {
        gs_board_put(' ');
        for (int shift = 28; shift >= 0; shift -= 4) {
            gs_board_put((uint8_t)"0123456789abcdef"[words[i] >> shift & 15]);
        }
    }
    gs_report_line("");
}

#endif
