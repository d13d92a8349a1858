/* What a node needs of a machine without an operating system; a serial line, a clock, sleep, flash.

   One thread of control and its interrupts; nothing may be called from a fault but gs_board_put,
   gs_board_put_block and gs_board_halt. */
#ifndef GS_BOARD_H
#define GS_BOARD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gs_err.h"

/* Take charge of traps and interrupts and begin to receive and to count ticks. */
void gs_board_init(void);

/* Write one byte to the serial line; waits until there is room. Needs no gs_board_init. */
void gs_board_put(uint8_t byte);

/* Return the next byte that was received, or -1. Where the line has flow control, nothing is lost. */
int gs_board_get(void);

/* Whether a decoded frame comes from the PC. A board with several lines asks this in gs_board_get and gs_board_wait to
   choose one, and delivers no byte before (port/esp32s3/gs_lines.h). A program with frames of its own defines it. */
bool gs_board_is_from_host(const uint8_t *frame, size_t len);

/* Optional, for a line that moves whole blocks. Without one, the first returns false and the second 0. With one, all
   received bytes come from gs_board_get_block, which returns how many there were. */
bool gs_board_put_block(const uint8_t *bytes, size_t len);
size_t gs_board_get_block(uint8_t *bytes, size_t capacity);

/* Sleep until a byte has come or a tick has passed since the last call. */
void gs_board_wait(void);

/* Ticks since gs_board_init, about one a second. */
uint32_t gs_board_ticks(void);

/* Processor cycles since start, modulo 2^32; under QEMU with `-icount` a count of instructions. */
uint32_t gs_board_cycles(void);

/* Those of them that were neither slept away nor spent in interrupts. */
uint32_t gs_board_busy_cycles(void);

/* Most bytes of stack that were ever in use; walks over those that were not. */
size_t gs_board_stack_used(void);

/* Whether the stack ever reached its end, and perhaps went beyond. */
bool gs_board_stack_is_used_up(void);

/* Bytes of stack there are. */
size_t gs_board_stack_bytes(void);

/* The memory that is left, from *begin on, aligned to 16 bytes. Returns its bytes. */
size_t gs_board_memory(uint8_t **begin);

/* --- flash ------------------------------------------------------------------------------------------------------ */

#define GS_IDENTITY_MAGIC 0x44495347u /* "GSID" */

/* Who the node is, as in flash: words little-endian. */
typedef struct {
    uint32_t magic;
    uint32_t id;
    uint32_t image_bytes;
    uint8_t key[32];
} gs_identity_t;

/* Who this node is; NULL where nobody has said. */
const gs_identity_t *gs_board_identity(void);

/* The experiment image of `len` bytes, aligned to 8; a board that cannot read it in place takes room for it from the
   memory's begin. NULL where it is longer than its part of the flash, or than the memory. */
const uint8_t *gs_board_experiment(size_t len, uint8_t **memory, size_t *memory_bytes);

/* Look for checkpoints of up to `capacity` bytes, also in places for `before` bytes, as older programs made them; where
   there is no room for such, none is kept. */
void gs_board_open_checkpoints(size_t capacity, size_t before);

/* kv_put and kv_get of gs_node.h. */
gs_err_t gs_board_keep(uint32_t slot, const uint8_t *data, size_t len);
size_t gs_board_kept(uint32_t slot, uint8_t *data, size_t capacity);

/* What a board has for the profiles of `[[boards]]` (gs_profile.h). */
typedef struct {
    uint8_t *psram; /* aligned to 16 */
    size_t psram_bytes;
    const uint8_t *shard; /* flash that is read in place, and written with shard_put of gs_node.h */
    size_t shard_bytes;
    gs_err_t (*shard_put)(void *ctx, uint32_t offset, const uint8_t *data, size_t len);
} gs_external_t;

/* Optional. A board that does not define it ignores profiles, and keeps everything in its internal RAM. */
const gs_external_t *gs_board_external(void);

/* Fill with random bytes, other ones after every start. */
void gs_board_draw(uint8_t *bytes, size_t len);

/* Tell people what this board is, if there is anything to tell. */
void gs_board_describe(void (*say)(const char *text));

/* Make an access through a null pointer a fault. The chip's ROM has done so already. */
void gs_board_guard_null(void);

/* Power off. */
_Noreturn void gs_board_stop(void);

/* Stay as it is, asleep, for whoever wants to look. */
_Noreturn void gs_board_halt(void);

/* The processor at a fault. Offsets are written out in vectors.S. */
typedef struct {
    uint32_t a[16];
    uint32_t pc;
    uint32_t ps;
    uint32_t sar;
    uint32_t cause; /* EXCCAUSE; GS_TRAP_DOUBLE and GS_TRAP_INTERRUPT are not the processor's */
    uint32_t address;
} gs_trap_t;

#define GS_TRAP_STACK 64u     /* stack overflow */
#define GS_TRAP_DOUBLE 65u    /* a fault within a fault */
#define GS_TRAP_INTERRUPT 66u /* of a level that nothing here uses */

/* Called at a fault: the program's to define. */
_Noreturn void gs_board_on_fault(const gs_trap_t *trap);

#endif
