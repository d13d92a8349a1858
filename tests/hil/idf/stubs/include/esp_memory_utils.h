/* What the port uses of this header. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

bool esp_stack_ptr_is_sane(uint32_t sp);
