/* Rounds of many nodes, shared by threads. */
#include <string.h>
#include <time.h>

#include "gs_lend.h"
#include "gs_native_internal.h"

#define LOOKS 256u /* for work, between looks at the clock */

/* Hand a node a control message. */
static gs_err_t control(gs_node_t *node, uint8_t type, uint32_t round, uint32_t seq, const uint8_t *payload,
                        uint32_t len)
{
    const gs_frame_t message = {.type = type,
                                .src = GS_COORDINATOR,
                                .dst = node->id,
                                .round = round,
                                .seq = seq,
                                .fragments = 1,
                                .len = len,
                                .payload = payload};
    return gs_node_on_message(node, &message);
}

/* Tell a node its peers, if there is news, and ask it; returns whether it has done what it was asked for. */
static bool ask(const gs_native_work_t *work, size_t i)
{
    gs_native_t *native = work->nodes[work->asked[i]];
    gs_node_t *node = &native->node;
    const uint32_t seq = work->seqs[node->id];
    if (work->type == GS_MESSAGE_ROUND) { /* nobody reads the last one's messages; their place is still in the cache */
        gs_native_put_aside(native);
    }
    node->port.send_message = gs_native_on_send_message;
    if (work->peers) {
        const uint8_t *peers = work->peers + work->peers_at[i];
        if (control(node, GS_MESSAGE_PEERS, work->round, seq - 1, peers, 2 + 2u * gs_load_u16(peers))) {
            return false;
        }
    }
    (void)control(node, work->type, work->round, seq, NULL, 0);
    gs_native_work_off(node);
    return node->round == work->round &&
           (work->type == GS_MESSAGE_COMMIT ? gs_round_is_committed(node) : node->sharing_done);
}

/* Let a node work elsewhere: `bench` has the place of the part that began at `from`. */
static void move_to(gs_node_t *node, const uint8_t *from, uint8_t *bench)
{
    float **const floats[] = {&node->start, &node->gradient, &node->average, &node->scratch, &node->floats};
    uint8_t **const bytes[] = {&node->message, &node->frame};
    for (size_t i = 0; i < sizeof floats / sizeof *floats; ++i) {
        *floats[i] = *floats[i] ? (float *)(void *)(bench + ((const uint8_t *)*floats[i] - from)) : NULL;
    }
    for (size_t i = 0; i < sizeof bytes / sizeof *bytes; ++i) {
        *bytes[i] = bench + (*bytes[i] - from);
    }
}

/* Whether a node can work at a bench: not if its parts have other sizes, nor if it needs them from one question to the next. */
static bool fits_bench(const gs_native_t *native)
{
    const gs_rules_t *rules = native->node.port.rules;
    return native->bench_bytes != 0 && !(rules && rules->policy.needs_start);
}

/* Ask at the bench that a thread has for all nodes, so that it stays in the cache. */
static bool ask_at(uint8_t *bench, const gs_native_work_t *work, size_t i)
{
    gs_node_t *node = &work->nodes[work->asked[i]]->node;
    uint8_t *own = (uint8_t *)node->start;
    if (!bench || !fits_bench(work->nodes[work->asked[i]])) {
        return ask(work, i);
    }
    move_to(node, own, bench);
    const bool is_done = ask(work, i);
    move_to(node, bench, own);
    return is_done;
}

size_t gs_native_take(gs_native_t *native, const uint8_t *frame, size_t len, gs_native_buffer_t *bench, bool trusting)
{
    gs_node_t *node = &native->node;
    uint8_t *own = (uint8_t *)node->start;
    uint8_t *shared = NULL;
    if (fits_bench(native)) {
        bench->len = 0;
        shared = gs_native_extend_or_die(bench, native->bench_bytes);
        move_to(node, own, shared);
    }
    node->port.send_message = trusting ? gs_native_on_send_trusted : NULL;
    const bool is_trusted = trusting || (len > 1 && frame[1] < GS_DATA_TYPE_MIN);
    (void)(is_trusted ? gs_node_on_trusted_frame : gs_node_on_frame)(node, frame, len);
    gs_native_work_off(node);
    if (shared) {
        move_to(node, shared, own);
    }
    gs_native_end_start(native);
    return native->sent.len;
}

void gs_native_free_bench(gs_native_buffer_t *bench)
{
    gs_aligned_free(bench->bytes);
    *bench = (gs_native_buffer_t){0};
}

/* Whether a millisecond has gone by. */
static bool is_long(const struct timespec *since)
{
    struct timespec now;
    timespec_get(&now, TIME_UTC);
    const int64_t ns = (int64_t)(now.tv_sec - since->tv_sec) * 1000000000 + (now.tv_nsec - since->tv_nsec);
    return ns < 0 || ns > 1000000; /* clocks may be set back */
}

static bool serve(gs_native_work_t *work, size_t most, uint8_t *bench)
{
    struct timespec since;
    timespec_get(&since, TIME_UTC);
    for (bool more = true; more; more = --most > 0 && !is_long(&since)) {
        const size_t i = __atomic_fetch_add(&work->begun, 1, __ATOMIC_RELAXED);
        if (i >= work->count) {
            return false;
        }
        if (work->mail) {
            const int64_t *cuts = work->mail->cuts + work->asked[i];
            gs_native_deliver(work, work->mail->by_node + cuts[0], (size_t)(cuts[1] - cuts[0]));
        }
        const bool is_done = ask_at(bench, work, i);
        __atomic_store_n(&work->done[i], is_done, __ATOMIC_RELEASE);
    }
    return true;
}

