/* When a pin interrupts, for the ports that simulate inputs. */
#ifndef GS_TRIGGERS_H
#define GS_TRIGGERS_H

#include "driver/gpio.h"

static inline bool gs_gpio_triggers(gpio_int_type_t trigger, bool was_high, bool is_high)
{
    if (trigger == (is_high ? GPIO_INTR_HIGH_LEVEL : GPIO_INTR_LOW_LEVEL)) {
        return true;
    }
    return was_high != is_high &&
           (trigger == GPIO_INTR_ANYEDGE || trigger == (is_high ? GPIO_INTR_POSEDGE : GPIO_INTR_NEGEDGE));
}

#endif
