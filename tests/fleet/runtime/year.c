/* Boards of a fleet in one program and in virtual time: samples come, frames are lost, boards leave, lose their power or all
   they ever kept, and come back. For a day no frame arrives, and for another one board's flash takes nothing.
   Everybody who teaches must be heard, however long it goes on.

       year IMAGE ROUNDS */
#include <stdlib.h>

#include "check.h"
#include "gs_bytes.h"
#include "gs_fleet.h"

#define BOARDS 7u
#define FLASH_BYTES (16u * GS_FLASH_SECTOR_BYTES)
#define WAITING 256u
#define MINUTE_MS 60000u
#define DAY_MS 86400000u
#define SILENT_DAY 1u
#define FULL_DAY 2u

typedef struct {
    uint8_t bytes[1100];
    size_t len;
} frame_t;

typedef struct {
    gs_fleet_t fleet;
    uint8_t flash[2][FLASH_BYTES]; /* samples, checkpoints */
    void *memory;
    frame_t waiting[WAITING];
    uint32_t count;
    uint32_t starts;
    bool is_on;
    uint32_t committed;       /* rounds since the start of the program */
    uint64_t committed_ms;    /* when the last one was */
    uint32_t unheard[BOARDS]; /* own rounds since a frame of each was taken */
    frame_t old;              /* that was taken once */
    uint32_t old_saved_ms; /* of the checkpoint before it */
    bool is_sealed;      /* a checkpoint came after it */
    uint32_t newest_seq; /* of a data frame, over all its lives */
} board_t;

static board_t boards[BOARDS];
static uint8_t *image;
static size_t image_len;
static size_t memory_len;
static uint64_t now_ms;
static uint32_t state = 7;

static uint32_t draw(uint32_t n)
{
    state = state * 1664525u + 1013904223u;
    return (uint32_t)((uint64_t)state * n >> 32);
}

static uint32_t on_now_ms(void *ctx)
{
    (void)ctx;
    return (uint32_t)now_ms;
}

/* The cipher copies, and leaves a tag of zeros. */
static bool on_aead(void *ctx, const gs_aead_t *job)
{
    (void)ctx;
    memcpy(job->out, job->in, job->len);
    if (!job->opens) {
        memset(job->out + job->len, 0, GS_AEAD_TAG_BYTES);
    }
    return true;
}

static bool is_full(const board_t *board)
{
return board == boards && now_ms / DAY_MS == FULL_DAY;
}

static bool refuses(const void *flash)
{
return is_full(boards) && (flash == boards->flash[0] || flash == boards->flash[1]);
}

static gs_err_t on_read(void *ctx, uint32_t offset, uint8_t *data, size_t len)
{
    memcpy(data, (uint8_t *)ctx + offset, len);
    return GS_OK;
}

static gs_err_t on_erase(void *ctx, uint32_t offset)
{
if (refuses(ctx)) {
return GS_ERR_CHECKPOINT;
}
    memset((uint8_t *)ctx + offset, 0xFF, GS_FLASH_SECTOR_BYTES);
    return GS_OK;
}

static gs_err_t on_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
if (refuses(ctx)) {
return GS_ERR_CHECKPOINT;
}
    for (size_t i = 0; i < len; ++i) {
        ((uint8_t *)ctx)[offset + i] &= data[i];
    }
    return GS_OK;
}

/* One in twenty frames is lost; a number never comes again. */
static void on_send(void *ctx, const uint8_t *frame, size_t len)
{
    board_t *from = ctx;
    const uint16_t to = gs_load_u16(frame + 6);
    const bool is_broadcast = frame[1] == GS_MESSAGE_HELLO || (frame[1] >= GS_DATA_TYPE_MIN && to == GS_EVERYBODY);
    const bool is_repeated = gs_load_u16(frame + 4) != from - boards;
    if (!is_repeated && frame[1] >= GS_DATA_TYPE_MIN && frame[1] != GS_MESSAGE_RESUME && frame[1] != GS_MESSAGE_TEACHERS) {
        CHECK(gs_load_u32(frame + 12) > from->newest_seq);
        from->newest_seq = gs_load_u32(frame + 12);
    }
    for (uint32_t i = 0; i < BOARDS && now_ms / DAY_MS != SILENT_DAY; ++i) {
        board_t *board = &boards[i];
        if (board != from && board->is_on && (to == i || is_broadcast) && draw(20) && board->count < WAITING) {
            frame_t *place = &board->waiting[board->count++];
            CHECK(len <= sizeof place->bytes);
            memcpy(place->bytes, frame, len);
            place->len = len;
        }
    }
}

