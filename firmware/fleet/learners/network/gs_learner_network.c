/* The learner `network`. It speaks the coordinator's part to its own node (SPEC.md 10.5, 15.6): there is one way through a
   round, whoever asks for it. A pacer decides when rounds happen (gs_learner_network.h). */
#include "gs_learner_network.h"
#include "../../board/gs_cosine.h"
#include "../../gs_uses.h"
#include "../bursts/gs_bursts.h"
#include "gs_node_internal.h"
#include "gs_own_rules.h"
#include "gs_periodic.h"

#define NETWORK_PIECE_MS 2u /* of work and of the rest behind it */

const gs_pacer_t *gs_pacer_of(const gs_config_t *config)
{
    return config->bursts.rounds ? GS_IF_USED(GS_USES_BURSTS, &gs_pacer_bursts)
                                 : GS_IF_USED(GS_USES_PERIODIC, &gs_pacer_periodic);
}

/* --- what outlives a restart ------------------------------------------------------------------------------------ */

static gs_err_t on_kv_put(void *ctx, uint32_t slot, const uint8_t *data, size_t len)
{
    gs_fleet_t *fleet = ctx;
    if (len > 0 && !gs_pacer_of(fleet->config)->wants_checkpoint(fleet)) {
        return GS_OK;
    }
    const gs_err_t err = gs_flash_put(&fleet->checkpoints, slot, data, len);
    gs_fleet_set_trouble(fleet, GS_TROUBLE_CHECKPOINTS, err != GS_OK);
    if (!err && len > 0) {
        fleet->has_saved = true;
        fleet->saved_ms = gs_fleet_now(fleet);
        gs_network_write_numbers(fleet);
    }
    return err;
}

static size_t on_kv_get(void *ctx, uint32_t slot, uint8_t *data, size_t capacity)
{
    return gs_flash_get(&((gs_fleet_t *)ctx)->checkpoints, slot, data, capacity);
}

static void network_on_record(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    gs_fleet_t *fleet = ctx;
    gs_undo_t *undo = &gs_network_of(fleet)->undo;
    if (kind == GS_RECORD_UNDO && len == sizeof undo->stored) {
        memcpy(undo->stored, data, len);
    } else {
        gs_pacer_of(fleet->config)->on_record(fleet, kind, data, len);
    }
}

static bool network_needs_record(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    gs_fleet_t *fleet = ctx;
    const gs_undo_t *undo = &gs_network_of(fleet)->undo;
    if (kind == GS_RECORD_UNDO) {
        return len == sizeof undo->stored && memcmp(undo->stored, data, len) == 0;
    }
    return gs_pacer_of(fleet->config)->needs_record(fleet, kind, data, len);
}

void gs_network_store(gs_fleet_t *fleet, uint8_t kind, void *held, const void *data, size_t len)
{
    if (memcmp(held, data, len) != 0) {
        (void)gs_keep_write_record(&fleet->keep, kind, data, len);
        memcpy(held, data, len);
    }
}

typedef struct {
    gs_fleet_t *fleet;
    uint8_t kind;
    const void *held;
    size_t len;
} network_record_t;

static uint32_t network_item_of(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    (void)data;
    (void)len;
    return kind == ((const network_record_t *)ctx)->kind ? 0 : GS_LOG_NO_ITEM;
}

static void network_store_item(void *ctx, uint32_t item)
{
    const network_record_t *record = ctx;
    (void)item;
    (void)gs_keep_write_record(&record->fleet->keep, record->kind, record->held, record->len);
}

void gs_network_add_missing(gs_fleet_t *fleet, uint8_t kind, const void *held, size_t len)
{
    network_record_t record = {fleet, kind, held, len};
    gs_log_add_missing(&fleet->keep.log, &(gs_log_items_t){&record, 1, network_item_of, network_store_item});
}

static void network_add_missing(void *ctx)
{
    gs_fleet_t *fleet = ctx;
    const gs_undo_t *undo = &gs_network_of(fleet)->undo;
    gs_network_add_missing(fleet, GS_RECORD_UNDO, undo->stored, sizeof undo->stored);
    gs_pacer_of(fleet->config)->add_missing(fleet);
}

/* --- the node's port -------------------------------------------------------------------------------------------- */

static void on_log(void *ctx, const char *text)
{
    const gs_fleet_t *fleet = ctx;
    fleet->port.log(fleet->port.ctx, text);
}

static void on_guard(void *ctx, bool enters)
{
    (enters ? gs_fleet_enter : gs_fleet_leave)(ctx);
}

