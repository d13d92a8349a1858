/* A board of a fleet on QEMU's Xtensa (gossamer/fleet/trial/on_emulator.py).
   Its serial line is that of port/pc/gs_line.h. On it come the calls that an application caused on the PC,
   GS_CALL_FRAME with a frame of another emulated board, and GS_CALL_INIT with identity and image behind the nonce.
   A second GS_CALL_INIT is a power cut: the flash stays. */
#include "asking/gs_asking.h"
#include "gs_board.h"
#include "gs_bytes.h"
#include "gs_fleet.h"
#include "gs_line.h"

#define SAMPLES_BYTES 0x40000u
#define CHECKPOINTS_BYTES 0x80000u
#define IMAGE_BYTES_MAX 0x100000u

enum { WINDOW = GS_PHASE_WORDS, PILOT, KINDS };

extern uint8_t gs_experiment[], gs_checkpoints[]; /* link.ld; this machine's flash is memory */
extern uint8_t gs_psram[], gs_psram_end[];

/* Where the build has no rules of an author, or no backbone. */
__attribute__((weak)) const gs_rules_t gs_rules = {0};
__attribute__((weak)) const gs_backbone_t gs_backbone = {0};

static gs_fleet_t fleet;
static uint32_t now_ms;
static uint32_t line_cycles; /* spent on the line, which a board does not have */
static struct {
    uint32_t memory_bytes;
    uint32_t longest[KINDS]; /* cycles of one call */
    uint32_t sound_samples;
    uint32_t sound_cycles[2]; /* of all calls that had them; low word first */
} costs;

static void put(const void *data, size_t len)
{
    const uint32_t begun = gs_board_busy_cycles();
    for (size_t i = 0; i < len; ++i) {
        gs_board_put(((const uint8_t *)data)[i]);
    }
    line_cycles += gs_board_busy_cycles() - begun;
}

static void get(void *data, size_t len)
{
    for (size_t i = 0; i < len; ++i) {
        int byte;
        while ((byte = gs_board_get()) < 0) {
            gs_board_wait();
        }
        ((uint8_t *)data)[i] = (uint8_t)byte;
    }
}

void gs_line_put(char kind, const void *data, size_t len)
{
    put(&kind, 1);
    put(&len, 4);
    put(data, len);
}

void gs_line_tell(char kind, const void *data, size_t len)
{
    const uint32_t head[] = {4 + len, now_ms};
    put(&kind, 1);
    put(head, sizeof head);
    put(data, len);
}

#define FAIL(text) (gs_line_put(GS_LINE_ERROR, text, sizeof text - 1), gs_board_stop())

_Noreturn void gs_board_on_fault(const gs_trap_t *trap)
{
    (void)trap;
    FAIL("the emulated processor had a fault");
}

/* --- the fleet's port ------------------------------------------------------------------------------------------- */

static uint32_t on_now_ms(void *ctx)
{
    (void)ctx;
    return now_ms;
}

static void on_send(void *ctx, const uint8_t *frame, size_t len)
{
    (void)ctx;
    gs_line_put(GS_LINE_FRAME, frame, len);
}

static void on_note(void *ctx, const uint8_t *piece, size_t len)
{
    (void)ctx;
    gs_line_tell(GS_LINE_NOTE, piece, len);
}

/* The board on the PC asked the same, so the answer is the next call. */
static bool on_aead(void *ctx, const gs_aead_t *job)
{
    const size_t wanted = gs_line_ask_aead(job);
    const uint32_t begun = gs_board_busy_cycles();
    char kind;
    uint32_t head[2]; /* the length, and the time */
    (void)ctx;
    get(&kind, 1);
    get(head, sizeof head);
    if (kind != GS_CALL_AEAD || (head[0] != 4 && head[0] != 4 + wanted)) {
        FAIL("has other bits on the emulated processor: it encrypts what the board on the PC did not");
    }
    get(job->out, head[0] - 4);
    line_cycles += gs_board_busy_cycles() - begun;
    return head[0] > 4;
}

static gs_err_t on_read(void *ctx, uint32_t offset, uint8_t *data, size_t len)
{
    memcpy(data, (uint8_t *)ctx + offset, len);
    return GS_OK;
}

static gs_err_t on_erase(void *ctx, uint32_t offset)
{
    memset((uint8_t *)ctx + offset, 0xFF, GS_FLASH_SECTOR_BYTES);
    return GS_OK;
}

static gs_err_t on_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    memcpy((uint8_t *)ctx + offset, data, len);
    return GS_OK;
}

/* --- calls ------------------------------------------------------------------------------------------------------ */

