/* A node's start, and what it does about the frames that it gets. */
#include "exchange/gs_fifo.h"
#include "exchange/gs_frugal.h"
#include "exchange/gs_pull.h"
#include "gs_lean.h"
#include "gs_lend.h"
#include "gs_lender.h"
#include "methods/gs_liar.h"
#include "methods/gs_private.h"
#include "methods/gs_scoring.h"
#include "rules/gs_own_rules.h"

/* --- starting --------------------------------------------------------------------------------------------------- */

/* Until WELCOME the coordinator's nonce is 0, and this key nobody else's. */
static void make_session(gs_node_t *node)
{
    uint8_t key[GS_SHA256_BYTES];
    gs_hmac(&node->key, node->nonces, sizeof node->nonces, key);
    gs_hmac_init(&node->session, key, sizeof key);
}

/* Return the table that an image needs, or NULL if a node cannot do what the image asks for. */
static const gs_samplewise_t *choose_samplewise(const gs_config_t *config)
{
    if (gs_is_private(config)) {
        return gs_private_is_possible(config) ? &gs_private_training : NULL;
    }
    return gs_scoring_is_possible(config) ? &gs_scoring : NULL;
}

/* `choose` is choose_samplewise, or NULL in a program that must not link that code. */
static gs_err_t start(gs_node_t *node, uint16_t id, const uint8_t key[GS_KEY_BYTES], const gs_port_t *port,
                      const uint8_t *image, size_t image_len, void *arena, size_t arena_len, const gs_lean_t *lean,
                      const gs_samplewise_t *(*choose)(const gs_config_t *config))
{
    uint32_t bad_word;
    memset(node, 0, sizeof *node);
    const gs_err_t err = gs_config_load(&node->config, image, image_len, &bad_word);
    if (err) {
        return err;
    }
    if (!gs_config_select(&node->config, id)) {
        return GS_ERR_IMAGE_BLOCK;
    }
    if (gs_is_private(&node->config) || gs_score_follows_training(gs_score_of(&node->config))) {
        node->samplewise = choose ? choose(&node->config) : NULL;
        if (!node->samplewise) {
            return GS_ERR_CONFIG;
        }
    }
    const size_t in_flash = port->shard ? gs_memory_shard_room(&node->config) : 0;
    if (arena_len < gs_memory_bytes(&node->config, lean, NULL, NULL) - in_flash) {
        return GS_ERR_ARENA;
    }
    node->id = id;
    node->charge = 1.0f;
    node->port = *port;
    node->lean = gs_lean_of(&node->config, lean);
    node->arena = arena;
    node->arena_len = arena_len;
    gs_hmac_init(&node->key, key, GS_KEY_BYTES);
    if (port->nonce) {
        memcpy(node->nonces, port->nonce, GS_NONCE_BYTES);
    }
    make_session(node);
    node->lies = gs_liar_is(&node->config, id);
    gs_memory_lay_out(node);
    if (!gs_rules_fit(node)) {
        return GS_ERR_RULES;
    }

    gs_memory_find_checkpoints(node);
    gs_memory_start_anew(node);
    gs_node_hello(node);
    return GS_OK;
}

gs_err_t gs_node_init(gs_node_t *node, uint16_t id, const uint8_t key[GS_KEY_BYTES], const gs_port_t *port,
                      const uint8_t *image, size_t image_len, void *arena, size_t arena_len)
{
    return start(node, id, key, port, image, image_len, arena, arena_len, NULL, choose_samplewise);
}

gs_err_t gs_node_start(gs_node_t *node, uint16_t id, const uint8_t key[GS_KEY_BYTES], const gs_port_t *port,
                       const uint8_t *image, size_t image_len, void *arena, size_t arena_len, const gs_lean_t *lean)
{
    return start(node, id, key, port, image, image_len, arena, arena_len, lean, NULL);
}

void gs_node_hello(gs_node_t *node)
{
    if (node->welcomed) {
        return;
    }
    const uint32_t newest = node->slot_rounds[1] > node->slot_rounds[0];
    uint8_t hello[20 + GS_NONCE_BYTES];
    gs_store_u16(hello, (uint16_t)node->config.spec_version);
    gs_store_u16(hello + 2, GS_WIRE_VERSION);
    gs_store_u32(hello + 4, node->config.image_crc);
    gs_store_u32(hello + 8, node->slot_rounds[newest]);
    gs_store_u32(hello + 12, node->slot_rounds[!newest]);
    gs_store_u32(hello + 16, (uint32_t)node->arena_len);
    memcpy(hello + 20, node->nonces, GS_NONCE_BYTES);
    /* The payload fills the smallest frame, so the features go in the header's round, which is 0 until WELCOME. */
    node->round = GS_FEATURE_SKIP_CHECKPOINT | GS_FEATURE_RUN_ID | (uint32_t)node->run_id << GS_RUN_ID_SHIFT;
    gs_node_tell(node, GS_MESSAGE_HELLO, hello, sizeof hello);
    node->round = 0;
}

