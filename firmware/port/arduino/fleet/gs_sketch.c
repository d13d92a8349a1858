#include "gs_sketch.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "gs_os.h"
#include "gs_spec.h"

#define PREFIX "Gossamer: "
#define LINE_BYTES 320u
#define FNV_OFFSET 2166136261u
#define FNV_PRIME 16777619u
#define OTHER_NUMBER "on one of them, call Gossamer.setNumber() with another number before begin()"
#define BUILD_AGAIN "write the library again with `gossamer fleet build --package arduino`"

/* The firmware's messages end in a fix. These fixes suit only an ESP-IDF project, so in a sketch, the second text
   replaces the first and all that follows it. */
static const struct {
    const char *in_project;
    const char *in_sketch;
} fixes[] = {
    {"flash a unique identity", OTHER_NUMBER},
    {"give one another number", OTHER_NUMBER},
    {"give each board its own", OTHER_NUMBER},
    {"give all boards the same image, or lower train.lr if weights grow",
     "upload the same library to all boards, or lower train.lr if weights grow"},
    {"run `gossamer fleet flash`", BUILD_AGAIN},
    {"build and flash both from the same `gossamer fleet build`", BUILD_AGAIN},
    {"flash both from one build", "upload to both with the same library"},
    {"or lower its transmit power", "or call Gossamer.setPower(8) before begin()"},
    {"enable it in Mbed TLS", "leave more free heap"},
    {"raise GOSSAMER_INBOX", "if this repeats, choose a smaller model"},
    {"choose a smaller GOSSAMER_INBOX or link.mtu_bytes",
     "call Gossamer.begin() before the sketch takes much of the heap"},
    {"leave it NULL, and call gossamer_feed or gossamer_feed_picture",
     "call Gossamer.begin() without a function, and then Gossamer.feed()"},
    {"add no rows in on_round, and let other tasks sleep now and then",
     "let the sketch's tasks call delay() now and then"},
    {"call it from one task, not in on_round, and let other tasks sleep",
     "call it only from setup() or loop(), and let other tasks call delay()"},
    {"keep the Wi-Fi station on and awake, leave the radio some free heap, and check the power supply",
     "remove any esp_now_register_send_cb() from the sketch, as the library needs that callback; otherwise keep the "
     "Wi-Fi station on and awake, leave it some free heap, and check the power supply"},
    {"or use a faster chip", "use a faster chip, or make light sleeps rarer and longer than two seconds"},
    {"resample it", "resample it, or if the sketch pauses or sleeps, call Gossamer.feed(nullptr, 0) after that"},
    {"check the `samples` partition", "see the first message after a restart"},
    {"check the `checkpoints` partition", "see the first message after a restart"},
};

uint16_t gs_sketch_number;

/* The hash is FNV-1a, of the address in lower-case hexadecimal digits. */
uint16_t gs_sketch_number_of(const uint8_t mac[6])
{
    uint32_t hash = FNV_OFFSET;
    for (size_t i = 0; i < 12; ++i) {
        const unsigned digit = i % 2 ? mac[i / 2] & 15u : mac[i / 2] >> 4;
        hash = (hash ^ (uint8_t)"0123456789abcdef"[digit]) * FNV_PRIME;
    }
    return (uint16_t)(hash % GS_SERVER);
}

gossamer_err_t gs_sketch_flush(bool is_fed)
{
    return is_fed ? gs_flush_queue() : gossamer_flush();
}

bool gs_sketch_names_event(uint8_t label)
{
    return gs_names_event(label);
}

void gs_sketch_say(const char *format, ...)
{
    char line[LINE_BYTES] = PREFIX;
    char *const text = line + strlen(PREFIX);
    const char *const end = line + sizeof line - 1; /* The last byte is kept for the line's end. */
    va_list more;
    va_start(more, format);
    (void)vsnprintf(text, (size_t)(end - text), format, more);
    va_end(more);
    for (size_t i = 0; i < sizeof fixes / sizeof *fixes; ++i) {
        char *const fix = strstr(text, fixes[i].in_project);
        if (fix) {
            (void)snprintf(fix, (size_t)(end - fix), "%s", fixes[i].in_sketch);
        }
    }
    const size_t len = strlen(line);
    memcpy(line + len, "\r\n", 2);
    gs_sketch_write(line, len + 2);
}
