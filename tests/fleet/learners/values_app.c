/* An application that carries out the lines of the file VALUES_SCRIPT, and then removes it. A line is a letter and
   numbers: t teaches a row that ends in its target, c teaches it as class 0, p asks about a row, b passes bytes, u undoes,
   and f forgets a board. The log gets each line's result. */
#include <stdio.h>
#include <stdlib.h>

#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

static void follow(const char *line)
{
    static const uint8_t bytes[16];
    float row[16];
    size_t count = 0;
    gossamer_guess_t guess = {0};
    char *end;
    for (const char *at = line + 1; row[count] = strtof(at, &end), end != at; at = end) {
        ++count;
    }
    const gossamer_err_t err = *line == 't'   ? gossamer_add_value(row, count - 1, row[count - 1])
                               : *line == 'c' ? gossamer_add_row(row, count, 0)
                               : *line == 'p' ? gossamer_predict_row(row, count, &guess)
                               : *line == 'b'
                                   ? (gossamer_err_t)(gossamer_add(bytes, 0) + gossamer_predict(bytes, &guess))
                               : *line == 'u' ? gossamer_undo()
                                              : gossamer_forget((uint16_t)row[0]);
    ESP_LOGI("app", "result %d %u %.9g", err, guess.label, (double)guess.value);
}

void app_main(void)
{
    static const gossamer_app_t app = {0};
    char line[256];
    gossamer_start(&app);
    for (;; vTaskDelay(pdMS_TO_TICKS(500))) {
        FILE *script = fopen(getenv("VALUES_SCRIPT"), "r");
        if (script) {
            while (fgets(line, sizeof line, script)) {
                follow(line);
            }
            fclose(script);
            remove(getenv("VALUES_SCRIPT"));
        }
    }
}
