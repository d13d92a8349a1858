/* Rounds of many nodes, shared by threads. */
#include <string.h>
#include <time.h>

#include "gs_lend.h"
#include "gs_native_internal.h"

#define LOOKS 256u /* for work, between looks at the clock */
#define GROUP_FROM_READERS 6u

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

/* Tell a node its peers, if there is news, and ask it; returns false if it refuses its peers. */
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
    return true;
}

/* Record whether a node has done what it was asked for. */
static void note_done(gs_native_work_t *work, size_t i)
{
    const gs_node_t *node = &work->nodes[work->asked[i]]->node;
    const bool is_done = node->round == work->round &&
                         (work->type == GS_MESSAGE_COMMIT ? gs_round_is_committed(node) : node->sharing_done);
    __atomic_store_n(&work->done[i], is_done, __ATOMIC_RELEASE);
}

/* Whether a millisecond has gone by. */
static bool is_long(const struct timespec *since)
{
    struct timespec now;
    timespec_get(&now, TIME_UTC);
    const int64_t ns = (int64_t)(now.tv_sec - since->tv_sec) * 1000000000 + (now.tv_nsec - since->tv_nsec);
    return ns < 0 || ns > 1000000; /* clocks may be set back */
}

/* The size of groups for nodes that merge so many messages each. It gives all threads the same number of nodes. If a message
   would have few readers in a group, nodes merge alone, which keeps each in the cache. */
static size_t group_size(const gs_native_work_t *work, size_t messages)
{
    const size_t share = (work->count + work->threads - 1) / work->threads;
    const size_t groups = (share + GS_NATIVE_GROUP_MAX - 1) / GS_NATIVE_GROUP_MAX;
    const size_t size = (share + groups - 1) / groups;
    return messages * size >= GROUP_FROM_READERS * work->count ? size : 1;
}

/* Serve the next node or, if it merges many whole models, a group of nodes. Returns false if none was left. */
static bool serve_some(gs_native_work_t *work, gs_native_buffer_t *bench)
{
    size_t waiting[GS_NATIVE_GROUP_MAX];
    size_t count = 0;
    size_t served = 0;
    gs_native_t *native = NULL;
    do {
        const size_t i = __atomic_fetch_add(&work->begun, 1, __ATOMIC_RELAXED);
        if (i >= work->count) {
            break;
        }
        native = work->nodes[work->asked[i]];
        ++served;
        gs_native_use_bench(native, bench);
        if (work->mail) {
            gs_native_deliver(work, &native->node);
        }
        if (!ask(work, i)) {
            continue;
        }
        if (gs_native_work_until_mean(native)) {
            waiting[count++] = i;
        } else {
            note_done(work, i);
        }
    } while (count > 0 && served < group_size(work, native->group->messages));
    if (count > 0) {
        gs_native_merge_group(native->group);
    }
    for (size_t k = 0; k < count; ++k) {
        native = work->nodes[work->asked[waiting[k]]];
        gs_native_use_bench(native, bench);
        gs_native_work_off(&native->node);
        note_done(work, waiting[k]);
    }
    return served > 0;
}

bool gs_native_serve(gs_native_work_t *work)
{
    gs_native_buffer_t bench = gs_native_borrow_bench();
    struct timespec since;
    bool more;
    timespec_get(&since, TIME_UTC);
    do {
        more = serve_some(work, &bench);
    } while (more && !is_long(&since));
    gs_native_return_bench(&bench);
    return more;
}

size_t gs_native_done(const gs_native_work_t *work)
{
    size_t i = 0;
    while (i < work->count && __atomic_load_n(&work->done[i], __ATOMIC_ACQUIRE)) {
        ++i;
    }
    return i;
}

void gs_native_recount(gs_native_work_t *work)
{
    for (size_t i = 0; i < work->count; ++i) {
        note_done(work, i);
    }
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
        while (work && gs_native_serve(work)) {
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
