/* Count the instructions of a node's work, and report them to the virtual clock in WORK messages (SPEC.md 10.7).

   The count must not depend on the host. It therefore comes from ICOUNT, the instruction counter of the processor's debug
   option, which stands still in interrupts. It is also stopped while the node writes to its line: that work waits for the
   host, and depends on the bytes of tags, which differ with the run key. */
#include "gs_bytes.h"
#include "gs_driver.h"
#include "gs_node_internal.h"
#include "gs_registers.h"

#define REPORT_EVERY 1000000u /* Instructions between two reports of unfinished work, at least. */
#define PROBE_TURNS 500u      /* Of a loop of two instructions. */

/* From the linker script. Whoever starts the emulator sets it. */
extern const uint32_t gs_meter_is_on;

static gs_port_t line;    /* The port as it was given. */
static uint64_t total;    /* Instructions up to the last call of `count`. */
static uint64_t finished; /* Those of them that belong to finished work. */
static uint64_t reported; /* The total at the last report. */
static bool has_greeted;

/* Start the counter with level 1, or stop it with 0; return its earlier level. The register is emptied, because the
   processor takes an exception when it overflows. */
static uint32_t count(uint32_t level)
{
    uint32_t before = 0;
    uint32_t instructions;
    __asm__ volatile("xsr %0, icountlevel\n isync" : "+a"(before)::"memory");
    GS_READ_REGISTER("icount", instructions);
    GS_WRITE_REGISTER("icount", 0u);
    total += instructions;
    __asm__ volatile("wsr %0, icountlevel\n isync" ::"a"(level) : "memory");
    return before;
}

static uint32_t on_ticks(void *ctx)
{
    (void)ctx;
    uint32_t instructions;
    GS_READ_REGISTER("icount", instructions);
    return (uint32_t)total + instructions;
}

static void on_send(void *ctx, const uint8_t *frame, size_t len)
{
    const uint32_t level = count(0);
    line.send(ctx, frame, len);
    (void)count(level);
}

static void on_log(void *ctx, const char *text)
{
    const uint32_t level = count(0);
    line.log(ctx, text);
    (void)count(level);
}

static void report(gs_node_t *node, bool is_finished)
{
    const uint64_t instructions = total - finished;
    uint8_t work[16];
    gs_store_u32(work, (uint32_t)instructions);
    gs_store_u32(work + 4, (uint32_t)(instructions >> 32));
    gs_store_u32(work + 8, node->local_steps);
    gs_store_u32(work + 12, is_finished);
    gs_node_tell(node, GS_MESSAGE_WORK, work, sizeof work);
    reported = total;
    if (is_finished) {
        finished = total;
    }
}

/* Report a loop of known length, by which the coordinator sees that this emulator counts. */
static void greet(gs_node_t *node)
{
    uint32_t turns = PROBE_TURNS;
    (void)count(1);
    __asm__ volatile("1: addi %0, %0, -1\n bnez %0, 1b" : "+a"(turns));
    (void)count(0);
    report(node, true);
    has_greeted = true;
}

/* The messages that start a node are not counted, since a busy host may repeat them. */
static gs_err_t on_frame(gs_node_t *node, const uint8_t *bytes, size_t len)
{
    const bool is_work = len > 1 && bytes[1] != GS_MESSAGE_WELCOME && bytes[1] != GS_MESSAGE_PROVISION;
    (void)count(is_work);
    const gs_err_t err = gs_node_on_frame(node, bytes, len);
    (void)count(0);
    if (node->welcomed && !has_greeted) {
        greet(node);
    }
    return err;
}

static bool step(gs_node_t *node)
{
    if (node->phase == GS_PHASE_IDLE || node->phase >= GS_PHASE_STOPPED) {
        return false;
    }
    (void)count(1);
    const bool is_at_work = gs_node_step(node);
    (void)count(0);
    if (!is_at_work || total - reported >= REPORT_EVERY) {
        report(node, !is_at_work);
    }
    return is_at_work;
}

const gs_driver_t *gs_board_driver(gs_port_t *port)
{
    static const gs_driver_t driver = {on_frame, step};
    if (!gs_meter_is_on) {
        return NULL;
    }
    line = *port;
    port->ticks = on_ticks;
    port->send = on_send;
    port->log = on_log;
    return &driver;
}
