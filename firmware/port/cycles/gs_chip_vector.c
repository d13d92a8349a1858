/* The instructions of the vector unit. Their values come from the emulator's stand-in, and their stages from a table. */
#include "gs_chip.h"

static gs_chip_t *running; /* the stand-in keeps the unit's state in globals, so there is only one chip */

#define GS_VECTOR_HOSTED
#define GUEST(address) ((void *)(running->memory.bytes + (address)))

static void write_float(int number, uint32_t word)
{
    running->f[number] = word;
}

static uint32_t read_float(int number)
{
    return running->f[number];
}

#include "gs_vector_unit.c"

#include "gs_chip_stages.h"

static int64_t *ready_of(gs_chip_t *c, operand_stages_t operand, int16_t number)
{
    return (operand.file == 'a' ? c->file_ready + c->window : operand.file == 'q' ? c->q_ready : c->f_ready) + number;
}

static void wait_for_operands(gs_chip_t *c, const stages_t *row, const decoded_t *found)
{
    for (int i = 0; i < FIELDS_MOST; ++i) {
        if (row->operands[i].use != 0) {
            gs_chip_await(c, *ready_of(c, row->operands[i], found->operands[i]), row->operands[i].use);
        }
    }
    for (int i = 0; row->sums.use != 0 && i < SUMS; ++i) {
        if (row->sums.which >> i & 1) {
            gs_chip_await(c, c->sum_ready[i], row->sums.use);
        }
    }
}

static void define_results(gs_chip_t *c, const stages_t *row, const decoded_t *found)
{
    for (int i = 0; i < FIELDS_MOST; ++i) {
        if (row->operands[i].define != 0) {
            *ready_of(c, row->operands[i], found->operands[i]) = c->tick + row->operands[i].define;
        }
    }
    for (int i = 0; row->sums.define != 0 && i < SUMS; ++i) {
        if (row->sums.which >> i & 1) {
            c->sum_ready[i] = c->tick + row->sums.define;
        }
    }
}

/* The address is in the first address register, and its low bits do not count. */
static void access_memory(gs_chip_t *c, const stages_t *row, const decoded_t *found)
{
    int first = 0;
    while (row->operands[first].file != 'a') {
        ++first;
    }
    const uint32_t address = (c->file + c->window)[found->operands[first]];
    gs_chip_touch(c, address & ~(row->bytes - 1u), row->bytes, row->access == STORES);
}

bool gs_chip_do_vector(gs_chip_t *c)
{
    running = c;
    const decoded_t *found = decode(c->pc);
    if (found == NULL || stages[found->number].access == UNKNOWN) {
        return false;
    }
    const stages_t *row = &stages[found->number];
    wait_for_operands(c, row, found);
    define_results(c, row, found);
    if (row->access != COMPUTES) {
        access_memory(c, row, found);
    }
    uint32_t *a = c->file + c->window;
    return move_data(found, a) || compute(found, a, c->sar);
}
