/* A node's arena, part by part, and its checkpoints (SPEC.md 12). */
#include "base/gs_crc.h"
#include "exchange/gs_fifo.h"
#include "exchange/gs_frugal.h"
#include "gs_lean.h"
#include "gs_lender.h"
#include "gs_memory_internal.h"
#include "methods/gs_policy.h"
#include "methods/gs_robust.h"
#include "methods/gs_samplewise.h"
#include "rules/gs_own_rules.h"

#define CHECKPOINT_MAGIC 0x4b435347u /* "GSCK" */

/* Ahead of the state in the arena, and of every checkpoint. */
typedef struct {
    uint32_t magic;
    uint32_t len_xor_run_id;
    uint32_t rounds;
    uint32_t image_crc;
    uint32_t id;
    uint32_t crc; /* of what follows, continued from the run id */
} checkpoint_t;
/* --- memory ----------------------------------------------------------------------------------------------------- */

static size_t aligned(size_t bytes)
{
    return (bytes + 7) / 8 * 8;
}

size_t gs_memory_shard_bytes(const gs_config_t *config, uint32_t samples)
{
    return 8 + ((size_t)samples * config->model.target_bytes + 3) / 4 * 4 + (size_t)samples * config->row_bytes;
}

static size_t message_bytes(const gs_facts_t *facts)
{
    return greater(facts->message_bytes, GS_ERROR_BYTES_MAX); /* METRICS has room of its own */
}

/* What sorting units needs, where messages name units; an author's rules may sort them for other ends. */
static size_t sorting_bytes(const gs_config_t *config, const gs_facts_t *facts)
{
    const size_t units = config->model.parameters; /* at most */
    if (facts->coding != GS_CODING_BITMAP && config->policy != GS_POLICY_RULES) {
        return 0;
    }
    return (GS_LANES > 1 ? units : (units + 31) / 32) * sizeof(uint32_t);
}

/* Room for the longest message that comes in fragments; 0 if every message fits a frame. */
static size_t reassembly_bytes(const gs_config_t *config, const gs_facts_t *facts)
{
    const size_t peers = 2 + 2 * (size_t)config->peers_max;
    const bool joins_segments = !gs_config_is_frugal(config) && !gs_config_has_slices(config);
    const size_t longest = greater(joins_segments ? facts->message_bytes : facts->pull_bytes, peers);
    return longest > gs_wire_room(gs_config_frame_bytes(config), config->auth) ? aligned(longest) : 0;
}

static uint32_t reassembly_places(const gs_config_t *config, const gs_facts_t *facts)
{
    return reassembly_bytes(config, facts) ? config->reassembly : 0;
}

