/* Times the phases of a round for `gossamer board calibrate`. Two nodes train and exchange frames in this program, which
   is also their coordinator, so one board is enough and no serial line is waited for.

   "rounds_cases.h" defines ROUNDS, CASES, and ROUNDS_ON_BOARD as 0 or 1. For each case, the program prints the cycles of
   each phase, summed over both nodes and all rounds but the first, and then the CRC of each node's weights. */
#include <string.h>

#include "gs_board.h"
#include "gs_cobs.h"
#include "gs_crc.h"
#include "gs_node_internal.h"
#include "gs_report.h"
#include "rounds_cases.h"

#define NODES 2u
#define MTU_BYTES 1024u
#define PROVISION_BYTES 64u
#define LINE_BYTES 16384u  /* for the frames that a node sends in one round */
#define ARENA_BYTES 81920u /* It is static, so that what fits the cycle model and links also fits a board. */

typedef struct {
    const uint8_t *bytes;
    uint32_t len;
} blob_t;

typedef struct {
    blob_t image;
    blob_t shards[NODES];
} case_t;

extern const case_t gs_rounds_cases[CASES];

typedef struct {
    gs_node_t node;
    uint32_t control_seq;
    size_t line_len;
    uint8_t line[LINE_BYTES];
    _Alignas(16) uint8_t arena[ARENA_BYTES];
} member_t;

static member_t members[NODES];

static _Noreturn void fail(uint32_t cause, uint32_t detail)
{
    gs_report_words("\nfault", (const uint32_t[]){cause, detail}, 2);
    gs_report_line("rounds end");
    gs_board_stop();
}

void gs_board_on_fault(const gs_trap_t *trap)
{
    fail(trap->cause, trap->pc);
}

static void require(gs_err_t err)
{
    if (err != GS_OK) {
        fail((uint32_t)err, 0);
    }
}

static uint32_t on_ticks(void *ctx)
{
    (void)ctx;
    return gs_board_busy_cycles();
}

/* The cost of a sent byte includes its way into a driver, so it takes a call as it does in port/bare/main.c. */
__attribute__((noipa)) static void put_on_line(member_t *member, uint8_t byte)
{
    if (member->line_len == LINE_BYTES) {
        require(GS_ERR_ARENA);
    }
    member->line[member->line_len++] = byte;
}

static void on_send(void *ctx, const uint8_t *frame, size_t len)
{
    static uint8_t encoded[GS_COBS_BYTES(MTU_BYTES)];
    const size_t bytes = gs_cobs_encode(frame, len, encoded);
    for (size_t i = 0; i < bytes; ++i) {
        put_on_line(ctx, encoded[i]);
    }
}

/* Give a node a message of the coordinator, and let it do the work that follows. */
static void command(member_t *member, uint8_t type, uint32_t round, const uint8_t *payload, uint32_t len)
{
    static uint8_t packed[MTU_BYTES];
    gs_node_t *node = &member->node;
    const gs_frame_t frame = {type, GS_COORDINATOR, node->id, round, ++member->control_seq, 0, 1, len, payload};
    member->line_len = 0;
    require(gs_node_on_frame(node, packed, gs_wire_pack(&frame, gs_node_key(node, type), packed)));
    while (gs_node_step(node)) {
    }
}

static void deliver(const member_t *from, gs_node_t *to)
{
    static uint8_t frame[MTU_BYTES];
    gs_cobs_t cobs;
    gs_cobs_init(&cobs, frame, sizeof frame);
    for (size_t i = 0; i < from->line_len; ++i) {
        if (gs_cobs_feed(&cobs, from->line[i]) && frame[1] >= GS_DATA_TYPE_MIN) {
            require(gs_node_on_frame(to, frame, cobs.len));
        }
    }
}

static void provision(member_t *member, const blob_t *shard)
{
    uint8_t payload[8 + PROVISION_BYTES];
    for (uint32_t at = 0; at < shard->len; at += PROVISION_BYTES) {
        const uint32_t len = gs_min_u32(PROVISION_BYTES, shard->len - at);
        gs_store_u32(payload, shard->len);
        gs_store_u32(payload + 4, at);
        memcpy(payload + 8, shard->bytes + at, len);
        command(member, GS_MESSAGE_PROVISION, 0, payload, 8 + len);
    }
}

/* The key and both nonces are zeros. */
static void start(uint16_t id, const case_t *chosen)
{
    static const uint8_t key[GS_KEY_BYTES], welcome[4 + 2 * GS_NONCE_BYTES];
    member_t *member = &members[id];
    const gs_port_t port = {.ctx = member, .send = on_send, .ticks = on_ticks};
    const uint8_t peers[] = {1, 0, (uint8_t)(1 - id), 0}; /* one, the other node */
    member->control_seq = 0;
    require(gs_node_init(&member->node, id, key, &port, chosen->image.bytes, chosen->image.len, member->arena,
                         ARENA_BYTES));
    require(member->node.config.mtu <= MTU_BYTES ? GS_OK : GS_ERR_CONFIG);
    command(member, GS_MESSAGE_WELCOME, 0, welcome, sizeof welcome);
    provision(member, &chosen->shards[id]);
    command(member, GS_MESSAGE_PEERS, 0, peers, sizeof peers);
}

static void run_round(uint32_t round)
{
    for (uint32_t id = 0; id < NODES; ++id) {
        command(&members[id], GS_MESSAGE_ROUND, round, NULL, 0);
    }
    for (uint32_t id = 0; id < NODES; ++id) {
        deliver(&members[1 - id], &members[id].node);
    }
    for (uint32_t id = 0; id < NODES; ++id) {
        command(&members[id], GS_MESSAGE_COMMIT, round, NULL, 0);
    }
}

/* A node's report ends with the ticks of its phases (SPEC.md 10.3). */
static void add_ticks(const gs_node_t *node, uint32_t cycles[GS_PHASE_WORDS])
{
    const uint8_t *ticks = node->report + node->report_bytes - 4 * GS_PHASE_WORDS;
    for (uint32_t phase = 0; phase < GS_PHASE_WORDS; ++phase) {
        cycles[phase] += gs_load_u32(ticks + 4 * phase);
    }
}

static void run_case(const case_t *chosen)
{
    uint32_t words[GS_PHASE_WORDS + NODES] = {0};
    for (uint16_t id = 0; id < NODES; ++id) {
        start(id, chosen);
    }
    run_round(0); /* Its ticks include the provisioning. */
    for (uint32_t round = 1; round < ROUNDS; ++round) {
        run_round(round);
        for (uint32_t id = 0; id < NODES; ++id) {
            add_ticks(&members[id].node, words);
        }
    }
    for (uint32_t id = 0; id < NODES; ++id) {
        const gs_node_t *node = &members[id].node;
        words[GS_PHASE_WORDS + id] = gs_crc32(0, node->w, node->config.model.parameters * sizeof(float));
    }
    gs_report_words("case", words, GS_PHASE_WORDS + NODES);
}

int main(void)
{
    gs_board_init();
#if ROUNDS_ON_BOARD
    gs_board_wait(); /* at most a second, in which the PC shows which line it listens on */
#endif
    gs_report_line("\nrounds begin");
#if ROUNDS_ON_BOARD
    gs_board_describe(gs_report_line);
#endif
    for (uint32_t i = 0; i < CASES; ++i) {
        run_case(&gs_rounds_cases[i]);
    }
    gs_report_line("rounds end");
    return 0;
}
