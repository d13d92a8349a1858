// What the tests' sketches and the library use of arduino-esp32's header of this name, written anew.
#pragma once

#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <string>

extern "C" {
#include "esp_err.h"
#include "esp_sleep.h"
#include "freertos/FreeRTOS.h"
#include "freertos/queue.h"
#include "freertos/task.h"
}

// The pins of the chip that a sketch is compiled for, which is an ESP32-S3 by default. Source: the data sheets, and the
// variants esp32, esp32s3, esp32c3 and esp32c6 of arduino-esp32. STUB_FREE_PINS lacks those of the flash, PSRAM and USB.
#ifndef CONFIG_IDF_TARGET
#define CONFIG_IDF_TARGET_ESP32S3 1
#endif
#define STUB_PINS(first, last) ((2ull << (last)) - (1ull << (first)))
#if defined(CONFIG_IDF_TARGET_ESP32)
constexpr uint8_t BOOT_PIN = 0, STUB_ADC1_FIRST = 32, STUB_ADC1_LAST = 39, SDA = 21, SCL = 22, TX = 1, RX = 3;
constexpr uint64_t STUB_FREE_PINS = STUB_PINS(0, 5) | STUB_PINS(12, 15) | STUB_PINS(18, 19) | STUB_PINS(21, 23) |
                                    STUB_PINS(25, 27) | STUB_PINS(32, 36) | STUB_PINS(39, 39);
#elif defined(CONFIG_IDF_TARGET_ESP32C3)
constexpr uint8_t BOOT_PIN = 9, STUB_ADC1_FIRST = 0, STUB_ADC1_LAST = 4, SDA = 8, SCL = 9, TX = 21, RX = 20;
constexpr uint64_t STUB_FREE_PINS = STUB_PINS(0, 10) | STUB_PINS(20, 21);
#elif defined(CONFIG_IDF_TARGET_ESP32C5)
constexpr uint8_t BOOT_PIN = 28, STUB_ADC1_FIRST = 1, STUB_ADC1_LAST = 6, TX = 11, RX = 12;
constexpr uint64_t STUB_FREE_PINS = STUB_PINS(0, 12) | STUB_PINS(23, 28);
#elif defined(CONFIG_IDF_TARGET_ESP32C6)
constexpr uint8_t BOOT_PIN = 9, STUB_ADC1_FIRST = 0, STUB_ADC1_LAST = 6, SDA = 23, SCL = 22, TX = 16, RX = 17;
constexpr uint64_t STUB_FREE_PINS = STUB_PINS(0, 11) | STUB_PINS(15, 23);
#else
constexpr uint8_t BOOT_PIN = 0, STUB_ADC1_FIRST = 1, STUB_ADC1_LAST = 10, SDA = 8, SCL = 9, TX = 43, RX = 44;
constexpr uint64_t STUB_FREE_PINS = STUB_PINS(0, 18) | STUB_PINS(21, 21) | STUB_PINS(38, 48);
#endif
#define gpioNumberToDigitalPin(gpio) (gpio)

// Stop the board if the pin is not among the free ones, or if it has had another use since the start.
void stub_use_pin(int pin, const char *use, uint64_t free_pins = STUB_FREE_PINS);

class String
{
  public:
    String(const char *text = "") : text_(text)
    {
    }
    const char *c_str() const
    {
        return text_.c_str();
    }
    size_t length() const
    {
        return text_.size();
    }
    String substring(size_t from, size_t to) const
    {
        return text_.substr(from, to - from).c_str();
    }
    void replace(const String &old, const String &with)
    {
        for (size_t at = 0; (at = text_.find(old.text_, at)) != std::string::npos; at += with.length()) {
            text_.replace(at, old.length(), with.text_);
        }
    }
    void operator+=(char letter)
    {
        text_ += letter;
    }
    void trim()
    {
        text_.erase(text_.find_last_not_of(" \t\r\n") + 1);
        text_.erase(0, text_.find_first_not_of(" \t\r\n"));
    }

  private:
    std::string text_;
};

class Stream
{
  public:
    void begin(unsigned long)
    {
        stub_use_pin(TX, "Serial's TX");
        stub_use_pin(RX, "Serial's RX");
    }
    void flush()
    {
    }
    void setRxBufferSize(size_t bytes);
    int available();
    int read();
    String readStringUntil(char end);
    size_t write(const uint8_t *bytes, size_t len);
    size_t println(const char *text)
    {
        return printf("%s\r\n", text);
    }
    size_t printf(const char *format, ...) __attribute__((format(printf, 2, 3)));
};

extern Stream Serial;

unsigned long millis();
void delay(uint32_t ms);

uint16_t stub_analog_level(bool is_adc1);
bool stub_is_pressed(int pin, bool is_boot);
bool stub_read_signal(float *reading, size_t channels, unsigned rate_hz); // what Board.play was given

static inline uint16_t analogRead(int pin)
{
    stub_use_pin(pin, "an analog input");
    return stub_analog_level(pin >= STUB_ADC1_FIRST && pin <= STUB_ADC1_LAST);
}

enum { LOW, HIGH, INPUT_PULLUP };
static inline void pinMode(uint8_t pin, uint8_t)
{
    stub_use_pin(pin, "a button");
}
static inline int digitalRead(uint8_t pin)
{
    return stub_is_pressed(pin, pin == BOOT_PIN) ? LOW : HIGH;
}

void setup();
void loop();