static void list_parts(const gs_config_t *config, const gs_facts_t *facts, const gs_lean_t *lean,
                       gs_arena_part_t parts[PARTS])
{
    const size_t floats = config->model.parameters * sizeof(float);
    const uint32_t trained = gs_model_trained(&config->model);
    const bool frugal = gs_config_is_frugal(config);
    const size_t fifo = config->fifo;
    const size_t listed = 2 * (size_t)config->shard_max + config->batch;
    parts[PART_STATE] = (gs_arena_part_t){"state", sizeof(checkpoint_t) + sizeof(gs_state_t)};
    parts[PART_WEIGHTS] = (gs_arena_part_t){"weights", floats};
    parts[PART_OPTIMIZER] =
        (gs_arena_part_t){"optimizer", gs_optimizer_floats(&config->optimizer, trained) * sizeof(float)};
    parts[PART_RESIDUAL] = (gs_arena_part_t){"residual", config->error_feedback ? floats : 0};
    parts[PART_REFERENCE] = (gs_arena_part_t){"reference", facts->keeps_reference ? floats : 0};
    parts[PART_GAP] = (gs_arena_part_t){"gap", facts->keeps_gap ? floats : 0};
    parts[PART_VELOCITY] = (gs_arena_part_t){"velocity", config->merge_momentum > 0.0f ? floats : 0};
    parts[PART_RULES] = (gs_arena_part_t){"rules", gs_rules_kept_bytes(config)};
    parts[PART_FIFO] =
        (gs_arena_part_t){"fifo", frugal ? gs_frugal_bytes(config)
                                         : aligned(gs_fifo_list_bytes(config, facts)) + fifo * facts->message_bytes};
    parts[PART_PEERS] = (gs_arena_part_t){"peers", config->peers_max * sizeof(gs_peer_t)};
    parts[PART_START] = (gs_arena_part_t){"round start", frugal ? 0 : floats};
    const size_t gradient_floats = lean && lean->descends(config) ? 0 : trained + gs_private_floats(config);
    parts[PART_GRADIENT] = (gs_arena_part_t){"gradient", gradient_floats * sizeof(float)};
    parts[PART_AVERAGE] = (gs_arena_part_t){
        "score average", facts->keeps_average ? floats + gs_hessian_floats(config) * sizeof(float) : 0};
    /* Nothing is sent while a batch is in work, and no activation is needed after it: they share their place, also with the
       room for sorting. */
    parts[PART_ACTIVATIONS] = (gs_arena_part_t){
        "activations, outgoing", greater(greater(gs_nn_scratch_floats(&config->model, config->batch) * sizeof(float),
                                                 aligned(message_bytes(facts)) + config->mtu),
                                         sorting_bytes(config, facts))};
    parts[PART_TRANSPOSED] = (gs_arena_part_t){"transposed layer", 0};
#if defined(GS_SIMULATOR) && GS_LANES > 1 /* Only there does a node take all its steps, and all its tests, at once. */
    if (gs_model_is_perceptron(&config->model)) {
        const size_t measuring = gs_perceptron_scratch_floats(&config->model, GS_PERCEPTRON_MEASURED) * sizeof(float);
        parts[PART_ACTIVATIONS].bytes = greater(parts[PART_ACTIVATIONS].bytes, measuring);
        parts[PART_TRANSPOSED].bytes =
            gs_perceptron_transposed_floats(&config->model, &config->optimizer) * sizeof(float);
    }
#endif
    parts[PART_SHARD] = (gs_arena_part_t){"shard", gs_memory_shard_bytes(config, config->shard_max)};
    parts[PART_LISTS] = (gs_arena_part_t){"sample lists", listed * sizeof(uint16_t) + gs_private_secret_bytes(config)};
    const size_t plan_bytes = config->planned_rounds ? sizeof(gs_plan_t) : 0; /* It follows the FIFO's weights. */
    parts[PART_POLICY] = (gs_arena_part_t){"policy", aligned(facts->memory_bytes) + fifo * sizeof(float) + plan_bytes};
    parts[PART_ROBUST] = (gs_arena_part_t){"robust merge", gs_robust_bytes(config)};
#if GS_LANES > 1
    parts[PART_ROBUST].bytes = greater(parts[PART_ROBUST].bytes, gs_rules_pairs_bytes(config));
#endif
    parts[PART_REASSEMBLY] =
        (gs_arena_part_t){"reassembly", reassembly_places(config, facts) *
                                            (aligned(sizeof(gs_place_t)) + reassembly_bytes(config, facts))};
}

size_t gs_node_arena_bytes(const gs_config_t *config, gs_arena_part_t *parts, size_t *n_parts)
{
    return gs_memory_bytes(config, NULL, parts, n_parts);
}

size_t gs_memory_bytes(const gs_config_t *config, const gs_lean_t *lean, gs_arena_part_t *parts, size_t *n_parts)
{
    gs_arena_part_t all[PARTS];
    size_t sum = 0;
    const gs_facts_t facts = gs_policy_facts(config);
    list_parts(config, &facts, gs_lean_of(config, lean), all);
    for (uint32_t i = 0; i < PARTS; ++i) {
        all[i].bytes = taken(i, all[i].bytes);
        sum += all[i].bytes;
    }
    if (parts) {
        memcpy(parts, all, sizeof all);
        *n_parts = PARTS;
    }
    return sum;
}

size_t gs_node_checkpoint_bytes(const gs_config_t *config)
{
    gs_arena_part_t parts[PARTS];
    size_t sum = 0;
    const gs_facts_t facts = gs_policy_facts(config);
    list_parts(config, &facts, NULL, parts);
    for (uint32_t i = 0; i <= PART_PEERS; ++i) {
        sum += taken(i, parts[i].bytes);
    }
    return sum;
}

size_t gs_memory_shard_room(const gs_config_t *config)
{
    return taken(PART_SHARD, gs_memory_shard_bytes(config, config->shard_max));
}

size_t gs_memory_place_fast(const gs_arena_part_t parts[PARTS], uint8_t *fast, size_t fast_bytes, uint8_t *at[PARTS])
{
    static const uint8_t hot[][2] = {{PART_ACTIVATIONS, PART_ACTIVATIONS},
                                     {PART_GRADIENT, PART_GRADIENT},
                                     {PART_STATE, PART_PEERS},
                                     {PART_AVERAGE, PART_AVERAGE},
                                     {PART_START, PART_START}};
    size_t used = 0;
    for (size_t h = 0; h < sizeof hot / sizeof *hot; ++h) {
        size_t bytes = 0;
        for (uint32_t i = hot[h][0]; i <= hot[h][1]; ++i) {
            bytes += taken(i, parts[i].bytes);
        }
        if (bytes == 0 || bytes > fast_bytes - used) {
            continue;
        }
        for (uint32_t i = hot[h][0]; i <= hot[h][1]; ++i) {
            if (at) {
                at[i] = fast + used;
            }
            used += taken(i, parts[i].bytes);
        }
    }
    return used;
}

