/* Two boards learn a class each from a made-up signal, and teach each other. The fleet's image comes from standard input.
   A line of output has a word, a board and a number: the CRC of a frame or of weights, or an answer. */
#include <string.h>
#include <unistd.h>

#include "gs_bytes.h"
#include "gs_crc.h"
#include "gs_fleet.h"

enum { BOARDS = 2, CHANNELS = 3, TICK_MS = 20, LESSON_MS = 1000, TAUGHT_MS = 12000, ASKED_MS = 80000, END_MS = 83000 };
enum { MEMORY_BYTES = 1 << 17, FRAME_BYTES = 2048, FRAMES = 64 };

typedef struct {
    gs_fleet_t fleet;
    _Alignas(16) uint8_t memory[MEMORY_BYTES];
    uint8_t samples[MEMORY_BYTES];
    uint8_t checkpoints[MEMORY_BYTES];
    uint8_t inbox[FRAMES][FRAME_BYTES];
    size_t lengths[FRAMES];
    size_t waiting;
} board_t;

static board_t boards[BOARDS];
static uint32_t now_ms;

static void print(const char *word, const board_t *board, uint32_t number)
{
    char rest[] = " 0 00000000\n";
    rest[1] = (char)('0' + (board - boards));
    for (int i = 0; i < 8; ++i) {
        rest[10 - i] = "0123456789abcdef"[number >> 4 * i & 15];
    }
    if (write(STDOUT_FILENO, word, strlen(word)) < 0 || write(STDOUT_FILENO, rest, sizeof rest - 1) < 0) {
        __builtin_trap();
    }
}

static gs_err_t on_read(void *flash, uint32_t offset, uint8_t *data, size_t len)
{
    memcpy(data, (uint8_t *)flash + offset, len);
    return GS_OK;
}

static gs_err_t on_erase(void *flash, uint32_t offset)
{
    memset((uint8_t *)flash + offset, 0xFF, GS_FLASH_SECTOR_BYTES);
    return GS_OK;
}

static gs_err_t on_program(void *flash, uint32_t offset, const uint8_t *data, size_t len)
{
    for (size_t i = 0; i < len; ++i) {
        ((uint8_t *)flash)[offset + i] &= data[i];
    }
    return GS_OK;
}

static uint32_t on_now_ms(void *board)
{
    (void)board;
    return now_ms;
}

static void on_log(void *board, const char *text)
{
    print("log", board, gs_crc32(0, (const uint8_t *)text, strlen(text)));
}

static void on_send(void *board, const uint8_t *frame, size_t len)
{
    board_t *other = &boards[board == boards];
    print("frame", board, gs_crc32(0, frame, len));
    if (other->waiting < FRAMES && len <= FRAME_BYTES) {
        memcpy(other->inbox[other->waiting], frame, len);
        other->lengths[other->waiting++] = len;
    }
}

/* The cipher belongs to the core, not to the library, so messages stay plain. */
static bool on_aead(void *board, const gs_aead_t *job)
{
    (void)board;
    memcpy(job->out, job->in, job->len);
    if (!job->opens) {
        memset(job->out + job->len, 0, GS_AEAD_TAG_BYTES);
    }
    return true;
}

static gs_err_t start(uint8_t id, const uint8_t *image, size_t len)
{
    static const uint8_t key[GS_KEY_BYTES];
    static const gs_rules_t no_rules;
    board_t *board = &boards[id];
    const gs_fleet_port_t port = {
        .ctx = board,
        .now_ms = on_now_ms,
        .send = on_send,
        .log = on_log,
        .samples = {memset(board->samples, 0xFF, MEMORY_BYTES), on_read, on_erase, on_program, MEMORY_BYTES},
        .checkpoints = {memset(board->checkpoints, 0xFF, MEMORY_BYTES), on_read, on_erase, on_program, MEMORY_BYTES},
        .nonce = {id},
        .rules = &no_rules,
        .aead = on_aead,
    };
    return gs_fleet_init(&board->fleet, id, key, &port, image, len, board->memory, MEMORY_BYTES);
}

/* A class is a sawtooth on the channel of its number, in noise. */
static void sense(board_t *board, uint8_t label)
{
    static uint32_t noise;
    int16_t reading[CHANNELS];
    gossamer_guess_t guess;
    for (int i = 0; i < CHANNELS; ++i) {
        noise = noise * 1664525u + 1013904223u;
        reading[i] = (int16_t)((noise >> 24) + (i == label ? 10 * (now_ms % 300) : 0));
    }
    if (gs_fleet_sense(&board->fleet, reading, &guess) && now_ms > ASKED_MS + LESSON_MS) {
        print("class", board, guess.label);
        print("probability", board, gs_bits_of(guess.probability));
    }
}

static void tick(uint8_t id)
{
    board_t *board = &boards[id];
    sense(board, now_ms < ASKED_MS ? id : !id);
    if (now_ms <= TAUGHT_MS && now_ms % LESSON_MS == 0) {
        print("lesson", board, (uint32_t)gs_fleet_label(&board->fleet, id, LESSON_MS));
    }
    for (size_t i = 0; i < board->waiting; ++i) {
        (void)gs_fleet_on_frame(&board->fleet, board->inbox[i], board->lengths[i]);
    }
    board->waiting = 0;
    while (gs_fleet_work(&board->fleet)) {
    }
}

int main(void)
{
    static _Alignas(16) uint8_t image[MEMORY_BYTES];
    const ssize_t len = read(STDIN_FILENO, image, sizeof image);
    if (len <= 0 || start(0, image, (size_t)len) || start(1, image, (size_t)len)) {
        return 1;
    }
    for (now_ms = TICK_MS; now_ms < END_MS; now_ms += TICK_MS) {
        tick(0);
        tick(1);
    }
    for (const board_t *board = boards; board < boards + BOARDS; ++board) {
        const gs_fleet_t *fleet = &board->fleet;
        if (fleet->learner->trains) {
            print("weights", board, gs_crc32(0, fleet->node.w, sizeof(float) * fleet->config->model.parameters));
        }
    }
    return 0;
}
