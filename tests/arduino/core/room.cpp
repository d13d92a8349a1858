// A board's side of room.py, which lets the boards run in turns. Both sides send messages on stdin and stdout: a line with a
// word, a number and a length, and then so many bytes.
#include <unistd.h>

#include "parts.h"

constexpr unsigned TURN_S = 120; // of real time, after which a sketch counts as stuck

struct Message {
    std::string word;
    int64_t number;
    std::string data;
};

static int64_t horizon_us;

static Message read_message()
{
    char word[16];
    int64_t number;
    size_t len;
    require(scanf("%15s %" SCNd64 " %zu%*c", word, &number, &len) == 3, "the room is gone");
    std::string data(len, 0);
    require(fread(data.data(), 1, len, stdin) == len, "the room is gone");
    return {word, number, data};
}

// The room may want to react, so the turn ends before more time passes.
void chip_report(const char *word, int64_t number, const void *data, uint32_t len)
{
    printf("%s %" PRId64 " %u\n", word, number, len);
    fwrite(data, 1, len, stdout);
    horizon_us = std::min(horizon_us, chip->now_us);
}

bool room::allows(int64_t us)
{
    return us <= horizon_us;
}

void room::end_turn(int64_t due_us)
{
    chip_report("due", due_us, "", 0);
    alarm(0);
    fflush(stdout);
}

int64_t room::await_turn()
{
    return read_message().number;
}

void room::take_news()
{
    for (bool is_cut = false;;) {
        const auto [word, number, data] = read_message();
        if (word == "type") {
            uart::type(data);
        } else if (word == "packet") {
            esp_now::receive(number, data);
        } else if (word == "delivered" || word == "lost") {
            esp_now::confirm(number, word == "delivered");
        } else if (word == "cut") {
            is_cut = true;
        } else if (is_cut) {
            power_down(ESP_RST_POWERON, NEVER);
        } else {
            horizon_us = number;
            alarm(TURN_S);
            return;
        }
    }
}

void room::power_down(esp_reset_reason_t reason, int64_t due_us)
{
    chip->reset_reason = reason;
    chip->channel = chip->power = 0;
    chip_report("down", 0, "", 0);
    end_turn(due_us);
    _exit(EXIT_SUCCESS);
}
