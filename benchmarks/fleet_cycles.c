/* Repeats the recorded calls of a fleet's board on the cycle model (fleet_cycles.py). */
#define main main_on_emulator
#define gs_board_get next_recorded_byte
#define gs_board_busy_cycles no_cycles
#include "main.c"
#undef main

extern const uint8_t gs_recording[], gs_recording_end[];

_Alignas(16) uint8_t gs_experiment[2 * IMAGE_BYTES_MAX];
_Alignas(16) uint8_t gs_checkpoints[SAMPLES_BYTES + CHECKPOINTS_BYTES];

static const uint8_t *unread = gs_recording;
static uint8_t *const payload = gs_experiment + IMAGE_BYTES_MAX;
static char next_kind;
static size_t payload_bytes;
static uint8_t works[1u << 22]; /* What each call did: a phase of the node, WINDOW, PILOT, or KINDS for a start. */
static size_t calls;

int next_recorded_byte(void)
{
    return *unread++;
}

uint32_t no_cycles(void)
{
    return 0;
}

__attribute__((noipa)) static void read_call(void)
{
    get(&next_kind, 1);
    get(&payload_bytes, 4);
    get(&now_ms, 4);
    payload_bytes -= 4;
    get(payload, payload_bytes);
}

__attribute__((noipa)) static void make_call(void)
{
    if (next_kind == GS_CALL_INIT) {
        start(payload);
        works[calls++] = KINDS;
    } else {
        works[calls++] = (uint8_t)call(next_kind, payload, payload_bytes);
    }
}

/* The model reports each call that this function makes. */
__attribute__((noipa)) void measured(void)
{
    while (unread < gs_recording_end) {
        read_call();
        make_call();
    }
}

int main(void)
{
    memset(gs_checkpoints, 0xFF, sizeof gs_checkpoints);
    measured();
    put(works, calls);
    gs_board_stop();
}
