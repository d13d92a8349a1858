/* Runs an ELF file on the cycle model (gs_chip.h), and reports on every call of one function, the root.

   usage: cycles ELF [NAME=NUMBER ...]

   The serial line goes to stdout. Each line on stderr is a word, an address and the counts of gs_kind_t:
   "call" for a call that the root made, "pc" for an instruction (with profile=1), and "root" when it returns. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#ifdef _WIN32
#include <fcntl.h>
#include <io.h>
#endif

#include "gs_bytes.h"
#include "gs_chip.h"

#define TAKEN_BRANCH_STALLS 2 /* and one more if the target instruction lies in two words */
#define MEMORY_MOST 0x10000000u

typedef struct {
    uint32_t root;
    uint32_t cold; /* 1: empty the caches whenever the root is called */
    uint32_t profile;
    uint32_t loop_jumps;  /* 1: count the jumps in front of loops, for a board that runs this very code */
    uint32_t invocations; /* end when the root is called once more than this; 0 for no limit */
    uint32_t data_cache, data_line, code_cache; /* bytes */
} options_t;

/* A call under way. */
typedef struct {
    uint32_t address;    /* of the root, or of the instruction that calls */
    uint32_t returns_to; /* 0 while there is none */
    gs_counts_t before;
} call_t;

static gs_chip_t chip;

void gs_chip_fail(const gs_chip_t *c, const char *what, uint32_t value)
{
    (void)fprintf(stderr, "error: %s 0x%" PRIx32 " at 0x%" PRIx32 "\n", what, value, c->pc);
    exit(EXIT_FAILURE);
}

static _Noreturn void refuse(const char *what, const char *which)
{
    (void)fprintf(stderr, "error: %s: %s\n", what, which);
    exit(EXIT_FAILURE);
}

/* --- setting up ------------------------------------------------------------------------------------------------- */

static void read_option(const char *word, options_t *o, gs_memory_t *m)
{
    const struct {
        const char *name;
        uint32_t *value;
    } known[] = {
        {"root=", &o->root},
        {"invocations=", &o->invocations},
        {"loop_jumps=", &o->loop_jumps},
        {"cold=", &o->cold},
        {"profile=", &o->profile},
        {"data_cache=", &o->data_cache},
        {"data_line=", &o->data_line},
        {"code_cache=", &o->code_cache},
        {"flash_begin=", &m->flash_begin},
        {"psram_begin=", &m->psram_begin},
        {"second_core=", &m->second_core},
        {"ignores_preloads=", &m->ignores_preloads},
        {"moved_begin=", &m->moved_begin},
        {"moved_bytes=", &m->moved_bytes},
        {"end=", &m->end},
        {"code_fill=", &m->code.line},
        {"code_word=", &m->code.word},
        {"flash_fill=", &m->flash.line},
        {"flash_word=", &m->flash.word},
        {"psram_fill=", &m->psram.line},
        {"psram_word=", &m->psram.word},
    };
    for (size_t i = 0; i < sizeof known / sizeof *known; ++i) {
        const size_t len = strlen(known[i].name);
        if (strncmp(word, known[i].name, len) == 0) {
            *known[i].value = (uint32_t)strtoul(word + len, NULL, 0);
            return;
        }
    }
    refuse("unknown option", word);
}

static bool read_at(FILE *file, uint32_t offset, uint8_t *to, uint32_t bytes)
{
    return fseek(file, (long)offset, SEEK_SET) == 0 && fread(to, 1, bytes, file) == bytes;
}

/* Copy the segments of a little-endian ELF32 file into memory, and set pc to its entry. */
static bool load_elf(gs_chip_t *c, FILE *file)
{
    enum { HEADER = 52, ENTRY = 24, SEGMENTS = 28, SEGMENT_COUNT = 44 };
    enum { SEGMENT = 32, OFFSET = 4, ADDRESS = 8, FILE_BYTES = 16, LOADABLE = 1 };
    uint8_t header[HEADER], segment[SEGMENT];
    if (!read_at(file, 0, header, HEADER) || memcmp(header, "\177ELF\1\1", 6) != 0) {
        return false;
    }
    c->pc = gs_load_u32(header + ENTRY);
    for (uint32_t i = 0; i < gs_load_u16(header + SEGMENT_COUNT); ++i) {
        if (!read_at(file, gs_load_u32(header + SEGMENTS) + i * SEGMENT, segment, SEGMENT)) {
            return false;
        }
        const uint32_t address = gs_load_u32(segment + ADDRESS), bytes = gs_load_u32(segment + FILE_BYTES);
        if (gs_load_u32(segment) == LOADABLE &&
            ((uint64_t)address + bytes > c->memory.end ||
             !read_at(file, gs_load_u32(segment + OFFSET), c->memory.bytes + address, bytes))) {
            return false;
        }
    }
    return true;
}

/* --- running ---------------------------------------------------------------------------------------------------- */

static uint32_t instruction_bytes(uint32_t word)
{
    return (word & 15) < 8 ? 3 : (word & 15) < 14 ? 2 : 4;
}

