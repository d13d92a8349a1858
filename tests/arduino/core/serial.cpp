// Serial's input. With STUB_BAUD, stdin arrives as on a UART: at that rate, and without flow control. Bytes are lost if the
// sketch's buffer is full, or if more than the hardware's FIFO holds arrive while flash is erased.
#include <Arduino.h>
#include <stdlib.h>
#include <unistd.h>

#include <atomic>
#include <deque>
#include <mutex>
#include <thread>

extern "C" {
#include "esp_partition.h"
}

constexpr size_t FIFO_BYTES = 128;
constexpr unsigned ERASE_US = 70000;
constexpr size_t PIECE_BYTES = 32;

static std::mutex lock;
static std::deque<char> received;
static std::atomic<size_t> buffer_bytes{256};
static std::atomic<bool> is_erasing;

static void receive(unsigned baud)
{
    char piece[PIECE_BYTES];
    size_t in_fifo = 0;
    for (ssize_t len; (len = read(STDIN_FILENO, piece, sizeof piece)) > 0;) {
        usleep(baud ? len * 10000000u / baud : 0);
        const std::lock_guard<std::mutex> held(lock);
        in_fifo = is_erasing ? in_fifo + len : 0;
        if (baud && (in_fifo > FIFO_BYTES || received.size() + len > buffer_bytes)) {
            dprintf(STDERR_FILENO, "stub: lost %zd bytes\n", len);
        } else {
            received.insert(received.end(), piece, piece + len);
        }
    }
}

extern "C" {
__typeof__(esp_partition_erase_range) __real_esp_partition_erase_range;

esp_err_t __wrap_esp_partition_erase_range(const esp_partition_t *partition, size_t offset, size_t size)
{
    if (getenv("STUB_BAUD")) {
        dprintf(STDERR_FILENO, "stub: erasing\n");
        is_erasing = true;
        usleep(ERASE_US);
        is_erasing = false;
    }
    return __real_esp_partition_erase_range(partition, offset, size);
}
}

static int count_received()
{
    static std::once_flag started;
    std::call_once(started, [] { std::thread(receive, getenv("STUB_BAUD") ? atoi(getenv("STUB_BAUD")) : 0).detach(); });
    const std::lock_guard<std::mutex> held(lock);
    return static_cast<int>(received.size());
}

void Stream::setRxBufferSize(size_t bytes)
{
    buffer_bytes = bytes;
}

int Stream::available()
{
    if (!count_received()) {
        usleep(5000); // An idle sketch leaves the processor to the other tests.
    }
    return count_received();
}

int Stream::read()
{
    const std::lock_guard<std::mutex> held(lock);
    if (received.empty()) {
        return -1;
    }
    const unsigned char next = received.front();
    received.pop_front();
    return next;
}

String Stream::readStringUntil(char end)
{
    for (String line;;) {
        if (available()) {
            const char next = static_cast<char>(read());
            if (next == end) {
                return line;
            }
            line += next;
        }
    }
}