/* Whether a WELCOME names our nonce and, once there is a session, its own. */
static bool is_for_us(const gs_node_t *node, const uint8_t *nonces)
{
    const size_t count = node->welcomed ? sizeof node->nonces : GS_NONCE_BYTES;
    for (size_t i = 0; i < count; ++i) {
        if (nonces[i] != node->nonces[i]) {
            return false;
        }
    }
    return true;
}

static gs_err_t on_welcome(gs_node_t *node, uint32_t run_id, const uint8_t *payload, size_t len)
{
    const size_t secret_bytes = gs_private_secret_bytes(&node->config);
    if (len != 4 + sizeof node->nonces + secret_bytes) {
        return GS_ERR_MALFORMED;
    }
    if (!is_for_us(node, payload + 4)) {
        return GS_ERR_FRAME;
    }
    if (node->welcomed) {
        return gs_load_u32(payload) == node->state->rounds_done ? GS_OK : GS_ERR_STATE;
    }
    memcpy(node->nonces, payload + 4, sizeof node->nonces);
    memcpy(gs_private_secret(node), payload + 4 + sizeof node->nonces, secret_bytes);
    make_session(node);
    const gs_err_t err = gs_memory_continue(node, gs_load_u32(payload));
    if (!err) {
        node->welcomed = true;
        node->run_id = run_id & GS_RUN_ID_MAX;
    }
    return err;
}

/* Check the shard that is now complete and choose the validation samples (SPEC.md 4.1). */
static gs_err_t take_shard(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    const uint32_t samples = gs_load_u32(node->shard + 4);
    if (gs_load_u32(node->shard) != node->id || samples > config->shard_max ||
        node->shard_total != gs_memory_shard_bytes(config, samples)) {
        return GS_ERR_SHARD;
    }
    node->samples = config->test;
    node->samples.labels = node->shard + 8;
    node->samples.features = node->shard + node->shard_total - (size_t)samples * config->row_bytes;
    if (!gs_task_takes(&config->model, node->samples.labels, samples)) {
        return GS_ERR_SHARD;
    }
    gs_node_split(node);
    node->provisioned = true;
    return GS_OK;
}

static gs_err_t on_provision(gs_node_t *node, const uint8_t *payload, size_t len)
{
    if (len < 8) {
        return GS_ERR_MALFORMED;
    }
    const uint32_t total = gs_load_u32(payload);
    const uint32_t offset = gs_load_u32(payload + 4);
    const uint32_t piece = (uint32_t)len - 8;
    if (total < 8 || total > gs_memory_shard_bytes(&node->config, node->config.shard_max) ||
        (node->shard_held && total != node->shard_total) || offset > total || piece > total - offset) {
        return GS_ERR_SHARD;
    }
    gs_err_t err = GS_OK;
    if (!node->provisioned && offset == node->shard_held) {
        if (!node->port.shard) {
            memcpy(node->shard + offset, payload + 8, piece);
        } else if (node->port.shard_put(node->port.ctx, offset, payload + 8, piece)) {
            return GS_ERR_SHARD;
        }
        node->shard_total = total;
        node->shard_held += piece;
        if (node->shard_held == total) {
            err = take_shard(node);
            node->shard_held = err ? 0 : total;
        }
    }
    if (!err) {
        uint8_t held[4];
        gs_store_u32(held, node->shard_held);
        gs_node_tell(node, GS_MESSAGE_ACK, held, sizeof held);
    }
    return err;
}

/* Whether a round is under way and not yet being merged: the time for data. */
static bool is_open(const gs_node_t *node)
{
    return node->phase == GS_PHASE_IDLE ? node->sharing_done : node->phase < GS_PHASE_MERGE;
}

/* Take other peers; who stays keeps the window, or old frames could be said again. Both lists ascend: those who stay move
   to the front, then, from the last on, to their new places, which are never ahead of the old. */
