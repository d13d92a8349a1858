/* One node for generated rules, without the core: tests/rules/native.py sets it up, calls it and reads its memory. */
#include <string.h>

#include "bench.h"

#ifndef BYTES
#define BYTES 4096u
#endif

static gs_rules_node_t node;
static uint32_t kept[BYTES / 4], scratch[BYTES / 4];
static float importance[BYTES / 4];

void gs_rules_fail(gs_rules_node_t *view, uint32_t fault, const char *where)
{
    if (!view->failed_at) {
        view->fault = fault;
        view->failed_at = where;
    }
    view->steps = 0;
}

/* Random programs have none of these verbs: they need the core, and tests/conformance runs them there. */
void gs_rules_rank(gs_rules_node_t *view)
{
    (void)view;
}

int bench_open(uint32_t program, const uint32_t *options, const uint32_t facts[7], const uint32_t seed[2], float *w,
               const float *start)
{
    const gs_rules_class_t *own = &programs[program]->policy;
    node = (gs_rules_node_t){.nodes = facts[0],
                             .peers_max = facts[1],
                             .peers = facts[2],
                             .places = facts[2],
                             .rounds = facts[3],
                             .round = facts[4],
                             .parameters = facts[5],
                             .samples = facts[6],
                             .rate = 0.5f,
                             .floor = 0x1p-10f,
                             .first_rate = 0.75f,
                             .options = options,
                             .kept = kept,
                             .scratch = scratch,
                             .w = w,
                             .start = start,
                             .importance = importance};
    gs_rng_init(&node.rng, seed, GS_STREAM_SHARE, node.round, 3);
    memset(kept, 0, sizeof kept);
    memset(scratch, 0, sizeof scratch);
    if (own->kept_bytes(&node) > BYTES - 8 || own->scratch_bytes(&node) > BYTES - 8) {
        return -1;
    }
    if (own->start) {
        own->start(&node);
    }
    return (int)own->kept_bytes(&node);
}

void bench_see_loss(uint32_t program, float loss, float success)
{
    node.success = success;
    programs[program]->policy.see_loss(&node, loss);
}

float bench_own_weight(uint32_t program, float others)
{
    return programs[program]->policy.own_weight(&node, others);
}

const uint32_t *bench_kept(void)
{
    return kept;
}

float bench_rate(void)
{
    return node.rate;
}

const char *bench_fault(uint32_t *fault)
{
    *fault = node.fault;
    return node.failed_at;
}