static void start(const uint8_t *data)
{
    gs_fleet_port_t port = {
        .now_ms = on_now_ms,
        .send = on_send,
        .note = on_note,
        .aead = on_aead,
        .rules = &gs_rules,
        .backbone = &gs_backbone,
        .samples = {gs_checkpoints, on_read, on_erase, on_program, SAMPLES_BYTES},
        .checkpoints = {gs_checkpoints + SAMPLES_BYTES, on_read, on_erase, on_program, CHECKPOINTS_BYTES}};
    gs_identity_t who;
    uint8_t *memory;
    uint32_t bad_word;
    memcpy(port.nonce, data, GS_NONCE_BYTES);
    memcpy(&who, data + GS_NONCE_BYTES, sizeof who);
    memcpy(gs_experiment, data + GS_NONCE_BYTES + sizeof who, who.image_bytes);
    const size_t bytes = gs_fleet_bytes_of((uint16_t)who.id, gs_experiment, who.image_bytes, &bad_word);
    costs.memory_bytes = sizeof fleet + bytes;
    size_t memory_len = gs_board_memory(&memory);
    if (bytes > memory_len && bytes <= (uintptr_t)gs_psram_end - (uintptr_t)gs_psram) { /* as a board with PSRAM does */
        memory = gs_psram;
        memory_len = bytes;
    }
    if (gs_fleet_init(&fleet, (uint16_t)who.id, who.key, &port, gs_experiment, who.image_bytes, memory, memory_len)) {
        FAIL("the emulated processor has not enough memory; choose a smaller model or fleet.keep");
    }
}

static void sense(const uint8_t *data, size_t len)
{
    const size_t reading_bytes = fleet.fleet.channels * sizeof(int16_t);
    gossamer_guess_t guess;
    if (len == 0 || fleet.sense.plan.look) {
        if (gs_fleet_look(&fleet, len ? data : NULL, &guess)) {
            gs_line_tell_window(&guess);
        }
        return;
    }
    for (size_t at = 0, count; at < len; at += count * reading_bytes) {
        count = (len - at) / reading_bytes;
        if (gs_fleet_feed(&fleet, (const void *)(data + at), &count, &guess)) {
            gs_line_tell_window(&guess);
        }
    }
}

static void close_question(void)
{
    gossamer_guess_t guess;
    uint32_t waited_ms;
    if (gs_asking_close(&fleet, &guess, &waited_ms)) {
        gs_line_tell_answer(&guess, waited_ms);
    }
}

/* Returns what kind of work it was. */
static uint32_t call(char kind, const uint8_t *data, size_t len)
{
    const uint32_t next = fleet.is_stepping ? fleet.node.phase : fleet.node.sharing_done ? GS_PHASE_MERGE : PILOT;
    switch (kind) {
    case GS_CALL_SENSE:
        sense(data, len);
        return WINDOW;
    case GS_CALL_LABEL:
        (void)gs_fleet_label(&fleet, gs_line_read_call_label(data).label, gs_line_read_call_label(data).reach_ms);
        return PILOT;
    case GS_CALL_ADD:
        (void)gs_fleet_add(&fleet, data + 1, data[0]);
        return PILOT;
    case GS_CALL_FORGET:
        (void)gs_fleet_forget(&fleet, gs_line_read_call_forget(data).board);
        return PILOT;
    case GS_CALL_UNDO:
        (void)gs_fleet_undo(&fleet);
        return PILOT;
    case GS_CALL_NORMAL:
        (void)gs_fleet_normal(&fleet, gs_line_read_call_normal(data).for_ms);
        return PILOT;
    case GS_CALL_CUE:
        (void)gs_fleet_cue(&fleet, gs_line_read_call_cue(data).for_ms);
        return PILOT;
    case GS_CALL_CLOSE:
        close_question();
        return PILOT;
    case GS_CALL_FRAME:
        (void)gs_fleet_on_frame(&fleet, data, len);
        return GS_PHASE_RECEIVE;
    default:
        (void)gs_fleet_work(&fleet);
        return next;
    }
}

int main(void)
{
    uint8_t *data = gs_experiment + IMAGE_BYTES_MAX;
    gs_board_init();
    memset(gs_checkpoints, 0xFF, SAMPLES_BYTES + CHECKPOINTS_BYTES);
    gs_line_put(GS_LINE_PAUSE, "", 0); /* from now on nothing that comes is lost */
    for (;;) {
        char kind;
        size_t len;
        get(&kind, 1);
        get(&len, 4);
        get(&now_ms, 4);
        get(data, len - 4);
        if (kind == GS_LINE_GO) {
            gs_line_put(GS_LINE_PAUSE, "", 0);
        } else if (kind == GS_LINE_COSTS) {
            gs_line_put(GS_LINE_COSTS, &costs, sizeof costs);
        } else if (kind == GS_CALL_INIT) {
            start(data);
        } else if (fleet.config) {
            const uint32_t begun = gs_board_busy_cycles() - line_cycles;
            uint32_t *longest = &costs.longest[call(kind, data, len - 4)];
            const uint32_t took = gs_board_busy_cycles() - line_cycles - begun;
            *longest = took > *longest ? took : *longest;
            if (kind == GS_CALL_SENSE && fleet.sense.plan.is_sound && len > 4) {
                costs.sound_samples += (len - 4) / sizeof(int16_t);
                costs.sound_cycles[0] += took;
                costs.sound_cycles[1] += costs.sound_cycles[0] < took;
            }
        }
    }
}
