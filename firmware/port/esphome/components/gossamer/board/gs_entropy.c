#include "gs_entropy.h"

#ifdef ESP_PLATFORM

#include "bootloader_random.h"
#include "esp_random.h"

bool gs_entropy_draw(uint8_t *bytes, size_t len)
{
    bootloader_random_enable(); /* without this or the radio, the generator is only pseudo-random */
    esp_fill_random(bytes, len);
    bootloader_random_disable();
    return true;
}

#else

#include <sys/random.h>

bool gs_entropy_draw(uint8_t *bytes, size_t len)
{
    return getentropy(bytes, len) == 0;
}

#endif
