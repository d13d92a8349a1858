// What the tests' sketches and the library use of arduino-esp32's header of this name, written anew. Serial is stdin and stdout.
#pragma once

#include <stdint.h>
#include <stdio.h>

#include <string>

extern "C" {
#include "esp_err.h"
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
uint16_t analogRead(uint8_t pin);

// Every button is held down.
enum { LOW, INPUT_PULLUP };
inline void pinMode(uint8_t, uint8_t)
{
}
inline int digitalRead(uint8_t)
{
    return LOW;
}

void setup();
void loop();
