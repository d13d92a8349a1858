#include "gs_watchdogs.h"

#include <stdbool.h>

#include "freertos/FreeRTOS.h"
#include "soc/soc.h"
#include "soc/timer_group_reg.h"

#define TIMER_GROUPS 2
#define UNLOCKING_KEY 0x50D83AA1u
#define UPDATE_BIT (1u << 22) /* The ESP32-C3 calls it TIMG_WDT_CONF_UPDATE_EN. */

void gs_watchdogs_update(void)
{
    static portMUX_TYPE lock = portMUX_INITIALIZER_UNLOCKED;
    static bool is_armed;
    portENTER_CRITICAL(&lock);
    for (int group = 0; group < TIMER_GROUPS; ++group) {
        const uint32_t key = REG_READ(TIMG_WDTWPROTECT_REG(group));
        REG_WRITE(TIMG_WDTWPROTECT_REG(group), UNLOCKING_KEY);
        REG_SET_BIT(TIMG_WDTCONFIG0_REG(group), UPDATE_BIT);
        if (!is_armed) { /* Until now, the model has been running through stages without an action. */
            REG_WRITE(TIMG_WDTFEED_REG(group), 1);
        }
        REG_WRITE(TIMG_WDTWPROTECT_REG(group), key);
    }
    is_armed = true;
    portEXIT_CRITICAL(&lock);
}