static void change_peers(gs_node_t *node, const uint8_t *ids, uint32_t count)
{
    gs_peer_t *peers = node->peers;
    uint32_t stay = 0;
    for (uint32_t i = 0, old = 0; i < count; ++i) {
        const uint16_t id = gs_load_u16(ids + 2 * (size_t)i);
        while (old < node->state->peers && peers[old].id < id) {
            ++old;
        }
        if (old < node->state->peers && peers[old].id == id) {
            peers[stay++] = peers[old++];
        }
    }
    for (uint32_t i = count; i-- > 0;) {
        const uint16_t id = gs_load_u16(ids + 2 * (size_t)i);
        const bool stays = stay > 0 && peers[stay - 1].id == id;
        peers[i] = (gs_peer_t){.window = stays ? peers[--stay].window : (gs_window_t){0}, .id = id};
    }
    memset(peers + count, 0, (node->config.peers_max - count) * sizeof *peers);
    node->state->peers = count;
    node->state->cursor = 0;
    gs_rules_forget_peers(node);
    if (gs_rules_are_policy(&node->config)) {
        gs_rules_evict_strangers(node);
    }
}

/* The list holds the peers; on a directed graph the node's own id and its sources may follow. */
static gs_err_t on_peers(gs_node_t *node, const uint8_t *payload, size_t len)
{
    if (len < 2 || len != 2 + 2 * (size_t)gs_load_u16(payload)) {
        return GS_ERR_MALFORMED;
    }
    const uint32_t count = gs_load_u16(payload);
    if (count > node->config.peers_max) {
        return GS_ERR_PEERS;
    }
    if (!node->welcomed) {
        return GS_ERR_STATE; /* the checkpoint to come has its own list */
    }
    uint32_t peers = count; /* ids ahead of the own */
    bool same = true;
    for (uint32_t i = 0; i < count; ++i) {
        const uint16_t id = gs_load_u16(payload + 2 + 2 * (size_t)i);
        if (id == node->id && peers == count && i + 1 < count) {
            peers = i;
        } else if (id == node->id || (i > 0 && i != peers + 1 && id <= gs_load_u16(payload + 2 * (size_t)i))) {
            return GS_ERR_PEERS;
        } else {
            same = same && node->peers[i < peers ? i : i - 1].id == id;
        }
    }
    const uint32_t places = peers < count ? count - 1 : count;
    same = same && peers == node->state->peers && places == gs_node_places(node);
    if (!same && is_open(node)) {
        return GS_ERR_STATE; /* what is noted of peers goes by their places in the list */
    }
    if (!same) {
        change_peers(node, payload + 2, peers);
        for (uint32_t i = peers; i < places; ++i) {
            node->peers[i] = (gs_peer_t){.id = gs_load_u16(payload + 4 + 2 * (size_t)i), .is_source = 1};
        }
    }
    return GS_OK;
}

/* --- receiving -------------------------------------------------------------------------------------------------- */

/* The payload is empty, or the charge of the node's battery (SPEC.md 7.3). */
static gs_err_t on_round(gs_node_t *node, uint32_t round, const uint8_t *payload, size_t len)
{
    const float charge = len == 4 ? gs_load_f32(payload) : 1.0f;
    if ((len != 0 && len != 4) || !(charge >= 0.0f && charge <= 1.0f)) {
        return GS_ERR_MALFORMED;
    }
    if (len == 4 && !is_open(node)) {
        node->charge = charge;
    }
    return gs_round_begin(node, round);
}

static gs_err_t on_sync(gs_node_t *node, uint32_t round)
{
    if (round != node->round || !node->sharing_done ||
        (node->phase != GS_PHASE_IDLE && node->phase != GS_PHASE_ANSWER)) {
        return GS_ERR_STATE;
    }
    node->phase = GS_PHASE_ANSWER;
    return GS_OK;
}

static gs_err_t on_commit(gs_node_t *node, uint32_t round, const uint8_t *payload, size_t len)
{
    const bool skips_save = len == 1 && payload[0] == GS_COMMIT_SKIP_CHECKPOINT;
    if (len && !skips_save) {
        return GS_ERR_MALFORMED;
    }
    if (round != node->round) {
        return GS_ERR_STATE;
    }
    if (node->phase == GS_PHASE_MERGE || node->phase == GS_PHASE_EVALUATE) {
        return GS_OK; /* the answer is under way */
    }
    if (gs_round_is_committed(node) && node->reported) { /* after a restart the measurements are gone */
        if (node->skips_save && !skips_save) {
            node->skips_save = false;
            gs_memory_save(node);
        }
        gs_round_tell_metrics(node);
        return GS_OK;
    }
    if (!node->sharing_done || node->phase != GS_PHASE_IDLE) {
        return GS_ERR_STATE;
    }
    node->skips_save = skips_save;
    node->phase = GS_PHASE_MERGE;
    return GS_OK;
}

