/* What the stubs need of each other. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

#include "esp_event.h"

/* End the program, which has done what a chip would not survive. */
__attribute__((noreturn)) void stub_fail(const char *what);

/* A variable of the environment that must be there. */
const char *stub_environment(const char *name);

/* Note that the radio makes noise; false: the other source of it is on, which disturbs the radio. */
bool stub_start_radio(void);
void stub_stop_radio(void);
bool stub_has_radio(void);

/* Let time pass. With STUB_OWN_CLOCK, esp_timer counts only this, so the load of this machine does not show. */
void stub_spend_ns(int64_t time_ns);

/* Note that the application uses the ADC from now on. */
void stub_use_converter(void);

/* Take internal RAM for a part of ESP-IDF; false: there is not so much. It need not be in one piece. */
bool stub_take_ram(size_t bytes);

/* Give back all that stub_take_ram has taken. */
void stub_return_ram(void);

/* Call the handlers of an event, as the event loop's task does. */
void stub_post(esp_event_base_t base, int32_t id, void *data);

/* The moment so many ticks from now, of CLOCK_REALTIME. */
struct timespec stub_after(uint32_t ticks);