/* Whether others shall hear what this board knows. */
static bool gives(const gs_fleet_t *fleet)
{
    return !fleet->is_new && !(fleet->trouble & GS_TROUBLE_TWIN);
}

static void on_send(void *ctx, const uint8_t *frame, size_t len)
{
    gs_fleet_t *fleet = ctx;
    const uint32_t seq = gs_load_u32(frame + 12);
    if (frame[1] == GS_MESSAGE_HELLO) {
        fleet->offered[0] = gs_load_u32(frame + GS_HEADER_BYTES + 8);
        fleet->offered[1] = gs_load_u32(frame + GS_HEADER_BYTES + 12);
    }
    if (frame[1] < GS_DATA_TYPE_MIN || !gives(fleet)) {
        return;
    }
    gs_network_reserve_number(fleet, seq);
    gs_pacer_of(fleet->config)->send(fleet, frame, len);
}

gs_err_t gs_fleet_tell(gs_fleet_t *fleet, uint8_t type, const uint8_t *payload, uint32_t len)
{
    const gs_frame_t message = {.type = type,
                                .src = GS_COORDINATOR,
                                .dst = fleet->id,
                                .round = fleet->round,
                                .seq = ++fleet->control_seq,
                                .fragments = 1,
                                .len = len,
                                .payload = payload};
    return gs_node_on_message(&fleet->node, &message);
}

void gs_fleet_set_peers(gs_fleet_t *fleet, const uint16_t *ids, uint32_t count)
{
    uint8_t *list = (uint8_t *)fleet->peers;
    if (count == fleet->peers_count && memcmp(list + 2, ids, 2 * (size_t)count) == 0) {
        return;
    }
    gs_store_u16(list, (uint16_t)count);
    memcpy(list + 2, ids, 2 * (size_t)count);
    fleet->peers_count = count;
    if (gs_fleet_tell(fleet, GS_MESSAGE_PEERS, list, 2 + 2 * count) == GS_OK) {
        gs_notes_add(fleet, GS_NOTE_PEERS, list, 2 + 2 * (size_t)count);
    }
}

/* --- starting --------------------------------------------------------------------------------------------------- */

enum { NETWORK, NODE, COPY, KEEP, PEERS, RANGES, PACER, NETWORK_PARTS = PACER + GS_PACER_PARTS };
_Static_assert(NETWORK_PARTS <= GS_LEARNER_PARTS, "a board has room for all parts");

static size_t list_network_parts(const gs_config_t *config, const gs_learning_t *learning, size_t parts[NETWORK_PARTS])
{
    parts[NETWORK] = sizeof(gs_network_t);
    parts[NODE] = gs_lean_arena_bytes(config);
    parts[COPY] = gs_answers_copy_bytes(config);
    parts[KEEP] = gs_keep_bytes(config);
    parts[PEERS] = 2 + 2 * (size_t)config->peers_max;
    parts[RANGES] = 2 * sizeof(float) * config->model.layers;
    memset(parts + PACER, 0, GS_PACER_PARTS * sizeof *parts);
    return gs_pacer_of(config)->list_parts(config, learning, parts + PACER) ? gs_parts_align(parts, NETWORK_PARTS) : 0;
}

static size_t network_bytes(const gs_config_t *config, const gs_learning_t *learning)
{
    size_t parts[NETWORK_PARTS];
    return learning->options_bytes || !gs_pacer_of(config) ? 0 : list_network_parts(config, learning, parts);
}

/* Go on from the newest checkpoint that is whole, or begin anew. */
static void welcome(gs_fleet_t *fleet)
{
    uint8_t words[4 + 2 * GS_NONCE_BYTES] = {0};
    const uint32_t from[] = {fleet->offered[0], fleet->offered[1], 0};
    memcpy(words + 4, fleet->port.nonce, GS_NONCE_BYTES);
    for (uint32_t i = 0; i < 3; ++i) {
        gs_store_u32(words, from[i]);
        if (gs_fleet_tell(fleet, GS_MESSAGE_WELCOME, words, sizeof words) == GS_OK) {
            fleet->round = from[i];
            return;
        }
    }
}

