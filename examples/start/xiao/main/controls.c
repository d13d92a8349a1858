#include "controls.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver/usb_serial_jtag.h"
#include "driver/usb_serial_jtag_vfs.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer_board.h"

#define POLL_MS 20    /* longer than a button bounces */
#define SERIES_MS 600 /* a pause of this length ends a series of presses */
#define UNDO_MS 2000  /* a press of this length undoes a lesson */
#define FORGET "forget "

static const char *const TAG = "controls";
static bool has_console;
static atomic_bool is_lit;

void controls_open(void)
{
    usb_serial_jtag_driver_config_t console = USB_SERIAL_JTAG_DRIVER_CONFIG_DEFAULT();
    board_open();
    has_console = usb_serial_jtag_driver_install(&console) == ESP_OK;
    if (has_console) {
        usb_serial_jtag_vfs_use_driver();
    }
}

void controls_light(bool is_on)
{
    is_lit = is_on;
}

static void show_light(void)
{
    static gossamer_light_t shown;
    gossamer_light_t light = gossamer_light();
    if (light.signal == GOSSAMER_SIGNAL_NONE && is_lit) {
        light.red = UINT8_MAX;
        light.green = UINT8_MAX;
        light.blue = UINT8_MAX;
    }
    if (light.red != shown.red || light.green != shown.green || light.blue != shown.blue) {
        board_light(light.red, light.green, light.blue);
        shown = light;
    }
}

void controls_pause(uint32_t ms)
{
    for (uint32_t passed_ms = 0; passed_ms < ms; passed_ms += POLL_MS) {
        show_light();
        vTaskDelay(pdMS_TO_TICKS(POLL_MS));
    }
}

void controls_report(gossamer_err_t err)
{
    if (err == GOSSAMER_OK) {
        ESP_LOGI(TAG, "done");
        return;
    }
    ESP_LOGW(TAG, "%s",
             err == GOSSAMER_BAD_LABEL   ? "the fleet file has no class with this number"
             : err == GOSSAMER_NO_SAMPLE ? "the sensor gave nothing to learn from; check it and try again"
             : err == GOSSAMER_BUSY      ? "the board is busy or has not started; try again"
             : err == GOSSAMER_REFUSED   ? "the lesson was not stored; try again"
                                         : "this fleet cannot do that");
}

/* Return the number that is all of a text, or -1 if it is none from 0 to `most`. */
static long number_of(const char *text, long most)
{
    char *end;
    const long number = strtol(text, &end, 10);
    return end > text && *end == '\0' && number >= 0 && number <= most ? number : -1;
}

/* Carry out a line; return the number that it names, or 0. */
static uint8_t take_line(const char *line)
{
    const uint8_t label = gossamer_class(line);
    const long number = label == GOSSAMER_UNKNOWN ? number_of(line, UINT8_MAX) : label + 1;
    const long board = strncmp(line, FORGET, strlen(FORGET)) == 0 ? number_of(line + strlen(FORGET), UINT16_MAX) : -1;
    if (number > 0) {
        return (uint8_t)number;
    }
    if (board >= 0) {
        controls_report(gossamer_forget((uint16_t)board));
    } else if (strcmp(line, "undo") == 0) {
        controls_report(gossamer_undo());
    } else {
        ESP_LOGW(TAG, "type a class's name or number from 1 to teach, \"undo\" to withdraw the last lesson, or "
                      "\"forget N\" to withdraw what board N was taught");
    }
    return 0;
}

static uint8_t poll_console(void)
{
    static char line[128];
    static size_t len;
    char key;
    bool has_echo = false;
    while (has_console && usb_serial_jtag_read_bytes(&key, 1, 0) == 1) {
        if (key == '\r' || key == '\n') {
            if (len > 0) {
                line[len] = '\0';
                len = 0;
                putchar('\n');
                return take_line(line);
            }
        } else if (key == '\b' || key == '\x7f') {
            fputs(len > 0 ? "\b \b" : "", stdout);
            len -= len > 0;
        } else if (len < sizeof line - 1) {
            line[len++] = key;
            putchar(key); /* the monitor does not show what is typed */
        }
        has_echo = true;
    }
    if (has_echo) {
        fflush(stdout);
    }
    return 0;
}

/* Return false if the learner cannot undo, so that a long press counts like a short one. */
static bool undo_by_button(void)
{
    const gossamer_err_t err = gossamer_undo();
    if (err != GOSSAMER_NO_USE) {
        controls_report(err);
    }
    return err != GOSSAMER_NO_USE;
}

uint8_t controls_wait(void)
{
    uint8_t presses = 0;
    bool was_down = false;
    uint32_t down_ms = UNDO_MS; /* A button that is stuck, or held since the start, undoes nothing. */
    for (uint32_t up_ms = 0; presses == 0 || up_ms < SERIES_MS; controls_pause(POLL_MS)) {
        const bool is_down = board_is_pressed();
        const uint8_t typed = poll_console();
        if (typed) {
            return typed;
        }
        presses = (uint8_t)(presses + (is_down && !was_down && presses < UINT8_MAX));
        up_ms = is_down ? 0 : up_ms + POLL_MS;
        was_down = is_down;
        if (!is_down) {
            down_ms = 0;
        } else if (down_ms < UNDO_MS) {
            down_ms += POLL_MS;
            presses = down_ms >= UNDO_MS && undo_by_button() ? 0 : presses;
        }
    }
    return presses;
}
