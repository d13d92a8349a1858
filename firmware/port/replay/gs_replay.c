#include "gs_replay.h"

#include "gs_bytes.h"
#include "gs_fleet.h"
#include "gs_frugal.h"
#include "gs_node_internal.h"
#include "gs_own_rules.h"
#include "learners/network/gs_coach.h"

enum { ID, IMAGE_CRC, ROUNDS, CONTROL_SEQ, AGE, CHAPTER_WORDS };

/* Where the build has no rules of an author. */
__attribute__((weak)) const gs_rules_t gs_rules = {0};

struct gs_replay {
    const uint8_t *image;
    size_t image_len;
    void (*send)(const uint8_t *frame, size_t len);
    gs_node_t node;
    gs_coach_t coach;
    size_t arena_len;
    uint8_t *labels;
    uint8_t *held_out;
    uint32_t control_seq;
    bool is_paused;   /* the next frame came in the middle of a round, where the node is now */
    float *reported;  /* a frugal node's weights at the end of its last round; frames change them at any time */
    float *former;    /* the weights that a burst rehearses */
    uint64_t arena[]; /* then both sets of weights, the coach's memory, labels and marks */
};

/* Enough for any node of the image. */
static size_t arena_bytes(const gs_config_t *config)
{
    return gs_node_arena_bytes(config, NULL, NULL) + (gs_frugal_bytes(config) + 7) / 8 * 8;
}

static size_t weights_bytes(const gs_config_t *config)
{
    return config->model.parameters * sizeof(float);
}

size_t gs_replay_bytes(const uint8_t *image, size_t image_len)
{
    gs_config_t config;
    uint32_t bad_word;
    if (gs_config_load(&config, image, image_len, &bad_word)) {
        return 0;
    }
    return sizeof(gs_replay_t) + arena_bytes(&config) + 2 * weights_bytes(&config) + gs_coach_bytes(&config) +
           2 * (size_t)config.shard_max;
}

gs_replay_t *gs_replay_begin(void *memory, const uint8_t *image, size_t image_len,
                             void (*send)(const uint8_t *frame, size_t len))
{
    gs_replay_t *replay = memory;
    gs_config_t config;
    uint32_t bad_word;
    (void)gs_config_load(&config, image, image_len, &bad_word);
    replay->image = image;
    replay->image_len = image_len;
    replay->send = send;
    replay->arena_len = arena_bytes(&config);
    replay->reported = (float *)(void *)((uint8_t *)replay->arena + replay->arena_len);
    replay->node.config = config;
    replay->former = replay->reported + config.model.parameters;
    gs_coach_open(&replay->coach, &replay->node.config, replay->former + config.model.parameters);
    replay->labels = (uint8_t *)replay->former + weights_bytes(&config) + gs_coach_bytes(&config);
    replay->held_out = replay->labels + config.shard_max;
    return replay;
}

const float *gs_replay_weights(const gs_replay_t *replay)
{
    return replay->node.config.frugal ? replay->reported : replay->node.w;
}

const float *gs_replay_classifier(gs_replay_t *replay)
{
    if (!replay->node.config.bursts.has_means) {
        return gs_replay_weights(replay);
    }
    gs_coach_classifier(&replay->coach, replay->node.w, replay->reported);
    return replay->reported;
}

static void keep_weights(gs_replay_t *replay)
{
    memcpy(replay->reported, replay->node.w, weights_bytes(&replay->node.config));
}

static void work_off(gs_node_t *node)
{
    while (gs_node_step(node)) {
    }
}

/* Let the node work until it is where a note PROGRESS says; returns whether it came there. */
static bool work_until(gs_node_t *node, uint32_t phase, uint32_t cursor)
{
    while ((node->phase != phase || node->cursor != cursor) && gs_node_step(node)) {
    }
    return node->phase == phase;
}

static void on_send(void *ctx, const uint8_t *frame, size_t len)
{
    if (frame[1] >= GS_DATA_TYPE_MIN) {
        ((const gs_replay_t *)ctx)->send(frame, len);
    }
}

/* Say something as the board's pilot did, and let the node do all it has to. A round waits for the next note, as frames
   may have come during it. */
static bool tell(gs_replay_t *replay, uint8_t type, uint32_t round, const uint8_t *payload, size_t len)
{
    const gs_frame_t message = {.type = type,
                                .src = GS_COORDINATOR,
                                .dst = replay->node.id,
                                .round = round,
                                .seq = ++replay->control_seq,
                                .fragments = 1,
                                .len = (uint32_t)len,
                                .payload = payload};
    const gs_err_t err = gs_node_on_message(&replay->node, &message);
    if (type != GS_MESSAGE_ROUND) {
        work_off(&replay->node);
    }
    if (type == GS_MESSAGE_WELCOME || type == GS_MESSAGE_COMMIT) {
        keep_weights(replay);
    }
    return err == GS_OK;
}

static bool begin_chapter(gs_replay_t *replay, const uint8_t *words)
{
    const gs_port_t port = {.ctx = replay, .send = on_send, .rules = &gs_rules};
    const uint8_t key[GS_KEY_BYTES] = {0};
    const uint8_t welcome[4 + 2 * GS_NONCE_BYTES] = {0};
    if (gs_node_init(&replay->node, gs_load_u16(words + 4 * ID), key, &port, replay->image, replay->image_len,
                     replay->arena, replay->arena_len)) {
        return false;
    }
    replay->control_seq = gs_load_u32(words + 4 * CONTROL_SEQ);
    replay->node.reassembly.age = gs_load_u32(words + 4 * AGE);
    return tell(replay, GS_MESSAGE_WELCOME, 0, welcome, sizeof welcome);
}