static gs_err_t on_control(gs_node_t *node, const gs_frame_t *frame, const uint8_t *message, size_t len)
{
    switch (frame->type) {
    case GS_MESSAGE_WELCOME:
        return on_welcome(node, frame->round >> GS_RUN_ID_SHIFT, message, len);
    case GS_MESSAGE_PROVISION:
        return on_provision(node, message, len);
    case GS_MESSAGE_PEERS:
        return on_peers(node, message, len);
    case GS_MESSAGE_ROUND:
        return on_round(node, frame->round, message, len);
    case GS_MESSAGE_COMMIT:
        return on_commit(node, frame->round, message, len);
    default:
        break;
    }
    if (len) {
        return GS_ERR_MALFORMED;
    }
    switch (frame->type) {
    case GS_MESSAGE_SYNC:
        return on_sync(node, frame->round);
    case GS_MESSAGE_STOP:
        node->phase = GS_PHASE_STOPPED;
        return GS_OK;
    default:
        return GS_ERR_MALFORMED;
    }
}

/* Whether a data frame comes in its time; a free node takes those of any round, once it has begun (SPEC.md 10.5). */
static bool is_timely(const gs_node_t *node, uint32_t round)
{
    if (node->config.pace == GS_PACE_FREE) {
        return node->phase != GS_PHASE_STOPPED && round < node->config.rounds;
    }
    return is_open(node) && round == node->round;
}

static gs_err_t drop(gs_node_t *node, uint32_t reason)
{
    ++node->counters[reason];
    return GS_ERR_FRAME;
}