static gs_err_t network_open(gs_fleet_t *fleet, const uint8_t key[GS_KEY_BYTES])
{
    const gs_config_t *config = fleet->config;
    const gs_fleet_port_t *port = &fleet->port;
    size_t parts[NETWORK_PARTS];
    void *const *at = fleet->parts;
    (void)list_network_parts(config, &fleet->learning, parts);
    fleet->peers = at[PEERS];
    fleet->peers_count = UINT32_MAX; /* nothing was told yet */
    fleet->ranges = at[RANGES];
    const size_t checkpoint_bytes = gs_node_checkpoint_bytes(config);
    const bool keeps = gs_flash_mount(&fleet->checkpoints, &port->checkpoints, checkpoint_bytes) == GS_OK;
    const gs_port_t node_port = {.ctx = fleet,
                                 .send = on_send,
                                 .kv_put = keeps ? on_kv_put : NULL,
                                 .kv_get = keeps ? on_kv_get : NULL,
                                 .log = port->log ? on_log : NULL,
                                 .nonce = fleet->port.nonce,
                                 .rules = port->rules,
                                 .fast = port->fast,
                                 .fast_bytes = port->fast_bytes,
                                 .guard = on_guard};
    const gs_err_t err =
        gs_lean_init(&fleet->node, fleet->id, key, &node_port, fleet->image, fleet->image_len, at[NODE], parts[NODE]);
    if (err) {
        return err;
    }
    fleet->node.config.convex = true; /* in every fleet, so the image does not say it */
    gs_network_of(fleet)->first_crc = gs_answers_crc(fleet);
    gs_keep_guest_t guest = {{.ctx = fleet, .is_needed = network_needs_record}, network_on_record, network_add_missing};
    gs_network_of(fleet)->pacer = at[PACER];
    gs_pacer_of(config)->place(fleet, at + PACER, &guest.owner);
    (void)gs_update_open_samples(fleet, gs_node_room(&fleet->node), at[KEEP], guest);
    gs_fleet_set_trouble(fleet, GS_TROUBLE_CHECKPOINTS, !keeps);
    gs_network_read_numbers(fleet);
    welcome(fleet);
    if (gs_pacer_of(config)->carry) {
        gs_pacer_of(config)->carry(fleet);
    }
    (void)gs_update_finish(fleet);
    gs_node_skip_numbers(&fleet->node, fleet->reserved);
    gs_answers_open(fleet, parts[COPY] ? at[COPY] : NULL, gs_network_of(fleet)->first_crc);
    gs_pacer_of(config)->open(fleet);
    (void)gs_notes_work(fleet);
    return GS_OK;
}

/* --- rounds ----------------------------------------------------------------------------------------------------- */

bool gs_network_is_in_round(const gs_fleet_t *fleet)
{
    return fleet->stage == GS_NETWORK_LEARNING || fleet->stage == GS_NETWORK_MERGING;
}

bool gs_network_begin_round(gs_fleet_t *fleet, const gs_plan_t *plan)
{
    const gs_keep_t *keep = &fleet->keep;
    if (gs_node_take(&fleet->node, keep->features, keep->labels, keep->held_out, keep->count) != GS_OK) {
        return false;
    }
    const gs_round_note_t note = {fleet->round, keep->count, *plan};
    gs_notes_add(fleet, GS_NOTE_ROUND, &note, gs_round_note_bytes(plan));
    gs_coach_prepare(&gs_network_of(fleet)->coach, &fleet->node, plan);
    fleet->is_stepping = gs_fleet_tell(fleet, GS_MESSAGE_ROUND, NULL, 0) == GS_OK;
    fleet->stage = fleet->is_stepping ? GS_NETWORK_LEARNING : GS_NETWORK_RESTING;
    return fleet->is_stepping;
}

void gs_network_adopt(gs_fleet_t *fleet, const float *weights)
{
    gs_notes_add(fleet, GS_NOTE_ADOPT, weights, sizeof(float) * fleet->config->model.parameters);
    gs_coach_adopt(&fleet->node, weights);
    fleet->stage = GS_NETWORK_MERGING;
}

/* No frame may come between the note and the merge: a replay would not know whether it was merged. */
static void merge(gs_fleet_t *fleet)
{
    uint8_t note[5];
    gs_store_u32(note, fleet->round);
    note[4] = fleet->node.config.convex;
    gs_notes_add(fleet, GS_NOTE_MERGE, note, sizeof note);
    (void)gs_fleet_tell(fleet, GS_MESSAGE_COMMIT, NULL, 0);
    gs_pacer_of(fleet->config)->merge(fleet);
    while (gs_notes_need_progress(fleet) && gs_node_step(&fleet->node)) { /* nor before the report */
    }
    fleet->is_stepping = true;
    fleet->stage = GS_NETWORK_MERGING;
}