void gs_memory_lay_out(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    const gs_facts_t *facts = &node->facts;
    gs_arena_part_t parts[PARTS];
    uint8_t *at[PARTS + 1];
    node->facts = gs_policy_facts(config);
    list_parts(config, facts, node->lean, parts);
    parts[PART_SHARD].bytes = node->port.shard ? 0 : parts[PART_SHARD].bytes;
    at[0] = node->arena;
    for (uint32_t i = 0; i < PARTS; ++i) {
        at[i + 1] = at[i] + taken(i, parts[i].bytes);
#ifdef GS_SIMULATOR
        at[i + 1] = gs_lender_of(node)->bench_at[i] == GS_LENDER_IN_ARENA ? at[i + 1] : at[i];
#endif
    }
    (void)gs_memory_place_fast(parts, node->port.fast, node->port.fast_bytes, at);
    node->arena = at[PART_STATE];
#define FLOATS(part) (parts[part].bytes ? (float *)(void *)at[part] : NULL)
    node->checkpoint_bytes = gs_node_checkpoint_bytes(config);
    node->state = (gs_state_t *)(void *)(at[PART_STATE] + sizeof(checkpoint_t));
    node->w = FLOATS(PART_WEIGHTS);
    node->optimizer = FLOATS(PART_OPTIMIZER);
    node->residual = FLOATS(PART_RESIDUAL);
    node->reference = FLOATS(PART_REFERENCE);
    node->gap = FLOATS(PART_GAP);
    node->velocity = FLOATS(PART_VELOCITY);
    node->rules = at[PART_RULES];
    node->fifo_lens = (uint32_t *)(void *)at[PART_FIFO];
    node->fifo = at[PART_FIFO] + aligned(gs_fifo_list_bytes(config, facts));
    node->peers = (gs_peer_t *)(void *)at[PART_PEERS];
    node->start = FLOATS(PART_START);
    node->gradient = FLOATS(PART_GRADIENT);
    node->average = FLOATS(PART_AVERAGE);
    node->scratch = FLOATS(PART_ACTIVATIONS);
    node->transposed = FLOATS(PART_TRANSPOSED);
#undef FLOATS
    node->shard = node->port.shard ? (uint8_t *)(uintptr_t)node->port.shard : at[PART_SHARD];
    node->lists = (uint16_t *)(void *)at[PART_LISTS];
    node->policy = at[PART_POLICY];
    node->fifo_weights = (float *)(void *)(node->policy + aligned(facts->memory_bytes));
    node->robust = at[PART_ROBUST];
    node->message = at[PART_ACTIVATIONS];
    node->message_bytes = message_bytes(facts);
    node->place_bytes = facts->message_bytes;
    node->frame = node->message + aligned(node->message_bytes);
    gs_reassembly_init(&node->reassembly, (gs_place_t *)(void *)at[PART_REASSEMBLY],
                       at[PART_REASSEMBLY] + reassembly_places(config, facts) * aligned(sizeof(gs_place_t)),
                       reassembly_bytes(config, facts), reassembly_places(config, facts));
#ifdef GS_SIMULATOR
    gs_lender_use_bench(gs_lender_of(node), gs_lender_of(node)->first_bench);
#endif
}
/* --- checkpoints (SPEC.md 12) ----------------------------------------------------------------------------------- */

static void note(const gs_node_t *node, const char *text)
{
    if (node->port.log) {
        node->port.log(node->port.ctx, text);
    }
}

void gs_memory_save(gs_node_t *node)
{
    if (!node->port.kv_put) {
        return;
    }
    checkpoint_t *head = (checkpoint_t *)(void *)node->arena;
    *head = (checkpoint_t){CHECKPOINT_MAGIC,
                           (uint32_t)node->checkpoint_bytes ^ node->run_id,
                           node->state->rounds_done,
                           node->config.image_crc,
                           node->id,
                           0};
    head->crc = gs_crc32(node->run_id, node->arena + sizeof *head, node->checkpoint_bytes - sizeof *head);
    if (node->port.kv_put(node->port.ctx, node->slot, node->arena, node->checkpoint_bytes)) {
        note(node, "checkpoint not written: this round will not survive a restart");
    } else {
        node->slot_rounds[node->slot] = head->rounds;
        node->slot = !node->slot;
    }
}

/* Read a slot over the state. Returns the rounds that it holds, 0 where it is empty, damaged, another node's or of
   another experiment. A valid slot also sets the node's run id. */
