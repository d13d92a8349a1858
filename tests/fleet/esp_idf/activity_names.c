/* The example `activity` logs guesses of classes that a release has added. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"
#include "../../../examples/activity/main/main.c"

static char said[64];

void gs_pc_log(char level, const char *tag, const char *format, ...)
{
    va_list more;
    va_start(more, format);
    (void)vsnprintf(said, sizeof said, format, more);
    va_end(more);
}

static bool says(uint8_t label, const char *expected)
{
    said[0] = 0;
    on_window(NULL, &(gossamer_guess_t){.label = label, .probability = 0.9f});
    return strcmp(said, expected) == 0;
}

int main(void)
{
    return !(says(3, "badminton") && says(4, "class 5") && says(GOSSAMER_UNKNOWN, "") && says(0, "standing"));
}