/* Debian's assembler needs a jump over the padding in front of a loop. Espressif's does not, so that jump is free. */
static bool is_jump_to_loop(const gs_chip_t *c, uint32_t word, uint32_t next)
{
    return (word & 63) == 6 && c->target - c->pc < 9 && (next & 0x80ff) == 0x8076;
}

/* Carry out the instruction at pc, and return the address of the next one. */
static uint32_t step(gs_chip_t *c, const options_t *o)
{
    const uint32_t word = gs_chip_peek(c, c->pc);
    c->bytes = instruction_bytes(word);
    c->jumps = c->calls = false;
    gs_chip_fetch(c);
    if (!gs_chip_do_core(c, word) && !gs_chip_do_float(c, word) && !gs_chip_do_vector(c)) {
        gs_chip_fail(c, "unknown instruction", word & (0xffffffffu >> (32 - 8 * c->bytes)));
    }
    if (c->jumps) {
        const uint32_t next = gs_chip_peek(c, c->target);
        if (o->loop_jumps || !is_jump_to_loop(c, word, next)) {
            gs_chip_spend(c, GS_INSTRUCTIONS, 1);
            gs_chip_spend(c, GS_BRANCHES, TAKEN_BRANCH_STALLS + (c->target % 4 + instruction_bytes(next) > 4));
        }
        return c->target;
    }
    gs_chip_spend(c, GS_INSTRUCTIONS, 1);
    if (c->pc + c->bytes == c->loop_end && c->loop_count != 0) {
        --c->loop_count;
        return c->loop_begin;
    }
    return c->pc + c->bytes;
}

static void report(const char *word, uint32_t address, const gs_counts_t *counts, const gs_counts_t *before)
{
    (void)fprintf(stderr, "%s %" PRIu32, word, address);
    for (int kind = 0; kind < GS_KINDS; ++kind) {
        (void)fprintf(stderr, " %" PRId64, counts->of[kind] - before->of[kind]);
    }
    (void)fputc('\n', stderr);
}

static void end_call(const gs_chip_t *c, const char *word, call_t *call)
{
    report(word, call->address, &c->counts, &call->before);
    call->returns_to = 0;
}

static void end_profile(gs_chip_t *c)
{
    const gs_counts_t none = {{0}};
    for (uint32_t address = 0; c->profile != NULL && address < c->memory.flash_begin; ++address) {
        if (memcmp(&c->profile[address], &none, sizeof none) != 0) {
            report("pc", address, &c->profile[address], &none);
        }
    }
    free(c->profile);
    c->profile = NULL;
}

/* Runs until the program powers off. */
static _Noreturn void run(gs_chip_t *c, const options_t *o)
{
    call_t root = {0}, inner = {0};
    uint32_t invocations = 0;
    for (;;) {
        if (c->pc == o->root && root.returns_to == 0) {
            if (o->invocations != 0 && invocations++ == o->invocations) {
                exit(EXIT_SUCCESS);
            }
            root = (call_t){c->pc, c->file[c->window + 4 * c->call_step] & 0x3fffffff, c->counts};
            if (o->profile && (c->profile = calloc(c->memory.flash_begin, sizeof *c->profile)) == NULL) {
                refuse("out of memory", "profile");
            }
            if (o->cold) {
                gs_chip_empty_caches(c);
            }
        }
        const uint32_t next = step(c, o);
        if (c->calls && root.returns_to != 0 && inner.returns_to == 0) {
            inner = (call_t){c->pc, c->pc + c->bytes, c->counts};
        }
        c->pc = next;
        if (next == inner.returns_to) {
            end_call(c, "call", &inner);
        }
        if (next == root.returns_to) {
            end_profile(c);
            end_call(c, "root", &root);
        }
    }
}

int main(int argc, char **argv)
{
    static char buffer[1 << 16];
    (void)setvbuf(stderr, buffer, _IOFBF, sizeof buffer);
    if (argc < 2) {
        refuse("usage", "cycles ELF [NAME=NUMBER ...]");
    }
    options_t options = {0};
    gs_memory_t *m = &chip.memory;
    for (int i = 2; i < argc; ++i) {
        read_option(argv[i], &options, m);
    }
    if (m->flash_begin < 16 || m->flash_begin > m->psram_begin || m->psram_begin > m->end || m->end > MEMORY_MOST) {
        refuse("wrong options", "flash_begin, psram_begin and end");
    }
    if (!gs_chip_size_caches(&chip, options.data_cache, options.data_line, options.code_cache)) {
        refuse("wrong options", "data_cache, data_line and code_cache");
    }
#ifdef _WIN32
    _setmode(_fileno(stdout), _O_BINARY);
#endif
    m->bytes = calloc(m->end, 1);
    FILE *file = fopen(argv[1], "rb");
    if (m->bytes == NULL || file == NULL || !load_elf(&chip, file)) {
        refuse("cannot load the program", argv[1]);
    }
    (void)fclose(file);
    run(&chip, &options);
}
