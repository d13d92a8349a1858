/* A Linux program without a C library, for other_processors.py: it reads a model's input, and writes its output. */
#include <string.h>

#include "model.h"

#ifdef __riscv
enum { READ = 63, WRITE = 64, EXIT = 93 };
#define NUMBER "a7"
#define ARGUMENT "a"
#define TRAP "ecall"
#else
enum { READ = 3, WRITE = 4, EXIT = 1 };
#define NUMBER "r7"
#define ARGUMENT "r"
#define TRAP "svc 0"
#endif

static _Alignas(16) uint8_t arena[MODEL_FULL_ARENA_BYTES];

static void call_linux(long function, long file, void *buffer, long bytes)
{
    register long number __asm__(NUMBER) = function;
    register long first __asm__(ARGUMENT "0") = file;
    register void *second __asm__(ARGUMENT "1") = buffer;
    register long third __asm__(ARGUMENT "2") = bytes;
    __asm__ volatile(TRAP : "+r"(first) : "r"(number), "r"(second), "r"(third) : "memory");
}

/* The pointers are volatile so that the compiler does not turn these loops into calls of themselves. */
void *memset(void *to, int value, size_t bytes)
{
    for (size_t i = 0; i < bytes; ++i) {
        ((volatile uint8_t *)to)[i] = (uint8_t)value;
    }
    return to;
}

void *memcpy(void *restrict to, const void *restrict from, size_t bytes)
{
    for (size_t i = 0; i < bytes; ++i) {
        ((volatile uint8_t *)to)[i] = ((const uint8_t *)from)[i];
    }
    return to;
}

void _start(void)
{
    call_linux(READ, 0, model_input(arena), MODEL_IN_COUNT * sizeof *model_input(arena));
    const int status = model_invoke(model_input(arena), model_output(arena), arena);
    call_linux(WRITE, 1, model_output(arena), MODEL_OUT_COUNT * sizeof *model_output(arena));
    call_linux(EXIT, status, NULL, 0);
}
