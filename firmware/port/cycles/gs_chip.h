/* A cycle model of one core of the ESP32-S3. It runs a bare-metal program, computes what the program computes, and counts
   what the chip would wait for. It has no interrupts. docs/models/cycles.md lists its untested assumptions.

   Its numbers have these sources:
   - Loads, vector products and sums are ready in stage 2, so an immediate use waits 1 cycle. A sum after a sum does not
     wait. (ESP32-S3 Technical Reference Manual 1.8, table 1.7-2)
   - One instruction runs per cycle, fused loads included. (measured by dj-oyu/cardputer-adv-pocketjs)
   - A taken branch takes 3 cycles, or 4 if its target spans two words, a division 4 to 5, and a turn of a hardware loop
     none. (measured by aliceisjustplaying/esp32sim)
   - A float addition, multiplication or multiply-add has its result after 4 cycles. (the same two)
   - Starting a hardware loop takes 3 cycles, although 5 is published, and a loaded float is used without a wait.
     (fitted on esp-dsp)
   - At 80 MHz, a line from QIO flash takes 266 cycles for 32 bytes and 473 for 64, and one from octal PSRAM 170 for 64.
     (measured by esp32sim)

   Anything that the model does not know (an instruction, a special register, a device) ends the process with an error. */
#ifndef GS_CHIP_H
#define GS_CHIP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What is counted. The first five add up to the cycles. twin_emu/cycles/chip.py has the same order. */
typedef enum {
    GS_INSTRUCTIONS,
    GS_INTERLOCKS,
    GS_BRANCHES,
    GS_DATA_WAITS,
    GS_CODE_WAITS,
    GS_DATA_LINES,
    GS_CODE_LINES,
    GS_KINDS
} gs_kind_t;

typedef struct {
    int64_t of[GS_KINDS];
} gs_counts_t;

/* Cycles that an external memory takes to deliver a cache line, and each word of it. 0: as fast as internal RAM. */
typedef struct {
    uint32_t line;
    uint32_t word;
} gs_speed_t;

typedef struct {
    uint32_t tag; /* address / line bytes; 0 for an empty line */
    bool is_dirty;
    int64_t used;     /* for replacing the least recently used line */
    int64_t complete; /* when its last word arrives */
} gs_cache_line_t;

#define GS_CACHE_WAYS 8u
#define GS_CACHE_LINES_MOST 4096u

typedef struct {
    gs_cache_line_t lines[GS_CACHE_LINES_MOST];
    uint32_t line_bytes;
    uint32_t sets;
    gs_kind_t waits;
    gs_kind_t fills;
} gs_cache_t;

/* Addresses in ascending order: code and internal RAM, constants from `flash_begin`, PSRAM from `psram_begin` to `end`. */
typedef struct {
    uint8_t *bytes;
    uint32_t flash_begin, psram_begin, end;
    gs_speed_t code, flash, psram;
    gs_cache_t data_cache, code_cache;
    int64_t bus_free; /* both caches share one bus */
    int64_t uses;
    uint32_t fetched_word;
    uint32_t preload_address, preload_bytes; /* the registers */
    uint32_t preload_next, preload_end;      /* the preload under way */
    int64_t preload_began;
    uint32_t ignores_preloads;
    uint32_t moved_begin, moved_bytes; /* a part of the RAM that is timed as PSRAM */
    uint32_t second_core;              /* only a setting that the program reads */
} gs_memory_t;

#define GS_REGISTER_FILE 16384u /* the windows of all frames, as if none were ever spilled */

/* A register's `ready` is the first tick at which an instruction can use it in stage 1. */
typedef struct {
    uint32_t pc;
    uint32_t bytes; /* of the instruction at pc */
    bool jumps, calls;
    uint32_t target;

    uint32_t file[GS_REGISTER_FILE];
    int64_t file_ready[GS_REGISTER_FILE];
    uint32_t window, lowest_window, call_step;
    uint32_t sar, loop_begin, loop_end, loop_count;
    uint32_t f[16], booleans;
    int64_t f_ready[16], booleans_ready, q_ready[8], sum_ready[3];

    int64_t tick;   /* cycles of the pipeline; a cache miss stops all stages, */
    int64_t waited; /* so those cycles are kept apart */
    gs_counts_t counts;
    gs_counts_t *profile; /* by address of code, or NULL */
    gs_memory_t memory;
} gs_chip_t;