static void on_round(void *ctx, uint32_t round, float accuracy)
{
    board_t *board = ctx;
    (void)round;
    (void)accuracy;
    ++board->committed;
    /* Extra rounds for a newcomer come every minute, and a dozen of them fit between two rounds of a neighbour. */
    const bool is_extra = now_ms - board->committed_ms <= MINUTE_MS;
    board->committed_ms = now_ms;
    for (uint32_t i = 0; !is_extra && i < BOARDS; ++i) {
        ++board->unheard[i];
    }
}

static gs_flash_driver_t region(uint8_t *bytes)
{
    return (gs_flash_driver_t){bytes, on_read, on_erase, on_program, FLASH_BYTES};
}

static void switch_on(uint32_t number)
{
    static const uint8_t key[GS_KEY_BYTES] = {1};
    board_t *board = &boards[number];
    gs_fleet_port_t port = {.ctx = board,
                            .now_ms = on_now_ms,
                            .send = on_send,
                            .aead = on_aead,
                            .on_round = on_round,
                            .samples = region(board->flash[0]),
                            .checkpoints = region(board->flash[1])};
    gs_store_u32(port.nonce, ++board->starts << 8 | number);
    board->count = 0;
    board->is_on = true;
    board->old.len = board->is_sealed ? board->old.len : 0;
    memset(board->unheard, 0, sizeof board->unheard);
    CHECK(gs_fleet_init(&board->fleet, (uint16_t)number, key, &port, image, image_len, board->memory, memory_len) ==
          GS_OK);
    CHECK(board->fleet.trouble == 0);
}

static void add_sample(uint32_t number)
{
    uint8_t features[64];
    const uint8_t label = (uint8_t)draw(2);
    const uint32_t width = boards[number].fleet.config->model.inputs;
    for (uint32_t i = 0; i < width; ++i) {
        features[i] = (uint8_t)((i % 2 == label ? 150 : 90) + draw(40));
    }
    (void)gs_fleet_add(&boards[number].fleet, features, label);
}

static bool is_neighbour(const board_t *board, uint32_t id)
{
    const uint8_t *ids = (const uint8_t *)board->fleet.peers + 2;
    for (uint32_t i = 0; board->fleet.peers_count < BOARDS && i < board->fleet.peers_count; ++i) {
        if (gs_load_u16(ids + 2 * (size_t)i) == id) {
            return true;
        }
    }
    return false;
}

/* Between any two pieces of work, the weights that answer are those of the round that they name. */
static void step_and_ask(gs_fleet_t *fleet)
{
    static float before[256];
    const size_t bytes = fleet->config->model.parameters * sizeof(float);
    CHECK(bytes <= sizeof before);
    for (bool more = true; more;) {
        const uint32_t rounds = fleet->learned.rounds;
        memcpy(before, fleet->learned.weights, bytes);
        more = gs_fleet_work(fleet);
        CHECK(fleet->learned.rounds != rounds || memcmp(before, fleet->learned.weights, bytes) == 0);
    }
}

