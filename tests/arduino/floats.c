/* Convert lines of a time, an acceleration in g and a rate of turn in degrees per second. */
#include <stdarg.h>
#include <stdio.h>

#include "gs_sketch.h"

void gs_sketch_say(const char *format, ...)
{
    va_list more;
    va_start(more, format);
    vfprintf(stderr, format, more);
    va_end(more);
    fputc('\n', stderr);
}

int main(void)
{
    const float factors[] = {4096.0f, 32.0f};
    const gs_sketch_signal_t signal = {
        .channels = 2, .rate_hz = 100, .counts_per_unit = factors, .steady_channels = 1, .steady_magnitude = 1.0f};
    gs_sketch_checks_t checks = {0};
    unsigned ms;
    float reading[2];
    int16_t counts[2];
    while (scanf("%u %f %f", &ms, &reading[0], &reading[1]) == 3) {
        gs_sketch_check_rate(&signal, ms);
        if (gs_sketch_convert(&signal, &checks, reading, ms, counts)) {
            printf("%d %d\n", counts[0], counts[1]);
        } else {
            puts("none");
        }
    }
    return 0;
}
