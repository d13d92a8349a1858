/* The functions of FreeRTOS and ESP-IDF that involve time, waiting or pins, as an application sees them.

   GS_VIRTUAL names a function that the application calls. On the chip, the emulator component's CMakeLists.txt collects
   these names, and renames the application's calls. GS_REAL names the function underneath, which holds the data and does
   not need to wait: ESP-IDF's own on the chip, and that of ../idf on the PC. */
#ifndef GS_RTOS_H
#define GS_RTOS_H

#include "esp_attr.h"
#include "gs_turns.h"

#ifdef ESP_PLATFORM
#define GS_VIRTUAL(name) gs_virtual_##name
#define GS_REAL(name) name
#define GS_CHIP_OR(on_chip, on_pc) (on_chip)
#else
#define GS_VIRTUAL(name) name
#define GS_REAL(name) gs_kernel_##name
#define GS_CHIP_OR(on_chip, on_pc) (on_pc)
#include "../idf/gs_kernel.h"
#endif

/* Note that the board is switched on at the fleet's time `us`. The number of this start seeds esp_random. */
void gs_rtos_boot(uint64_t us, uint32_t start_number);

/* Convert the fleet's time to the time since the board was switched on. */
uint64_t gs_rtos_uptime_us(uint64_t us);

/* Return the fleet's time at which a wait of so many ticks ends. The present tick counts as a whole one. */
uint64_t gs_rtos_deadline_us(TickType_t ticks);

/* Wait for at most `ticks` until the condition of `wait` holds. Returns the ticks that the real function must still
   wait, which are 0 unless the caller takes no turns. */
TickType_t gs_rtos_await(gs_wait_t wait, TickType_t ticks);

/* Let a task run that the caller has made ready, if it outranks the caller. */
void gs_rtos_preempt(void);

/* Start a task that calls app_main, or the application's handlers or callbacks. It does not preempt the caller. */
void gs_rtos_start_service(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg, UBaseType_t priority,
                           BaseType_t core);

bool gs_rtos_is_in_interrupt(void);

/* Stop waiting for event bits on behalf of a task that is being deleted. */
void gs_events_forget(TaskHandle_t task);

/* Note that an action of the fleet file drives a pin. */
void gs_gpio_note_action(unsigned pin, bool is_high);

/* The port provides these two: the level that the trace or the test applies to a pin now, and the next time at which the
   trace may change one of `pins`, which is `last_ms` at the latest. */
bool gs_input_level(unsigned pin);
uint32_t gs_input_next_ms(uint64_t pins, uint32_t last_ms);

#endif
