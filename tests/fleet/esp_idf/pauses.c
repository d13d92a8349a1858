/* The pauses of gs_os_idf.c where a tick has 10 ms, ESP-IDF's default; the clock moves only when it is told to. */
#include "sdkconfig.h"
#undef CONFIG_FREERTOS_HZ
#define CONFIG_FREERTOS_HZ 100

#include "gs_os_idf.c"
#include "virtual_rtos.h"

static TickType_t slept;

static void on_tick(void)
{
    ++slept;
}

bool gs_inbox_take(gs_item_t *item, uint32_t timeout_ms)
{
    (void)item;
    vTaskDelay(pdMS_TO_TICKS(timeout_ms));
    return false;
}

void gs_inbox_log_losses(void)
{
}

static TickType_t ticks_of_sleep(int64_t us)
{
    slept = 0;
    gs_os_sleep_until_us((uint64_t)(clock_us + us));
    return slept;
}

static TickType_t ticks_of_rest(int64_t worked_us, bool is_busy)
{
    slept = 0;
    clock_us += worked_us;
    gs_os_rest(is_busy);
    return slept;
}

int main(void)
{
    CHECK(ticks_of_rest(800, true) == 1);
    CHECK(ticks_of_rest(25000, true) == 3);
    CHECK(ticks_of_rest(900000, true) == 5);
    CHECK(ticks_of_rest(800, false) == 5);
    CHECK(ticks_of_sleep(-1) == 0);
    CHECK(ticks_of_sleep(1) == 1);
    CHECK(ticks_of_sleep(10000) == 1);
    CHECK(ticks_of_sleep(10001) == 2);
    return 0;
}