/* Benches that no thread is using. An allocator would give a large one back to the operating system, and mapping its pages
   again in every round takes as long as training in them. Each has its size in a line ahead of it. */
#define SPARE_BENCHES 64u
static uint8_t *spare_benches[SPARE_BENCHES];

static uint8_t *take_spare(size_t i)
{
    const bool is_there = __atomic_load_n(&spare_benches[i], __ATOMIC_RELAXED) != NULL;
    return is_there ? __atomic_exchange_n(&spare_benches[i], NULL, __ATOMIC_ACQUIRE) : NULL;
}

static uint8_t *take_bench(size_t bytes)
{
    for (size_t i = 0; i < SPARE_BENCHES; ++i) {
        uint8_t *spare = take_spare(i);
        if (spare && memcmp(spare, &bytes, sizeof bytes) == 0) {
            return spare + GS_ALIGNED_BYTES;
        }
        gs_aligned_free(spare);
    }
    uint8_t *made = gs_aligned_new(GS_ALIGNED_BYTES + bytes);
    if (!made) {
        abort(); /* as where there is no room for what is sent */
    }
    memcpy(made, &bytes, sizeof bytes);
    return made + GS_ALIGNED_BYTES;
}

static void keep_bench(uint8_t *bench)
{
    uint8_t *left = bench - GS_ALIGNED_BYTES;
    for (size_t i = 0; left && i < SPARE_BENCHES; ++i) {
        left = __atomic_exchange_n(&spare_benches[i], left, __ATOMIC_ACQ_REL);
    }
    gs_aligned_free(left);
}

void gs_native_free_spare_benches(void)
{
    for (size_t i = 0; i < SPARE_BENCHES; ++i) {
        gs_aligned_free(take_spare(i));
    }
}

bool gs_native_serve(gs_native_work_t *work, size_t most)
{
    if (work->count == 0) {
        return false;
    }
    const size_t bytes = work->nodes[work->asked[0]]->bench_bytes; /* alike for all, or 0 */
    if (bytes == 0) {
        return serve(work, most, NULL);
    }
    uint8_t *bench = take_bench(bytes);
    const bool more = serve(work, most, bench);
    keep_bench(bench);
    return more;
}

size_t gs_native_done(const gs_native_work_t *work, size_t from)
{
    while (from < work->count && __atomic_load_n(&work->done[from], __ATOMIC_ACQUIRE)) {
        ++from;
    }
    return from;
}

size_t gs_native_call(gs_native_desk_t *desk, size_t wanted)
{
    size_t here = __atomic_load_n(&desk->helpers, __ATOMIC_SEQ_CST);
    while (here < wanted &&
           !__atomic_compare_exchange_n(&desk->helpers, &here, wanted, false, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST)) {
    }
    return here < wanted ? wanted - here : 0;
}

void gs_native_help(gs_native_desk_t *desk)
{
    size_t seen = 0;
    struct timespec since;
    timespec_get(&since, TIME_UTC);
    for (uint32_t looks = 1;; ++looks) {
        const size_t offers = __atomic_load_n(&desk->offers, __ATOMIC_SEQ_CST);
        if (offers == seen) {
            if (looks % LOOKS || !is_long(&since)) {
                continue;
            }
            /* Who leaves says so, and looks once more; who offers work does so first, and then counts the helpers. */
            __atomic_fetch_sub(&desk->helpers, 1, __ATOMIC_SEQ_CST);
            if (__atomic_load_n(&desk->offers, __ATOMIC_SEQ_CST) == seen) {
                return;
            }
            __atomic_fetch_add(&desk->helpers, 1, __ATOMIC_SEQ_CST);
            continue;
        }
        /* Who withdraws the work first takes it away and then looks for readers; who reads it says so first. */
        __atomic_fetch_add(&desk->readers, 1, __ATOMIC_SEQ_CST);
        gs_native_work_t *work = __atomic_load_n(&desk->work, __ATOMIC_SEQ_CST);
        while (work && gs_native_serve(work, SIZE_MAX)) {
            work = __atomic_load_n(&desk->work, __ATOMIC_SEQ_CST); /* NULL after an interrupt */
        }
        __atomic_fetch_sub(&desk->readers, 1, __ATOMIC_SEQ_CST);
        seen = offers;
        timespec_get(&since, TIME_UTC);
    }
}

void gs_native_offer(gs_native_desk_t *desk, gs_native_work_t *work)
{
    __atomic_store_n(&desk->work, work, __ATOMIC_SEQ_CST);
    __atomic_fetch_add(&desk->offers, 1, __ATOMIC_SEQ_CST);
}

bool gs_native_withdraw(gs_native_desk_t *desk)
{
    struct timespec since;
    timespec_get(&since, TIME_UTC);
    __atomic_store_n(&desk->work, NULL, __ATOMIC_SEQ_CST);
    for (uint32_t looks = 1; __atomic_load_n(&desk->readers, __ATOMIC_SEQ_CST); ++looks) {
        if (looks % LOOKS == 0 && is_long(&since)) {
            return false;
        }
    }
    return true;
}