/* The place of a sender among the peers (binary search) or the sources, or UINT32_MAX. */
static uint32_t find_peer(const gs_node_t *node, uint16_t id)
{
    uint32_t low = 0;
    uint32_t high = node->state->peers;
    while (low < high) {
        const uint32_t middle = (low + high) / 2;
        if (node->peers[middle].id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low < node->state->peers && node->peers[low].id == id) {
        return low;
    }
    for (uint32_t i = node->state->peers, end = gs_node_places(node); i < end; ++i) {
        if (node->peers[i].id == id) {
            return i;
        }
    }
    return UINT32_MAX;
}

static gs_err_t take_message(gs_node_t *node, const gs_frame_t *frame, uint32_t peer, const uint8_t *message,
                             size_t len)
{
    switch (frame->type) {
    case GS_MESSAGE_SEGMENT:
        return gs_config_has_slices(&node->config) ? gs_fifo_take_slice(node, peer, frame)
                                                   : gs_fifo_take(node, peer, message, len);
    case GS_MESSAGE_PULL:
        return gs_pull_take(node, peer, message, len);
    default:
        return gs_frame_is_data(frame) ? GS_ERR_MALFORMED : on_control(node, frame, message, len);
    }
}

#if GS_LANES > 1
/* Note `count` consecutive sequence numbers at once. The last of them is new. */
static void note_frames(gs_window_t *window, uint32_t last, uint32_t count)
{
    const uint64_t run = count < GS_REPLAY_WINDOW ? ((uint64_t)1 << count) - 1 : UINT64_MAX;
    gs_window_note(window, last);
    window->seen |= run << (window->greatest - last);
}
#endif

/* Take a frame that is what it says, or a whole message in the place of its last frame; `frames` and `bytes` count. */
static gs_err_t accept_frame(gs_node_t *node, const gs_frame_t *frame, uint32_t frames, uint32_t bytes)
{
    const bool data = gs_frame_is_data(frame);
    /* A broadcast comes from any teacher of a fleet, and the board has checked that it is new (SPEC.md 16.15). */
    const bool is_broadcast =
        frame->dst == GS_EVERYBODY && frame->type == GS_MESSAGE_SEGMENT && node->config.bursts.rounds > 0;
    const uint32_t peer = is_broadcast ? 0 : data ? find_peer(node, frame->src) : UINT32_MAX;
    if (!is_broadcast && (frame->dst != node->id || (data ? peer == UINT32_MAX : frame->src != GS_COORDINATOR))) {
        return drop(node, GS_METRIC_DROPPED_PEER);
    }
    if (data && !is_timely(node, frame->round)) {
        return drop(node, GS_METRIC_DROPPED_STALE);
    }
    gs_window_t *window = data ? &node->peers[peer].window : &node->state->coordinator;
    if (!is_broadcast && !gs_window_is_new(window, frame->seq)) {
        return drop(node, GS_METRIC_DROPPED_REPLAY);
    }
    const uint8_t *message = NULL;
    size_t len = 0;
    gs_take_t taken;
    if (gs_config_is_frugal(&node->config) && frame->type == GS_MESSAGE_SEGMENT) {
        taken = gs_frugal_take(node, peer, frame) ? GS_TAKE_MORE : GS_TAKE_DROPPED; /* nothing is left to do with it */
    } else if (gs_config_has_slices(&node->config) && frame->type == GS_MESSAGE_SEGMENT) {
        taken = GS_TAKE_COMPLETE;
        message = frame->payload;
        len = frame->len;
    } else {
        taken = gs_reassembly_take(&node->reassembly, frame, &message, &len);
    }
    gs_round_count_reassembly(node);
    if (taken == GS_TAKE_DROPPED) {
        return GS_ERR_FRAME;
    }
    gs_err_t err = GS_OK;
    if (taken == GS_TAKE_COMPLETE) {
        err = take_message(node, frame, peer, message, len);
    }
    if (err == GS_ERR_MALFORMED) {
        return drop(node, GS_METRIC_DROPPED_MALFORMED);
    }
    if (err == GS_ERR_FRAME) {
        return drop(node, GS_METRIC_DROPPED_REPLAY);
    }
#if GS_LANES > 1
    if (!is_broadcast) {
        note_frames(window, frame->seq, frames);
    }
#else
    for (uint32_t before = is_broadcast ? 0 : frames; before-- > 0;) {
        gs_window_note(window, frame->seq - before);
    }
#endif
    if (err) {
        return gs_node_tell_error(node, err);
    }
    node->counters[GS_METRIC_FRAMES_RECEIVED] += data ? frames : 0;
    node->counters[GS_METRIC_BYTES_RECEIVED] += data ? bytes : 0;
    return GS_OK;
}

gs_err_t gs_node_on_frame(gs_node_t *node, const uint8_t *bytes, size_t bytes_len)
{
    gs_frame_t frame;
    gs_node_begin_ticks(node);
    const gs_hmac_key_t *key = gs_node_key(node, bytes_len > 1 ? bytes[1] : 0);
    const uint32_t reason = gs_wire_parse(&frame, bytes, bytes_len, key);
    const gs_err_t err = reason ? drop(node, reason) : accept_frame(node, &frame, 1, (uint32_t)bytes_len);
    gs_node_end_ticks(node, GS_PHASE_RECEIVE);
    return err;
}

gs_err_t gs_node_on_trusted_frame(gs_node_t *node, const uint8_t *bytes, size_t bytes_len)
{
    gs_frame_t frame;
    const uint32_t reason = gs_wire_parse(&frame, bytes, bytes_len, NULL);
    return reason ? drop(node, reason) : accept_frame(node, &frame, 1, (uint32_t)bytes_len);
}

gs_err_t gs_node_on_message(gs_node_t *node, const gs_frame_t *message)
{
    const uint32_t mtu = node->config.mtu;
    const uint32_t overhead = mtu - gs_wire_room(mtu, gs_node_key(node, message->type) != NULL);
    gs_frame_t last = *message;
    last.seq += message->fragments - 1u;
    last.fragments = 1;
    node->lending = true;
    const gs_err_t err = accept_frame(node, &last, message->fragments, message->len + message->fragments * overhead);
    node->lending = false;
    node->is_small = false;
    return err;
}

#if GS_LANES > 1
gs_err_t gs_node_on_fragment(gs_node_t *node, const gs_frame_t *frame)
{
    const gs_config_t *config = &node->config;
    const uint32_t overhead = config->mtu - gs_wire_room(config->mtu, config->auth);
    uint8_t *const own_bytes = node->reassembly.bytes;
    const size_t place_bytes = node->reassembly.place_bytes;
    gs_lender_of(node)->has_fragment = true;
    node->reassembly.bytes = NULL;
    node->reassembly.place_bytes = SIZE_MAX; /* Nothing is copied, so a draft's message may have any length. */
    /* With slices, and in a frugal node, `lending` means that the frame holds a whole message. */
    node->lending = frame->fragments == 1 || !(gs_config_has_slices(config) || gs_config_is_frugal(config));
    const gs_err_t err = accept_frame(node, frame, 1, frame->len + overhead);
    gs_lender_of(node)->has_fragment = false;
    node->reassembly.bytes = own_bytes;
    node->reassembly.place_bytes = place_bytes;
    node->lending = false;
    node->is_small = false;
    return err;
}
#endif

void gs_node_note_garbage(gs_node_t *node, uint32_t runs)
{
    node->counters[GS_METRIC_DROPPED_GARBAGE] += runs;
}

bool gs_node_stopped(const gs_node_t *node)
{
    return node->phase == GS_PHASE_STOPPED;
}
