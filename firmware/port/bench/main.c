/* The program of `gossamer board bench`: times short sequences of instructions and the layers of a model, and writes
   the numbers as lines of hexadecimal words. It runs on a board, on QEMU and, for the prediction, on the cycle model.

   "job.h" is as for firmware/port/xtensa_infer/main.c. "bench.h" defines BENCH_MARKS, BENCH_PROBES,
   BENCH_MEMORY_BYTES, and BENCH_ON_BOARD as 0 or 1. */
#include "bench.h"
#include "gs_board.h"
#include "gs_crc.h"
#include "gs_registers.h"
#include "gs_report.h"
#include "job.h"

/* The model stores the cycle counter here before each layer and after the last. */
uint32_t gs_bench_marks[BENCH_MARKS];

/* Each returns the cycles that it took; `memory` has BENCH_MEMORY_BYTES and is aligned. */
extern uint32_t (*const gs_bench_probes[BENCH_PROBES])(void *memory);

static _Alignas(16) int8_t in[JOB_IN_BYTES];
static _Alignas(16) int8_t out[JOB_OUT_BYTES];
static _Alignas(16) uint8_t arena[JOB_ARENA_BYTES];

_Noreturn void gs_board_on_fault(const gs_trap_t *trap)
{
    gs_report_words("\nfault", (const uint32_t[]){trap->cause, trap->pc}, 2);
    gs_report_line("bench ends");
    gs_board_stop();
}

static void run_probes(void)
{
    static _Alignas(16) uint8_t memory[BENCH_MEMORY_BYTES];
    uint32_t cycles[BENCH_PROBES];
    const uint32_t before = gs_close_interrupts();
    for (uint32_t i = 0; i < BENCH_PROBES; ++i) {
        cycles[i] = gs_bench_probes[i](memory);
    }
    gs_open_interrupts(before);
    gs_report_words("probes", cycles, BENCH_PROBES);
}

static void run_model(const int8_t *input)
{
    for (uint32_t k = 0; k < JOB_IN_BYTES; ++k) {
        in[k] = input[k];
    }
    const uint32_t before = gs_close_interrupts();
    JOB_INVOKE(in, out, arena);
    gs_open_interrupts(before);
    const uint32_t crc = gs_crc32(0, (const uint8_t *)out, sizeof out);
    gs_report_words("marks", gs_bench_marks, BENCH_MARKS);
    gs_report_words("outputs", &crc, 1);
}

int main(void)
{
    gs_board_init();
#if BENCH_ON_BOARD
    gs_board_wait(); /* at most a second, in which the PC shows which line it listens on */
#endif
    gs_report_line("\nbench begins");
#if BENCH_ON_BOARD
    gs_board_describe(gs_report_line);
#endif
    run_probes();
    for (uint32_t i = 0; i < JOB_COUNT; ++i) {
        run_model(job_inputs[i]);
    }
    gs_report_line("bench ends");
    return 0;
}
