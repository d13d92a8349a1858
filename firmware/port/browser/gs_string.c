/* The functions of a C library that the firmware needs and that are not instructions of WebAssembly. */
#include <stdint.h>
#include <string.h>

int memcmp(const void *a, const void *b, size_t count)
{
    const uint8_t *left = a;
    const uint8_t *right = b;
    for (size_t at = 0; at < count; ++at) {
        if (left[at] != right[at]) {
            return left[at] - right[at];
        }
    }
    return 0;
}

void *memchr(const void *bytes, int value, size_t count)
{
    for (const uint8_t *at = bytes; count > 0; --count, ++at) {
        if (*at == (uint8_t)value) {
            return (void *)at;
        }
    }
    return NULL;
}
