// What a chip measures: its pins, a sensor, and the noise that makes its random numbers.
#include <fcntl.h>
#include <unistd.h>

#include <map>

#include "parts.h"

extern "C" {
#include "bootloader_random.h"
#include "esp_random.h"
}

static bool is_noise_source;
static std::map<int, std::string> pin_uses;

static uint8_t draw(int64_t &state)
{
    state = static_cast<int64_t>(state * 6364136223846793005ull + 1442695040888963407ull); // Knuth's MMIX
    return static_cast<uint8_t>(state >> 56);
}

bool adc::makes_noise()
{
    return is_noise_source;
}

void bootloader_random_enable()
{
    require(!wifi::is_on(), "the ADC is made a source of noise while the radio is on");
    is_noise_source = true;
}

void bootloader_random_disable()
{
    is_noise_source = false;
}

// Without noise, every start draws the same numbers.
void esp_fill_random(void *bytes, size_t len)
{
    static int64_t since_start;
    const bool has_noise = wifi::is_on() || is_noise_source;
    chip->noiseless_draws += !has_noise;
    for (size_t i = 0; i < len; ++i) {
        static_cast<uint8_t *>(bytes)[i] = draw(has_noise ? chip->noise : since_start);
    }
}

uint32_t esp_random()
{
    uint32_t number;
    esp_fill_random(&number, sizeof number);
    return number;
}

void stub_use_pin(int pin, const char *use, uint64_t free_pins)
{
    const std::string name = "pin " + std::to_string(pin);
    require(pin >= 0 && pin < 64 && (free_pins >> pin & 1), (name + " is not free to be " + use).c_str());
    const std::string &first = pin_uses.emplace(pin, use).first->second;
    require(first == use, (name + " is used twice: as " + first + ", and as " + use).c_str());
    chip->used_pins |= 1ll << pin;
}

bool stub_is_pressed(int pin, bool is_boot)
{
    require(pin_uses.count(pin), "digitalRead needs pinMode first");
    stub_use_pin(pin, "a button", UINT64_MAX);
    return is_boot && chip->is_pressed;
}

uint16_t stub_analog_level(bool is_adc1)
{
    require(is_adc1, "beside Wi-Fi, only the pins of ADC1 can be measured");
    require(!is_noise_source, "the sketch uses the ADC while it is a source of noise");
    return static_cast<uint16_t>(chip->level + draw(chip->noise) % 8);
}

// The sensor has no FIFO: it gives the row of this moment. The signal in the file STUB_SIGNAL repeats.
bool stub_read_signal(float *reading, size_t channels, unsigned rate_hz)
{
    static const int file = open(stub_environment("STUB_SIGNAL"), O_RDONLY);
    const int64_t row_bytes = channels * sizeof *reading;
    const int64_t bytes = lseek(file, 0, SEEK_END);
    const int64_t row = std::max<int64_t>(chip->now_us - chip->signal_began_us, 0) * rate_hz / 1000000;
    static int64_t given = -1;
    if (chip->gives_rows_once && row == given) {
        return false;
    }
    given = row;
    return bytes > 0 && pread(file, reading, row_bytes, row * row_bytes % bytes) == row_bytes;
}
