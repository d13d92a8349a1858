/* The start of a Linux program for RISC-V, and the few functions of the C library that the firmware calls. */
#include <string.h>
#include <unistd.h>

enum { READ = 63, WRITE = 64, EXIT = 93 };

int main(void);

static long call_linux(long function, long file, const void *buffer, size_t bytes)
{
    register long number __asm__("a7") = function;
    register long first __asm__("a0") = file;
    register const void *second __asm__("a1") = buffer;
    register size_t third __asm__("a2") = bytes;
    __asm__ volatile("ecall" : "+r"(first) : "r"(number), "r"(second), "r"(third) : "memory");
    return first;
}

void _start(void)
{
    call_linux(EXIT, main(), NULL, 0);
}

ssize_t read(int file, void *buffer, size_t bytes)
{
    return call_linux(READ, file, buffer, bytes);
}

ssize_t write(int file, const void *buffer, size_t bytes)
{
    return call_linux(WRITE, file, buffer, bytes);
}

size_t strlen(const char *text)
{
    size_t len = 0;
    while (text[len]) {
        ++len;
    }
    return len;
}

void *memset(void *to, int value, size_t bytes)
{
    for (size_t i = 0; i < bytes; ++i) {
        ((char *)to)[i] = (char)value;
    }
    return to;
}

void *memmove(void *to, const void *from, size_t bytes)
{
    for (size_t i = 0; i < bytes; ++i) {
        const size_t at = to < from ? i : bytes - 1 - i;
        ((char *)to)[at] = ((const char *)from)[at];
    }
    return to;
}

void *memcpy(void *to, const void *from, size_t bytes) __attribute__((alias("memmove")));

int memcmp(const void *first, const void *second, size_t bytes)
{
    int difference = 0;
    for (size_t i = 0; i < bytes && !difference; ++i) {
        difference = ((const unsigned char *)first)[i] - ((const unsigned char *)second)[i];
    }
    return difference;
}

void *memchr(const void *data, int value, size_t bytes)
{
    for (const char *at = data; bytes > 0; ++at, --bytes) {
        if (*at == (char)value) {
            return (void *)at;
        }
    }
    return NULL;
}
