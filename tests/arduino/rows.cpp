// Paste the first argument into the serial monitor in virtual time, and print the rows of two values that are read.
#include <string.h>

#include "GossamerRows.h"
#include "gs_sketch.h"

static const char *input;
static unsigned long now_ms;
Stream Serial;
const gs_sketch_fleet_t gs_sketch_fleet = {};

int Stream::available()
{
    return static_cast<int>(strlen(input));
}

int Stream::read()
{
    return *input++;
}

unsigned long millis()
{
    return now_ms;
}

void delay(uint32_t ms)
{
    now_ms += ms;
}

void vTaskDelay(TickType_t)
{
}

extern "C" size_t heap_caps_get_free_size(uint32_t)
{
    return 100000;
}

void gs_sketch_say(const char *, ...)
{
    puts("warning");
}

int main(int, char **arguments)
{
    for (input = arguments[1]; now_ms < 5000; delay(10)) {
        float row[2];
        String name;
        if (gossamer_rows::take_from_monitor(row, 2, name)) {
            printf("%g|%g|%s\n", row[0], row[1], name.c_str());
        }
    }
}
