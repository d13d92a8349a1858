// Serial's input. With STUB_BAUD, stdin arrives as on a UART: at that rate, and without flow control. Bytes are lost if the
// sketch's buffer is full, or if more than the hardware's FIFO holds arrive while flash is erased.
#include <Arduino.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/ioctl.h>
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
static bool is_piece_under_way;

// Wait for the next bytes of stdin, and return their number.
static ssize_t take_piece(char *piece)
{
    pollfd input = {STDIN_FILENO, POLLIN, 0};
    while (poll(&input, 1, -1) < 1) {
    }
    const std::lock_guard<std::mutex> held(lock);
    const ssize_t len = read(STDIN_FILENO, piece, PIECE_BYTES);
    is_piece_under_way = len > 0;
    return len;
}

static void receive(unsigned baud)
{
    char piece[PIECE_BYTES];
    size_t in_fifo = 0;
    for (ssize_t len; (len = take_piece(piece)) > 0;) {
        usleep(baud ? len * 10000000u / baud : 0);
        const std::lock_guard<std::mutex> held(lock);
        is_piece_under_way = false;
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

static bool is_next_byte_late()
{
    const std::lock_guard<std::mutex> held(lock);
    int unread = 0;
    return received.empty() && (is_piece_under_way || (ioctl(STDIN_FILENO, FIONREAD, &unread) == 0 && unread > 0));
}

// A busy PC may hold the receiving thread up. This waits for it, so that the sketch sees no pause that a UART would not have.
static int count_received()
{
    static std::once_flag started;
    std::call_once(started, [] { std::thread(receive, getenv("STUB_BAUD") ? atoi(getenv("STUB_BAUD")) : 0).detach(); });
    while (is_next_byte_late()) {
        usleep(500);
    }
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
