/* An owner at the starters' controls. Each byte of the input is one poll: '#' is the button held, '.' nothing, and any
   other a key. */
#include <stdio.h>
#include <string.h>

#include "controls.h"
#include "driver/usb_serial_jtag.h"
#include "driver/usb_serial_jtag_vfs.h"
#include "freertos/task.h"
#include "gossamer_board.h"

static int doing = '.';

void vTaskDelay(TickType_t ticks)
{
    if ((doing = getchar()) == EOF) {
        exit(0);
    }
}

esp_err_t board_open(void)
{
    return ESP_OK;
}

void board_light(uint8_t red, uint8_t green, uint8_t blue)
{
}

bool board_is_pressed(void)
{
    return doing == '#';
}

int usb_serial_jtag_read_bytes(void *into, uint32_t length, TickType_t ticks)
{
    if (doing == '#' || doing == '.') {
        return 0;
    }
    *(char *)into = (char)doing;
    doing = '.';
    return 1;
}

uint8_t gossamer_class(const char *name)
{
    return strcmp(name, "living room") == 0 ? 0 : strcmp(name, "7") == 0 ? 3 : GOSSAMER_UNKNOWN;
}

gossamer_light_t gossamer_light(void)
{
    return (gossamer_light_t){0};
}

gossamer_err_t gossamer_undo(void)
{
    printf("[undoes]");
    return GOSSAMER_OK;
}

gossamer_err_t gossamer_forget(uint16_t board)
{
    printf("[forgets %d]", board);
    return GOSSAMER_OK;
}

void gs_pc_log(char level, const char *tag, const char *format, ...)
{
    printf("[%c]", level);
}

esp_err_t usb_serial_jtag_driver_install(usb_serial_jtag_driver_config_t *config)
{
    return ESP_OK;
}

void usb_serial_jtag_vfs_use_driver(void)
{
}

int main(void)
{
    for (controls_open();;) {
        printf("[%d]", controls_wait());
    }
}
