#include "gs_release_trial.h"

#include "../board/gs_fleet_board.h"
#include "gs_release_halves.h"

#define FRAME_BUFFERS 20u /* about as many buffers of link.mtu_bytes as a port allocates */

/* A backbone that has these defines them in the file that the linker takes for gs_backbone. */
__attribute__((weak)) const gs_backbone_weights_t gs_backbone_weights = {0};

const gs_backbone_t *gs_release_backbone(const gs_release_t *release)
{
    static gs_backbone_t backbone;
    /* Read through volatile pointers, or gcc would use the zeros of the weak definitions that it can see. */
    const gs_backbone_t *volatile linked = &gs_backbone;
    const gs_backbone_weights_t *volatile own = &gs_backbone_weights;
    backbone = *linked;
    if (!own->load) {
        return &backbone;
    }
    const gs_layer_bytes_t *sent = release && release->ticket ? &release->layers[GS_RELEASE_WEIGHTS] : NULL;
    if (sent && sent->len > 0 && own->load(sent->bytes, sent->len) == 0) {
        backbone.crc = gs_load_u32(release->ticket + AT_BACKBONE);
    } else {
        (void)own->load(own->bytes, own->len); /* an image that needs other weights is then refused by its CRC */
    }
    return &backbone;
}

static uint32_t trial_now_ms(void *ctx)
{
    return *(const uint32_t *)ctx;
}

static void trial_send(void *ctx, const uint8_t *frame, size_t len)
{
    (void)ctx, (void)frame, (void)len;
}

static gs_err_t trial_erase(void *ctx, uint32_t offset)
{
    (void)ctx, (void)offset;
    return GS_ERR_CHECKPOINT;
}

static gs_err_t trial_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    (void)data, (void)len;
    return trial_erase(ctx, offset);
}

static gs_flash_driver_t read_only(gs_flash_driver_t driver)
{
    driver.erase = trial_erase;
    driver.program = trial_program;
    return driver;
}

typedef struct {
    const gs_os_board_t *board;
    gs_fleet_t *fleet;
    void *memory;
    size_t memory_bytes;
    gs_fleet_parts_t *parts; /* instead of `memory`, if that is NULL */
    uint32_t rounds;
    const char *(*refusal)(void); /* why the application cannot use the fleet that has started; NULL: it can */
} trial_t;

/* Run some rounds of a release; returns whether it starts and learns. */
static bool rehearse(const trial_t *trial, const gs_release_t *release, gs_score_t *score)
{
    const gs_os_board_t *real = trial->board;
    const gs_layer_bytes_t image = release->layers[GS_RELEASE_IMAGE];
    gs_fleet_t *own = trial->fleet;
    uint32_t now_ms = 0;
    const gs_fleet_port_t port = {.ctx = &now_ms,
                                  .now_ms = trial_now_ms,
                                  .send = trial_send,
                                  .samples = read_only(real->port.samples),
                                  .checkpoints = read_only(real->port.checkpoints),
                                  .rules = real->port.rules,
                                  .backbone = gs_release_backbone(release),
                                  .parts = trial->parts};
    if (gs_fleet_init(own, real->id, real->key, &port, image.bytes, image.len, trial->memory, trial->memory_bytes) ||
        trial->refusal()) {
        return false;
    }
    for (uint32_t round = 0; round < trial->rounds; ++round) {
        now_ms += 1000 * own->fleet.round_every_s;
        while (gs_fleet_work(own)) {
        }
    }
    *score = (gs_score_t){(uint16_t)own->right, (uint16_t)own->asked};
    return !(own->trouble & GS_TROUBLE_RULES);
}

/* Whether the share of right answers falls by more than `tolerance` points. Without samples nothing is worse. */
static bool is_worse(gs_score_t before, gs_score_t after, uint8_t tolerance)
{
    const uint64_t before_scaled = 100ull * before.right * after.asked;
    return before_scaled > 100ull * after.right * before.asked + (uint64_t)tolerance * before.asked * after.asked;
}

/* Not inlined: the task's stack has no room for this config beside that of gs_fleet_bytes_of. */
__attribute__((noinline)) static size_t frame_bytes_of(gs_layer_bytes_t image)
{
    gs_config_t config;
    uint32_t bad_word;
    return gs_config_load(&config, image.bytes, image.len, &bad_word) ? 0 : FRAME_BUFFERS * (size_t)config.mtu;
}

