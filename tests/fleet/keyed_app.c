/* An application with 17 features. The keys 0 and 1 teach a sample of that class, w a wrong one, and u undoes a lesson.
   The key f forgets board 2, and ? logs the class of the wrong sample. */
#include "driver/usb_serial_jtag.h"
#include "esp_log.h"
#include "gossamer.h"

void app_main(void)
{
    static const gossamer_app_t app = {0};
    usb_serial_jtag_driver_config_t console = USB_SERIAL_JTAG_DRIVER_CONFIG_DEFAULT();
    usb_serial_jtag_driver_install(&console);
    gossamer_start(&app);
    char key;
    for (unsigned count = 0; usb_serial_jtag_read_bytes(&key, 1, portMAX_DELAY) > 0; ++count) {
        uint8_t features[17];
        gossamer_guess_t guess;
        for (unsigned i = 0; i < sizeof features; ++i) {
            features[i] = (uint8_t)((i % 2 == (key == '1') ? 90 : 150) + count * (i + 3) % 19);
        }
        if (key == 'u') {
            (void)gossamer_undo();
        } else if (key == 'f') {
            (void)gossamer_forget(2);
        } else if (key != '?') {
            (void)gossamer_add(features, key != '0');
        } else if (gossamer_predict(features, &guess) == GOSSAMER_OK) {
            ESP_LOGI("app", "class %d", guess.label);
        }
    }
}