/* Let a board do all that is due. */
static void work(board_t *board)
{
    for (uint32_t i = 0; i < board->count; ++i) {
        const frame_t *frame = &board->waiting[i];
        const bool is_taken = gs_fleet_on_frame(&board->fleet, frame->bytes, frame->len);
        CHECK(is_taken || frame->bytes[1] == GS_MESSAGE_RESUME || frame->bytes[1] == GS_MESSAGE_TEACHERS ||
              !is_neighbour(board, gs_load_u16(frame->bytes + 4))); /* from its first round on */
        if (is_taken && frame->bytes[1] >= GS_DATA_TYPE_MIN) {
            board->unheard[gs_load_u16(frame->bytes + 4)] = 0;
            if (board->old.len == 0) {
                board->old = *frame;
                board->old_saved_ms = board->fleet.saved_ms;
                board->is_sealed = false;
            }
        }
    }
    /* Somebody says it again. What is younger than the last checkpoint may be taken once more after a power cut. */
    board->is_sealed |= board->fleet.has_saved && board->fleet.saved_ms != board->old_saved_ms && !is_full(board);
    if (board->old.len > 0 && board->is_sealed) {
        CHECK(!gs_fleet_on_frame(&board->fleet, board->old.bytes, board->old.len));
        board->old.len = draw(100) ? board->old.len : 0;
    }
    board->count = 0;
    step_and_ask(&board->fleet);
}

/* A neighbour that is there and has something to say is heard. Rounds count from when it came. */
static void check_heard(board_t *board)
{
    for (uint32_t id = 0; id < BOARDS; ++id) {
        if (!boards[id].is_on || boards[id].fleet.node.listens || !is_neighbour(board, id)) {
            board->unheard[id] = 0;
        }
        CHECK(board->unheard[id] < 12);
    }
}

static bool knows(board_t *board)
{
    gossamer_guess_t guess;
    gs_fleet_guess(&board->fleet, board->fleet.keep.features, &guess);
    return guess.label == board->fleet.keep.labels[0];
}

/* At the end of each, the first board has gone on learning and answers; of its flash it says what is wrong. */
static void check_bad_days(void)
{
    static uint32_t committed;
    if ((now_ms + MINUTE_MS) % DAY_MS == 0 && now_ms / DAY_MS <= FULL_DAY) {
        CHECK(boards->committed > committed + 90 && knows(boards));
        CHECK(boards->fleet.shown.trouble == (is_full(boards) ? GS_TROUBLE_SAMPLES | GS_TROUBLE_CHECKPOINTS : 0));
        committed = boards->committed;
    }
}

int main(int count, char **words)
{
    FILE *file = fopen(words[1], "rb");
    uint32_t bad_word;
    uint32_t rounds = 0;
    CHECK(count == 3 && file);
    image = aligned_alloc(64, 1 << 20);
    image_len = fread(image, 1, 1 << 20, file);
    memory_len = gs_fleet_bytes(image, image_len, &bad_word);
    CHECK(memory_len > 0);
    for (uint32_t i = 0; i < BOARDS; ++i) {
        memset(boards[i].flash, 0xFF, sizeof boards[i].flash);
        boards[i].memory = aligned_alloc(64, (memory_len + 63) / 64 * 64);
        switch_on(i);
    }
    for (const uint32_t wanted = (uint32_t)atoi(words[2]); rounds < wanted; now_ms += MINUTE_MS) {
        const uint32_t number = draw(BOARDS);
        board_t *board = &boards[number];
        switch (is_full(board) ? 3 : draw(200)) {
        case 0: /* the power goes, and comes back at once or some time later */
        case 1:
            board->is_on = false;
            break;
        case 2: /* somebody erased its checkpoints */
            memset(board->flash[1], 0xFF, sizeof board->flash[1]);
            switch_on(number);
            break;
        default:
            if (!board->is_on && !is_full(board)) {
                switch_on(number);
            }
            add_sample(number);
            break;
        }
        check_bad_days();
        rounds = 0;
        for (uint32_t i = 0; i < BOARDS; ++i) {
            if (boards[i].is_on) {
                work(&boards[i]);
                check_heard(&boards[i]);
            }
            rounds += boards[i].committed;
        }
    }
    uint32_t right = 0;
    for (uint32_t i = 0; i < BOARDS; ++i) {
        CHECK(boards[i].fleet.trouble == 0);
        right += knows(&boards[i]);
    }
    printf("rounds %u, days %u, right %u of %u\n", rounds, (uint32_t)(now_ms / DAY_MS), right, BOARDS);
    return 0;
}