/* Returns the bytes that a release needs, with the buffers for frames in *frame_bytes; 0: its image is refused. */
static size_t memory_of(uint16_t id, const gs_release_t *release, size_t *frame_bytes, gs_fleet_parts_t *parts)
{
    const gs_layer_bytes_t image = release->layers[GS_RELEASE_IMAGE];
    uint32_t bad_word;
    *frame_bytes = frame_bytes_of(image);
    return gs_fleet_list_parts(id, image.bytes, image.len, &bad_word, parts);
}

static uint8_t judge(trial_t *trial, const gs_release_t *running, gs_release_t *candidate)
{
    const uint8_t tolerance = candidate->ticket[AT_TOLERANCE];
    const bool judges = gs_release_ticket_judge(candidate->ticket) == trial->board->id;
    size_t frames_now, frames_then;
    const size_t bytes_now = memory_of(trial->board->id, running, &frames_now, trial->parts);
    const size_t bytes_then = memory_of(trial->board->id, candidate, &frames_then, trial->parts);
    if (bytes_then == 0) {
        return GS_VERDICT_REFUSED;
    }
    const size_t more_frame_bytes = frames_then > frames_now ? frames_then - frames_now : 0;
    const size_t needed = bytes_then + more_frame_bytes;
    trial->memory_bytes = needed > bytes_now ? needed : bytes_now;
    trial->memory = gs_os_memory(trial->memory_bytes);
    trial->rounds = judges ? GS_RELEASE_TRIAL_ROUNDS : 1;
    if (!trial->memory &&
        !(trial->board->allocate_parts && trial->board->allocate_parts(trial->parts, more_frame_bytes))) {
        return GS_VERDICT_NO_MEMORY;
    }
    if (!rehearse(trial, candidate, &candidate->scores[1])) {
        return GS_VERDICT_REFUSED;
    }
    /* A round that diverges is undone, so the score of a release that cannot learn may well be good. */
    const bool diverges = gs_load_u32(trial->fleet->node.report + 4 * GS_METRIC_DIVERGED) != 0;
    if (!judges || !rehearse(trial, running, &candidate->scores[0]) || tolerance > 100) {
        return GS_VERDICT_ACCEPTED;
    }
    if (is_worse(candidate->scores[0], candidate->scores[1], tolerance)) {
        return GS_VERDICT_WORSE;
    }
    return diverges ? GS_VERDICT_DIVERGES : GS_VERDICT_ACCEPTED;
}

static const char *verdict_text(uint8_t verdict, gs_layer_bytes_t image)
{
    switch (verdict) {
    case GS_VERDICT_ACCEPTED:
        return "the new release is accepted";
    case GS_VERDICT_WORSE:
        return "the new release is rolled back: it is less accurate";
    case GS_VERDICT_DIVERGES:
        return "the new release is rolled back: its training diverges";
    case GS_VERDICT_NO_MEMORY:
        return "the new release is rolled back: it needs too much RAM";
    default:
        return gs_fleet_lacks_learner(image.bytes, image.len)
                   ? "the new release is rolled back: it has another learner; run `gossamer fleet flash`"
                   : "the new release is rolled back: this program cannot run it";
    }
}

void gs_release_hold_trial(const gs_os_board_t *board, gs_fleet_t *fleet, const char *(*refusal)(void))
{
    gs_releases_t *releases = board->releases;
    const gs_fleet_port_t *port = &board->port;
    gs_fleet_parts_t parts = {0};
    trial_t trial = {.board = board, .fleet = fleet, .parts = &parts, .refusal = refusal};
    if (gs_release_is_misplaced(releases->other, board->id)) {
        releases->other->verdict = GS_VERDICT_FOR_ANOTHER;
    }
    gs_release_void_if_failed(releases);
    if (releases->other->verdict == GS_VERDICT_FOR_ANOTHER) {
        port->log(port->ctx, "the flashed release is for another board, and is ignored; flash it onto that of --node");
        *releases->other = (gs_release_t){0}; /* so that it is received once its judge has accepted it */
    }
    if (releases->other->verdict != GS_VERDICT_ON_TRIAL) {
        return;
    }
    if (!gs_release_begin_attempt(releases)) { /* an attempt that is not counted could crash for ever */
        releases->other->verdict = GS_VERDICT_FLASH_FAILS;
        return;
    }
    const uint8_t verdict = judge(&trial, releases->running, releases->other);
    gs_release_end_attempt(releases, verdict);
    port->log(port->ctx, verdict_text(verdict, releases->other->layers[GS_RELEASE_IMAGE]));
    releases->port.restart();
}
