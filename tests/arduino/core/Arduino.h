// What the tests' sketches and the library use of arduino-esp32's header of this name, written anew.
#pragma once

#include <stdint.h>
#include <stdio.h>

#include <string>

extern "C" {
#include "esp_err.h"
#include "esp_sleep.h"
#include "freertos/FreeRTOS.h"
#include "freertos/queue.h"
#include "freertos/task.h"
}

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

// The pins of the chip that a sketch is compiled for, which is an ESP32-S3 by default. Source: the data sheets.
#ifndef CONFIG_IDF_TARGET
#define CONFIG_IDF_TARGET_ESP32S3 1
#endif
#if defined(CONFIG_IDF_TARGET_ESP32)
constexpr uint8_t BOOT_PIN = 0, STUB_ADC1_FIRST = 32, STUB_ADC1_LAST = 39;
#elif defined(CONFIG_IDF_TARGET_ESP32C3)
constexpr uint8_t BOOT_PIN = 9, STUB_ADC1_FIRST = 0, STUB_ADC1_LAST = 4;
#elif defined(CONFIG_IDF_TARGET_ESP32C5)
constexpr uint8_t BOOT_PIN = 28, STUB_ADC1_FIRST = 1, STUB_ADC1_LAST = 6;
#elif defined(CONFIG_IDF_TARGET_ESP32C6)
constexpr uint8_t BOOT_PIN = 9, STUB_ADC1_FIRST = 0, STUB_ADC1_LAST = 6;
#else
constexpr uint8_t BOOT_PIN = 0, STUB_ADC1_FIRST = 1, STUB_ADC1_LAST = 10;
#endif
#define gpioNumberToDigitalPin(gpio) (gpio)

uint16_t stub_analog_level(bool is_adc1);
bool stub_is_boot_pressed();
bool stub_read_signal(float *reading, size_t channels, unsigned rate_hz); // what Board.play was given

static inline uint16_t analogRead(int pin)
{
    return stub_analog_level(pin >= STUB_ADC1_FIRST && pin <= STUB_ADC1_LAST);
}

enum { LOW, HIGH, INPUT_PULLUP };
inline void pinMode(uint8_t, uint8_t)
{
}
static inline int digitalRead(uint8_t pin)
{
    return pin == BOOT_PIN && stub_is_boot_pressed() ? LOW : HIGH;
}

void setup();
void loop();