static uint32_t load_checkpoint(gs_node_t *node, uint32_t slot)
{
    if (!node->port.kv_get) {
        return 0;
    }
    const size_t len = node->port.kv_get(node->port.ctx, slot, node->arena, node->checkpoint_bytes);
    const checkpoint_t *head = (const checkpoint_t *)(const void *)node->arena;
    if (len != node->checkpoint_bytes) {
        return 0;
    }
    const uint32_t run_id = head->len_xor_run_id ^ (uint32_t)len;
    if (head->magic != CHECKPOINT_MAGIC || head->image_crc != node->config.image_crc || head->id != node->id ||
        head->crc != gs_crc32(run_id, node->arena + sizeof *head, len - sizeof *head) ||
        head->rounds != node->state->rounds_done) {
        return 0;
    }
    node->run_id = run_id & GS_RUN_ID_MAX;
    return head->rounds;
}

void gs_memory_find_checkpoints(gs_node_t *node)
{
    uint32_t run_ids[2];
    for (uint32_t slot = 0; slot < 2; ++slot) {
        node->slot_rounds[slot] = load_checkpoint(node, slot);
        run_ids[slot] = node->run_id;
    }
    /* HELLO has room for one id, so an older checkpoint of another run is not offered. */
    const bool newest = node->slot_rounds[1] > node->slot_rounds[0];
    node->run_id = run_ids[newest] & GS_RUN_ID_MAX;
    if (run_ids[0] != run_ids[1]) {
        node->slot_rounds[!newest] = 0;
    }
}

void gs_memory_first_weights(gs_node_t *node)
{
    gs_nn_init(&node->config.model, node->config.init, node->config.seed, node->w);
    size_t bytes;
    const size_t own_bytes = node->config.model.parameters * sizeof(float);
    const uint8_t *starts = gs_config_block(&node->config, GS_BLOCK_STARTS, &bytes);
    const uint8_t *own = gs_config_block(&node->config, GS_BLOCK_OWN_START, &bytes);
    if (own) {
        memcpy(node->w, own + GS_OWN_START_HEAD_BYTES, own_bytes);
    } else if (starts && node->id < node->config.nodes) {
        memcpy(node->w, starts + node->id * own_bytes, own_bytes);
    }
}

/* The simulator's build leaves the FIFO's places untouched, so that its operating system need not provide them: messages
   are mostly lent there (gs_lend.h), and a place is written before it is read. */
static void clear_state(const gs_node_t *node)
{
#ifdef GS_SIMULATOR
    if (!gs_config_is_frugal(&node->config)) {
        uint8_t *behind = (uint8_t *)node->peers;
        memset(node->arena, 0, (size_t)(node->fifo - node->arena));
        memset(behind, 0, (size_t)(node->arena + node->checkpoint_bytes - behind));
        return;
    }
#endif
    memset(node->arena, 0, node->checkpoint_bytes);
}

void gs_memory_start_anew(gs_node_t *node)
{
    clear_state(node);
    gs_memory_first_weights(node);
    gs_optimizer_reset(&node->config.optimizer, gs_model_trained(&node->config.model), node->optimizer);
    if (node->reference) {
        memcpy(node->reference, node->w, node->config.model.parameters * sizeof(float));
    }
    gs_lr_init(&node->state->rate, &node->config);
    gs_rules_start_anew(node);
}

/* Forget what a slot holds: a run that starts anew must not be offered it later. */
static void forget(gs_node_t *node, uint32_t slot)
{
    if (node->slot_rounds[slot] && node->port.kv_put(node->port.ctx, slot, node->arena, 0)) {
        note(node, "an old checkpoint could not be removed");
    }
    node->slot_rounds[slot] = 0;
}

/* Continue from `rounds`; the control sequences belong to this start of the node and stay. The other slot is the next
   to be written: it is either older, or newer than what all nodes hold. */
gs_err_t gs_memory_continue(gs_node_t *node, uint32_t rounds)
{
    const gs_window_t coordinator = node->state->coordinator;
    const uint32_t control_seq = node->state->control_seq;
    const uint32_t slot = node->slot_rounds[1] == rounds;
    gs_err_t err = GS_OK;
    if (rounds == 0) {
        forget(node, 0);
        forget(node, 1);
        gs_memory_start_anew(node);
    } else if (node->slot_rounds[slot] != rounds || load_checkpoint(node, slot) != rounds) {
        err = GS_ERR_CHECKPOINT;
        gs_memory_start_anew(node);
    } else {
        node->slot = !slot;
        node->round = rounds - 1;
    }
    node->state->coordinator = coordinator;
    node->state->control_seq = control_seq;
    return err;
}