static uint32_t reported(const gs_fleet_t *fleet, size_t word)
{
    return gs_load_u32(fleet->node.report + 4 * word);
}

static void end_round(gs_fleet_t *fleet)
{
    fleet->heard += reported(fleet, GS_METRIC_MESSAGES_MERGED);
    ++fleet->round;
    fleet->is_new = fleet->is_new && fleet->heard == 0 && fleet->round < GS_NEW_ROUNDS;
    gs_fleet_set_trouble(fleet, GS_TROUBLE_NONSENSE,
                         reported(fleet, GS_METRIC_MESSAGES_REJECTED) || reported(fleet, GS_METRIC_DROPPED_MALFORMED));
    gs_pacer_of(fleet->config)->end_round(fleet);
}

/* --- work ------------------------------------------------------------------------------------------------------- */

static bool work_between_rounds(gs_fleet_t *fleet)
{
    gs_network_skip_used_numbers(fleet);
    if (gs_notes_work(fleet)) {
        gs_network_of(fleet)->has_noted_coach = false;
        gs_network_of(fleet)->has_noted_absent = false;
        return true;
    }
    if (gs_network_take_wish(fleet)) {
        return true;
    }
    if (fleet->asked_for & GS_ASK_WEIGHTS) {
        gs_network_begin_scoring(fleet, GS_NETWORK_ANSWERING);
    } else {
        gs_pacer_of(fleet->config)->between_rounds(fleet);
    }
    return fleet->stage != GS_NETWORK_RESTING;
}

/* Learn no more until the next start, and say why. Answers go on, with the weights of the last whole round. */
static void stop_for_rules(gs_fleet_t *fleet)
{
    char text[GS_ERROR_BYTES_MAX / 2];
    const char *parts[] = {NULL, ": ", NULL, "; this board has stopped learning"};
    size_t len = 0;
    parts[0] = gs_rules_failed_at(&fleet->node, &parts[2]);
    for (size_t i = 0; i < sizeof parts / sizeof *parts; ++i) {
        for (const char *from = parts[i]; *from && len + 1 < sizeof text; ++from) {
            text[len++] = *from;
        }
    }
    text[len] = '\0';
    if (fleet->port.log) {
        fleet->port.log(fleet->port.ctx, text);
    }
    gs_fleet_set_trouble(fleet, GS_TROUBLE_RULES, true);
    fleet->is_stepping = false;
    fleet->stage = gs_network_is_in_round(fleet) ? GS_NETWORK_RESTING : fleet->stage;
}

/* Frozen layers below all that learn count half: they need no backward pass, but a second forward one for a stand-in. */
uint64_t gs_network_products(const gs_model_t *model)
{
    uint64_t products = 0;
    bool has_gradient = false;
    for (const gs_layer_t *layer = model->layer; layer < model->layer + model->layers; ++layer) {
        const uint64_t forward = (uint64_t)layer->weights * layer->y.out * layer->x.out;
        has_gradient |= gs_layer_learns(layer);
        products += has_gradient ? forward : forward / 2;
    }
    return products;
}

/* The learning task rests for at least a tick after each piece of work, which is far longer than a small network's step.
   A burst has a deadline, so its pieces take as many steps as fit about one tick. */
static void take_steps(gs_fleet_t *fleet)
{
    const uint64_t products = gs_network_products(&fleet->config->model) * fleet->config->batch;
    const uint32_t speed = fleet->port.products_per_ms ? fleet->port.products_per_ms : GS_TRAINING_PRODUCTS_PER_MS;
    const uint32_t most = fleet->config->bursts.rounds > 0 ? NETWORK_PIECE_MS * speed : 0;
    uint64_t done = 0;
    bool is_training;
    do {
        is_training = fleet->node.phase == GS_PHASE_TRAIN;
        if (is_training && fleet->port.on_step) {
            fleet->port.on_step(fleet->port.ctx, products);
        }
        fleet->is_stepping = gs_node_step(&fleet->node);
        done += products;
    } while (is_training && fleet->is_stepping && fleet->node.phase == GS_PHASE_TRAIN && done + products <= most);
}

