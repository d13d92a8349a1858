/* A board's uptime and delays, and what else begins again when it is switched on. */
#include "esp_random.h"
#include "esp_rom_sys.h"
#include "esp_system.h"
#include "esp_timer.h"
#include "gs_line.h"
#include "gs_rtos.h"

static uint64_t boot_us;
static uint64_t random_state;

void gs_rtos_boot(uint64_t us, uint32_t start_number)
{
    boot_us = us;
    random_state = start_number;
}

IRAM_ATTR uint64_t gs_rtos_uptime_us(uint64_t us)
{
    return us - boot_us;
}

uint64_t gs_rtos_deadline_us(TickType_t ticks)
{
    const uint64_t tick = gs_rtos_uptime_us(gs_turn_now_us()) / GS_TICK_US;
    return ticks == portMAX_DELAY ? GS_NEVER : boot_us + (tick + ticks) * GS_TICK_US;
}

bool gs_rtos_is_in_interrupt(void)
{
    const gs_turn_t *const own = gs_turn_own();
    return own && own->priority == GS_INTERRUPT_PRIORITY;
}

static void require_may_wait(void)
{
    if (gs_rtos_is_in_interrupt()) {
        gs_turn_fail("waits in an interrupt handler, which crashes a board; use a FromISR function to wake a task");
    }
    if (gs_turn_is_held()) {
        gs_turn_fail("waits in a critical section, which crashes a board; use a mutex instead");
    }
}

TickType_t gs_rtos_await(gs_wait_t wait, TickType_t ticks)
{
    static uint64_t tickets;
    if (!gs_turn_own()) {
        return ticks;
    }
    if (wait.is_done(wait.ctx)) {
        return 0;
    }
    if (ticks == 0) {
        gs_turn_poll();
        return 0;
    }
    require_may_wait();
    wait.due_us = gs_rtos_deadline_us(ticks);
    wait.ticket = ++tickets;
    gs_turn_wait(wait);
    return 0;
}

void gs_rtos_preempt(void)
{
    const gs_turn_t *const own = gs_turn_own();
    if (own && !gs_turn_is_held() && gs_turns_is_outranked(own, gs_turn_now_us())) {
        gs_turn_wait((gs_wait_t){.due_us = gs_turn_now_us()});
    }
}

IRAM_ATTR int64_t GS_VIRTUAL(esp_timer_get_time)(void)
{
    gs_turn_poll();
    return (int64_t)gs_rtos_uptime_us(gs_turn_now_us());
}

TickType_t GS_VIRTUAL(xTaskGetTickCount)(void)
{
    return (TickType_t)((uint64_t)GS_VIRTUAL(esp_timer_get_time)() / GS_TICK_US);
}

TickType_t GS_VIRTUAL(xTaskGetTickCountFromISR)(void)
{
    return GS_VIRTUAL(xTaskGetTickCount)();
}

void GS_VIRTUAL(vTaskDelay)(TickType_t ticks)
{
    if (!gs_turn_own()) {
        GS_CHIP_OR(vTaskDelay(ticks), (void)0);
    } else if (ticks > 0 || !gs_turn_is_held()) {
        require_may_wait();
        gs_turn_sleep_until_us(gs_rtos_deadline_us(ticks));
    }
}

void GS_VIRTUAL(vPortYield)(void)
{
    GS_VIRTUAL(vTaskDelay)(0);
}

BaseType_t GS_VIRTUAL(xTaskDelayUntil)(TickType_t *last, TickType_t ticks)
{
    const TickType_t rest = *last + ticks - GS_VIRTUAL(xTaskGetTickCount)();
    const bool waits = rest - 1 < ticks;
    *last += ticks;
    GS_VIRTUAL(vTaskDelay)(waits ? rest : 0);
    return waits;
}

void GS_VIRTUAL(esp_rom_delay_us)(uint32_t us)
{
    if (!gs_turn_own()) {
        GS_CHIP_OR(esp_rom_delay_us(us), (void)0);
    } else if (gs_turn_is_held() || gs_rtos_is_in_interrupt()) {
        gs_turn_spend_us(us);
    } else {
        gs_turn_sleep_until_us(gs_turn_now_us() + us);
    }
}

void GS_VIRTUAL(esp_restart)(void)
{
    gs_line_tell(GS_LINE_RESET, "", 0);
    gs_turns_halt();
    for (;;) {
        gs_turn_delete(xTaskGetCurrentTaskHandle());
    }
}

/* SplitMix64. A run must be repeatable, so these numbers are not secret. */
uint32_t GS_VIRTUAL(esp_random)(void)
{
    random_state += 0x9E3779B97F4A7C15u;
    uint64_t mixed = (random_state ^ random_state >> 30) * 0xBF58476D1CE4E5B9u;
    mixed = (mixed ^ mixed >> 27) * 0x94D049BB133111EBu;
    return (uint32_t)(mixed ^ mixed >> 31);
}

void GS_VIRTUAL(esp_fill_random)(void *bytes, size_t len)
{
    for (size_t i = 0; i < len; ++i) {
        ((uint8_t *)bytes)[i] = (uint8_t)GS_VIRTUAL(esp_random)();
    }
}
