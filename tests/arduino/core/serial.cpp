// Serial. With a baud rate, typed text arrives as on a UART: at that rate, and without flow control. Bytes are lost if the
// sketch's buffer is full, or if more than the hardware's FIFO holds arrive while the flash stops the tasks.
#include <stdarg.h>

#include "parts.h"

constexpr size_t FIFO_BYTES = 128;
constexpr int64_t BITS_PER_BYTE = 10;

Stream Serial;

static std::string on_wire;
static int64_t wire_us; // when its first byte began
static std::string received;
static size_t buffer_bytes = 256;

void uart::type(const std::string &text)
{
    wire_us = on_wire.empty() ? chip->now_us : wire_us;
    (chip->baud ? on_wire : received) += text;
}

void uart::catch_up(bool was_stalled)
{
    if (on_wire.empty()) {
        return;
    }
    const int64_t byte_us = BITS_PER_BYTE * 1000000 / chip->baud;
    const size_t arrived = std::min<size_t>(on_wire.size(), (chip->now_us - wire_us) / byte_us);
    const size_t kept = std::min(was_stalled ? std::min(arrived, FIFO_BYTES) : arrived, buffer_bytes - received.size());
    received.append(on_wire, 0, kept);
    on_wire.erase(0, arrived);
    wire_us += arrived * byte_us;
    chip->lost_bytes += arrived - kept;
}

void Stream::setRxBufferSize(size_t bytes)
{
    buffer_bytes = bytes;
}

int Stream::available()
{
    uart::catch_up(false);
    return static_cast<int>(received.size());
}

int Stream::read()
{
    if (!available()) {
        return -1;
    }
    const unsigned char next = received.front();
    received.erase(0, 1);
    return next;
}

// Arduino's gives up after a second. This one waits, so that an idle sketch costs the tests nothing.
String Stream::readStringUntil(char end)
{
    for (String line;;) {
        tasks::await(NEVER, [](void *) { return !received.empty() || !on_wire.empty(); });
        const int next = read();
        if (next == end) {
            return line;
        }
        if (next < 0) {
            delay(1);
        } else {
            line += static_cast<char>(next);
        }
    }
}

size_t Stream::write(const uint8_t *bytes, size_t len)
{
    chip_report("print", chip->now_us, bytes, len);
    return len;
}

size_t Stream::printf(const char *format, ...)
{
    char text[1024];
    va_list more;
    va_start(more, format);
    const size_t len = vsnprintf(text, sizeof text, format, more);
    va_end(more);
    return write(reinterpret_cast<const uint8_t *>(text), std::min(len, sizeof text - 1));
}