static bool network_work(gs_fleet_t *fleet)
{
    if (gs_rules_failed(&fleet->node) && !(fleet->trouble & GS_TROUBLE_RULES)) {
        stop_for_rules(fleet);
    }
    const gs_pacer_t *pacer = gs_pacer_of(fleet->config);
    const bool may_merge = pacer->tend(fleet);
    if (fleet->is_stepping && fleet->node.phase == GS_PHASE_SHARE && pacer->holds_share && pacer->holds_share(fleet)) {
        return false;
    }
    if (fleet->is_stepping) {
        take_steps(fleet);
    } else if (fleet->stage == GS_NETWORK_RESTING) {
        return work_between_rounds(fleet);
    } else if (fleet->stage == GS_NETWORK_LEARNING) {
        if (!may_merge) { /* Lessons must not wait in RAM meanwhile. A merge reads only held-out samples. */
            return fleet->node.n_val == 0 && gs_network_take_wish(fleet);
        }
        merge(fleet);
    } else if (fleet->stage == GS_NETWORK_MERGING) {
        end_round(fleet);
        gs_network_begin_scoring(fleet, GS_NETWORK_MEASURING);
    } else if (!gs_network_score_next(fleet)) {
        if (fleet->stage == GS_NETWORK_MEASURING) {
            gs_owner_tell_round(fleet);
        } else {
            gs_owner_tell_weights(fleet, fleet->keep.labels);
        }
        fleet->stage = GS_NETWORK_RESTING;
    }
    return true;
}

static bool network_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    return gs_pacer_of(fleet->config)->hear(fleet, bytes, len);
}

static void network_meet(gs_fleet_t *fleet, uint16_t board)
{
    gs_network_tell_resume(fleet, board);
    if (gs_pacer_of(fleet->config)->meet) {
        gs_pacer_of(fleet->config)->meet(fleet, board);
    }
}

static bool network_save(gs_fleet_t *fleet)
{
    if (fleet->stage == GS_NETWORK_RESTING && fleet->round > 0 && !gs_rules_failed(&fleet->node)) {
        fleet->has_saved = false;
        gs_memory_save(&fleet->node);
    }
    return fleet->stage == GS_NETWORK_RESTING;
}

static float network_guess(const gs_fleet_t *fleet, const uint8_t *features, gossamer_guess_t *guess)
{
    guess->round = fleet->learned.rounds;
    guess->label = (uint8_t)gs_node_guess(&fleet->learned, features, &guess->probability);
    if (gs_config_is_frugal(fleet->config) && !gs_is_finite(guess->probability)) {
        guess->round = 0; /* the weights have diverged in this round, and are replaced at its end */
    }
    if (!fleet->config->bursts.has_means) {
        return guess->probability;
    }
    const uint32_t width = fleet->config->row_bytes;
    const uint8_t *mean = gs_network_of(fleet)->coach.means + guess->label * width;
    guess->distance = 1.0f - gs_cosine_of_bytes(features, mean, width);
    return 1.0f - guess->distance;
}

static gossamer_err_t network_forget(gs_fleet_t *fleet, uint16_t board)
{
    return gs_fleet_wish_removal(fleet, board);
}

static const gs_learner_t network_in_bursts = {.bytes = network_bytes,
                                               .list_parts = list_network_parts,
                                               .open = network_open,
                                               .work = network_work,
                                               .guess = network_guess,
                                               .repair = gs_fleet_repair_keep,
                                               .hear = network_hear,
                                               .meet = network_meet,
                                               .greet = gs_bursts_greet,
                                               .accepts_greeting = gs_bursts_accepts_greeting,
                                               .hear_greeting = gs_bursts_hear_greeting,
                                               .forget = network_forget,
                                               .undo = gs_fleet_wish_undo,
                                               .check_view = gs_bursts_check_view,
                                               .has_pending = gs_calls_is_pending,
                                               .is_finished = gs_bursts_are_finished,
                                               .needs_ms = gs_visits_need_ms,
                                               .end_visit = gs_visits_end,
                                               .why_unshared = gs_bursts_why_unshared,
                                               .takes_copies = true,
                                               .trains = true};

const gs_learner_t gs_learner_network = {.bytes = network_bytes,
                                         .list_parts = list_network_parts,
                                         .open = network_open,
                                         .work = network_work,
                                         .guess = network_guess,
                                         .repair = gs_fleet_repair_keep,
                                         .save = GS_IF_USED(GS_USES_PERIODIC, network_save),
                                         .hear = network_hear,
                                         .meet = network_meet,
                                         .greet = GS_IF_USED(GS_USES_PERIODIC, gs_periodic_greet),
                                         .hear_greeting = GS_IF_USED(GS_USES_PERIODIC, gs_periodic_hear_greeting),
                                         .undo = gs_fleet_wish_undo,
                                         .in_bursts = GS_IF_USED(GS_USES_BURSTS, &network_in_bursts),
                                         .trains = true};