/* --- main.c ----------------------------------------------------------------------------------------------------- */

/* Print "error: <what> <value> at <pc>" and end the process. */
_Noreturn void gs_chip_fail(const gs_chip_t *c, const char *what, uint32_t value);

/* --- gs_chip_memory.c ------------------------------------------------------------------------------------------- */

/* Returns false for a size that the model has no room for. */
bool gs_chip_size_caches(gs_chip_t *c, uint32_t data_bytes, uint32_t data_line_bytes, uint32_t code_bytes);
void gs_chip_empty_caches(gs_chip_t *c);

/* Check an access to data, and spend the time that it takes. */
void gs_chip_touch(gs_chip_t *c, uint32_t address, uint32_t bytes, bool writes);
uint32_t gs_chip_read(gs_chip_t *c, uint32_t address, uint32_t bytes);
void gs_chip_write(gs_chip_t *c, uint32_t address, uint32_t bytes, uint32_t value);

/* Return the word of code at any address, taking no time. */
uint32_t gs_chip_peek(const gs_chip_t *c, uint32_t address);

/* Spend the time that fetching the instruction at pc takes. */
void gs_chip_fetch(gs_chip_t *c);
uint32_t gs_chip_read_literal(gs_chip_t *c, uint32_t address);

/* --- instructions: each function returns false, having done nothing, for a word that it does not know -------------- */

bool gs_chip_do_core(gs_chip_t *c, uint32_t word);
bool gs_chip_do_float(gs_chip_t *c, uint32_t word);
bool gs_chip_do_vector(gs_chip_t *c);

/* --- the pipeline ----------------------------------------------------------------------------------------------- */

static inline int64_t gs_chip_now(const gs_chip_t *c)
{
    return c->tick + c->waited;
}

static inline void gs_chip_spend(gs_chip_t *c, gs_kind_t kind, int64_t count)
{
    c->counts.of[kind] += count;
    if (c->profile != NULL) {
        c->profile[c->pc].of[kind] += count;
    }
    if (kind <= GS_BRANCHES) {
        c->tick += count;
    } else if (kind <= GS_CODE_WAITS) {
        c->waited += count;
    }
}

/* What is defined in stage d can be used in stage u by an instruction that issues d - u + 1 cycles later. */
static inline void gs_chip_await(gs_chip_t *c, int64_t ready, int stage)
{
    const int64_t early = ready - (stage - 1) - c->tick;
    if (early > 0) {
        gs_chip_spend(c, GS_INTERLOCKS, early);
    }
}

/* Read an address register in stage 1. */
static inline uint32_t gs_chip_use(gs_chip_t *c, uint32_t number)
{
    gs_chip_await(c, c->file_ready[c->window + number], 1);
    return c->file[c->window + number];
}

static inline void gs_chip_define(gs_chip_t *c, uint32_t number, uint32_t value, int stage)
{
    c->file[c->window + number] = value;
    c->file_ready[c->window + number] = c->tick + stage;
}

/* The fields of an instruction, as the Xtensa ISA Reference Manual names them. */
typedef struct {
    uint32_t op0, t, s, r, op1, op2, imm8;
} gs_fields_t;

static inline gs_fields_t gs_chip_fields(uint32_t word)
{
    return (gs_fields_t){word & 15,       word >> 4 & 15,  word >> 8 & 15,  word >> 12 & 15,
                         word >> 16 & 15, word >> 20 & 15, word >> 16 & 255};
}

/* The condition of moveqz, movnez, movltz, movgez, movf and movt (op2 8 to 13), for a register or a boolean. */
static inline bool gs_chip_moves(uint32_t op2, uint32_t value)
{
    const bool is_set = op2 == 10 || op2 == 11 ? (int32_t)value >= 0 : value != 0;
    return is_set == (op2 % 2 == 1);
}

#endif
