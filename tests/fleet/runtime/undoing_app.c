/* An application that undoes the board's last lesson two seconds after each start. */
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

void app_main(void)
{
    static const gossamer_app_t app = {0};
    gossamer_start(&app);
    vTaskDelay(pdMS_TO_TICKS(2000));
    (void)gossamer_undo();
}