static bool restore(void *part, size_t part_len, const uint8_t *data, size_t len)
{
    if (len == part_len) {
        memcpy(part, data, len);
    }
    return len == part_len;
}

static bool take_sample(gs_replay_t *replay, const uint8_t *data, size_t len)
{
    const size_t row_bytes = replay->node.config.row_bytes;
    if (len != 4 + row_bytes || gs_load_u16(data) >= replay->node.config.shard_max) {
        return false;
    }
    const uint32_t place = gs_load_u16(data);
    replay->labels[place] = data[2];
    replay->held_out[place] = data[3];
    memcpy(gs_node_room(&replay->node) + place * row_bytes, data + 4, row_bytes);
    return true;
}

/* A journal may be damaged. */
static bool can_rehearse(const gs_replay_t *replay, const gs_plan_t *plan)
{
    return replay->coach.rehearsal.absent && plan->attendance >= 0.0f && plan->attendance <= 1.0f;
}

static bool can_correct(const gs_replay_t *replay, const gs_round_note_t *note)
{
    const gs_plan_t *plan = &note->plan;
    bool is_sound =
        replay->coach.rows && plan->corrections <= GS_PLAN_CORRECTIONS_MAX && plan->pressed <= plan->corrections;
    for (uint32_t i = 0; is_sound && i < plan->corrections; ++i) {
        is_sound = plan->corrected[i] < note->samples;
    }
    return is_sound;
}

/* The note lacks the outlines if the round uses none. */
static bool take_absent(const gs_replay_t *replay, const uint8_t *data, size_t len)
{
    gs_absent_t *absent = replay->coach.rehearsal.absent;
    const size_t bytes = len == sizeof *absent ? len : gs_rehearsal_absent_bytes(&replay->node.config);
    return absent && restore(absent, bytes, data, len);
}

/* Firmware before release 0.9.0 noted no plan. */
static bool begin_round(gs_replay_t *replay, const uint8_t *data, size_t len)
{
    gs_node_t *node = &replay->node;
    gs_round_note_t note = {0};
    if (len != sizeof note && len != GS_ROUND_NOTE_CORRECTED_BYTES && len != GS_ROUND_NOTE_ADAPTIVE_BYTES &&
        len != GS_ROUND_NOTE_PLAIN_BYTES && len != offsetof(gs_round_note_t, plan)) {
        return false;
    }
    memcpy(&note, data, len);
    if (gs_node_take(node, gs_node_room(node), replay->labels, replay->held_out, note.samples) != GS_OK) {
        return false;
    }
    if (len >= GS_ROUND_NOTE_PLAIN_BYTES) {
        if (note.plan.local_steps > UINT16_MAX ||
            (len >= GS_ROUND_NOTE_CORRECTED_BYTES && !can_correct(replay, &note)) ||
            (gs_rehearsal_is_planned(&note.plan) && !can_rehearse(replay, &note.plan))) {
            return false;
        }
        gs_coach_prepare(&replay->coach, node, &note.plan);
    }
    return tell(replay, GS_MESSAGE_ROUND, note.round, NULL, 0);
}

bool gs_replay_note(gs_replay_t *replay, uint32_t kind, const uint8_t *data, size_t len)
{
    gs_node_t *node = &replay->node;
    if (kind != GS_NOTE_CHAPTER && !node->welcomed) {
        return false;
    }
    if (kind != GS_NOTE_CHAPTER && kind != GS_NOTE_PROGRESS && kind != GS_NOTE_BURST && !replay->is_paused) {
        work_off(node);
    }
    replay->is_paused = kind == GS_NOTE_PROGRESS;
    switch (kind) {
    case GS_NOTE_PROGRESS:
        return len == 8 && work_until(node, gs_load_u32(data), gs_load_u32(data + 4));
    case GS_NOTE_CHAPTER:
        return len == 4 * CHAPTER_WORDS && begin_chapter(replay, data);
    case GS_NOTE_STATE:
        return restore(node->arena, node->checkpoint_bytes, data, len);
    case GS_NOTE_FRAGMENTS:
        return restore(node->reassembly.places, gs_notes_fragments_bytes(&node->reassembly), data, len);
    case GS_NOTE_SAMPLE:
        return len == 4 || take_sample(replay, data, len); /* ROUND says how many places are in use */
    case GS_NOTE_PEERS:
        return tell(replay, GS_MESSAGE_PEERS, 0, data, len);
    case GS_NOTE_ROUND:
        return begin_round(replay, data, len);
    case GS_NOTE_MEANS:
        return restore(replay->coach.counts, gs_coach_noted_bytes(&node->config), data, len);
    case GS_NOTE_FORMER:
        replay->coach.rehearsal.former = replay->former;
        return restore(replay->former, weights_bytes(&node->config), data, len);
    case GS_NOTE_ABSENT:
        return take_absent(replay, data, len);
    case GS_NOTE_ADOPT:
        if (len != weights_bytes(&node->config)) {
            return false;
        }
        gs_coach_adopt(node, data);
        return true;
    case GS_NOTE_FRAME:
        (void)gs_node_on_frame(node, data, len); /* the board may have refused it, too */
        return true;
    case GS_NOTE_MERGE:
        node->config.convex = len == 5 && data[4]; /* older firmware wrote only the round */
        return (len == 4 || len == 5) && tell(replay, GS_MESSAGE_COMMIT, gs_load_u32(data), NULL, 0);
    default:
        return kind == GS_NOTE_REPORT || kind == GS_NOTE_BURST;
    }
}
