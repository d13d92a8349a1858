/* What applications call of ESP-IDF. The parts in rtos/ are shared with the emulated chip, and those in idf/ replace what
   ESP-IDF itself does there. */
#include <unistd.h>

#include "gs_tasks.h"
#include "gs_trace.h"

#include "idf/gs_kernel.c"
#include "idf/gs_logging.c"
#include "idf/gs_memory.c"
#include "idf/gs_nvs.c"
#include "rtos/gs_alarms.c"
#include "rtos/gs_rtos_esp_timer.c"
#include "rtos/gs_rtos_events.c"
#include "rtos/gs_rtos_gpio.c"
#include "rtos/gs_rtos_queues.c"
#include "rtos/gs_rtos_tasks.c"
#include "rtos/gs_rtos_time.c"
#include "rtos/gs_rtos_timers.c"

#include "parts/gs_console.c"

#ifndef _WIN32
/* ESP-IDF has these two as well. The C library's would wait by the PC's clock, and stop the virtual time. */
__attribute__((weak)) int usleep(useconds_t us)
{
    gs_tasks_sleep_until_us(gs_tasks_now_us() + us);
    return 0;
}

__attribute__((weak)) unsigned sleep(unsigned seconds)
{
    gs_tasks_sleep_until_us(gs_tasks_now_us() + 1000000u * (uint64_t)seconds);
    return 0;
}
#endif

bool gs_input_level(unsigned pin)
{
    return gs_trace_level((uint32_t)(gs_tasks_now_us() / 1000), pin);
}

uint32_t gs_input_next_ms(uint64_t watched, uint32_t last_ms)
{
    return gs_trace_next_change_ms((uint32_t)(gs_tasks_now_us() / 1000), watched, last_ms);
}
