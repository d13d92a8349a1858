/* Starts a board with the learner that its image names, and gives each part its turn to work (SPEC.md 15.11). */
#include "asking/gs_asking.h"
#include "board/gs_fleet_board.h"
#include "board/gs_row.h"
#include "gs_nn.h"
#include "gs_uses.h"
#include "outputs/gs_outputs.h"
#include "regions/gs_regions.h"

/* A build for one fleet names its learner, so that the linker drops the others. */
#ifdef GS_ONLY_LEARNER
#define LEARNER_ENTRY(NAME, name) \
    [GS_LEARNER_##NAME] = GS_LEARNER_##NAME == GS_ONLY_LEARNER ? &gs_learner_##name : NULL,
#else
#define LEARNER_ENTRY(NAME, name) [GS_LEARNER_##NAME] = &gs_learner_##name,
#endif
static const gs_learner_t *const learners[] = {GS_EACH_LEARNER(LEARNER_ENTRY)};

/* --- starting ----------------------------------------------------------------------------------------------------- */

enum {
    PART_LEARNER, /* the first of its parts */
    PART_SENSING = GS_LEARNER_PARTS,
    PART_ROOM,
    PART_WISHED,
    PART_ASKING,
    PART_OUTPUTS,
    PART_GOSSIP,
    PART_ROWS,
    PART_REGIONS,
    BOARD_PARTS
};
_Static_assert(BOARD_PARTS == GS_FLEET_PARTS, "gs_fleet_parts_t has all parts");

static const gs_learner_t *learner_of(const gs_learning_t *learning, const gs_config_t *config)
{
    const gs_learner_t *learner = learning->kind < sizeof learners / sizeof *learners ? learners[learning->kind] : NULL;
    return learner && config->bursts.rounds ? learner->in_bursts : learner;
}

static size_t greater(size_t a, size_t b)
{
    return a > b ? a : b;
}

/* Fill the bytes of each part; returns their sum. */
static size_t list_parts(const gs_config_t *config, const gs_fleet_config_t *fleet, const gs_learning_t *learning,
                         size_t parts[BOARD_PARTS])
{
    const size_t answer_floats = greater(gs_nn_scratch_floats(&config->model, 1), config->model.values);
    const gs_learner_t *learner = learner_of(learning, config);
    memset(parts, 0, GS_LEARNER_PARTS * sizeof *parts);
    if (learner->list_parts) {
        (void)learner->list_parts(config, learning, parts);
    } else {
        parts[PART_LEARNER] = learner->bytes(config, learning);
    }
    parts[PART_SENSING] = gs_fleet_sensing_bytes(fleet);
    parts[PART_ROOM] = sizeof(float) * answer_floats;
    parts[PART_WISHED] = GS_FLEET_WISHES * gs_fleet_window_bytes(fleet);
    (void)gs_asking_bytes(config, &parts[PART_ASKING]);
    parts[PART_OUTPUTS] = gs_outputs_bytes(config);
    parts[PART_GOSSIP] = sizeof(gs_gossip_t);
    parts[PART_ROWS] = gs_row_bytes(config, fleet);
    parts[PART_REGIONS] = gs_regions_bytes(config);
    return gs_parts_align(parts, BOARD_PARTS);
}

/* Read the block LEARNER; returns whether this firmware has the learner, and the learner takes its options. */
static bool load_learning(gs_learning_t *learning, const gs_config_t *config)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_LEARNER, &bytes);
    *learning = (gs_learning_t){.kind = GS_LEARNER_NETWORK};
    if (block && bytes < 8) {
        return false;
    }
    if (block) {
        *learning = (gs_learning_t){gs_load_u32(block), gs_load_f32(block + 4), block + 8, bytes - 8, false};
    }
    return learner_of(learning, config) && learning->unknown_below >= 0.0f && learning->unknown_below <= 1.0f;
}

static bool takes_asking(const gs_learning_t *learning, const gs_config_t *config)
{
    size_t bytes;
    return gs_asking_bytes(config, &bytes) && (bytes == 0 || learner_of(learning, config)->trains);
}

static gs_err_t load(uint16_t id, gs_config_t *config, gs_fleet_config_t *fleet, gs_learning_t *learning,
                     const uint8_t *image, size_t image_len, uint32_t *bad_word)
{
    gs_err_t err = gs_config_load(config, image, image_len, bad_word);
    err = err || gs_config_select(config, id) ? err : GS_ERR_IMAGE_BLOCK;
    err = err || config->model.task == GS_TASK_CLASSIFICATION ? err : GS_ERR_IMAGE_BLOCK; /* boards only classify */
    err = err ? err : gs_fleet_config_load(fleet, config, bad_word);
    err = err || (load_learning(learning, config) && takes_asking(learning, config)) ? err : GS_ERR_CONFIG;
    err = err || gs_pins_load(&(gs_pins_t){0}, config, id) ? err : GS_ERR_IMAGE_BLOCK;
    if (!err && learner_of(learning, config)->takes_copies) {
        fleet->copies = gs_front_get(fleet->front)->plan(fleet).copies;
    }
    learning->has_signatures = !err && gs_front_get(fleet->front)->plan(fleet).has_signature;
    return err || learner_of(learning, config)->bytes(config, learning) > 0 ? err : GS_ERR_CONFIG;
}

bool gs_fleet_lacks_learner(const uint8_t *image, size_t image_len)
{
    gs_config_t config;
    gs_learning_t learning;
    uint32_t bad_word;
    return gs_config_load(&config, image, image_len, &bad_word) == GS_OK && !load_learning(&learning, &config) &&
           learning.kind < sizeof learners / sizeof *learners && !learners[learning.kind];
}

size_t gs_fleet_bytes(const uint8_t *image, size_t image_len, uint32_t *bad_word)
{
    return gs_fleet_bytes_of(GS_COORDINATOR, image, image_len, bad_word);
}

size_t gs_fleet_bytes_of(uint16_t id, const uint8_t *image, size_t image_len, uint32_t *bad_word)
{
    return gs_fleet_list_parts(id, image, image_len, bad_word, NULL);
}

size_t gs_fleet_list_parts(uint16_t id, const uint8_t *image, size_t image_len, uint32_t *bad_word,
                           gs_fleet_parts_t *parts)
{
    gs_config_t config;
    gs_fleet_config_t fleet;
    gs_learning_t learning;
    size_t bytes[BOARD_PARTS];
    if (load(id, &config, &fleet, &learning, image, image_len, bad_word)) {
        return 0;
    }
    const size_t sum = list_parts(&config, &fleet, &learning, bytes);
    for (uint32_t i = 0; parts && i < BOARD_PARTS; ++i) {
        parts->bytes[i] = greater(parts->bytes[i], bytes[i]);
    }
    return sum;
}

/* Find and clear the port's parts; returns whether each is large enough. An empty part still gets a valid address. */
static bool clear_parts(const gs_fleet_parts_t *given, const size_t parts[BOARD_PARTS], void *at[BOARD_PARTS])
{
    for (uint32_t i = 0; i < BOARD_PARTS; ++i) {
        if (!given || given->bytes[i] < parts[i]) {
            return false;
        }
        at[i] = given->at[parts[i] ? i : PART_LEARNER];
        memset(at[i], 0, parts[i]);
    }
    return true;
}

/* The key of the frames between boards. Only those with the same model can hear each other: it is made of both. */
static void derive_key(const gs_fleet_config_t *fleet, const uint8_t key[GS_KEY_BYTES],
                       uint8_t data_key[GS_SHA256_BYTES])
{
    uint8_t model[4];
    gs_hmac_key_t fleet_key;
    gs_store_u32(model, fleet->model);
    gs_hmac_init(&fleet_key, key, GS_KEY_BYTES);
    gs_hmac(&fleet_key, model, sizeof model, data_key);
}

gs_err_t gs_fleet_init(gs_fleet_t *fleet, uint16_t id, const uint8_t key[GS_KEY_BYTES], const gs_fleet_port_t *port,
                       const uint8_t *image, size_t image_len, void *memory, size_t memory_len)
{
    gs_config_t *config = &fleet->node.config; /* which a network's node reads again */
    uint32_t bad_word;
    size_t parts[BOARD_PARTS];
    void *at[BOARD_PARTS];
    uint8_t data_key[GS_SHA256_BYTES];
    memset(fleet, 0, sizeof *fleet);
    const gs_err_t err = load(id, config, &fleet->fleet, &fleet->learning, image, image_len, &bad_word);
    if (err) {
        return err;
    }
    if (config->pace != GS_PACE_FREE || !config->auth) {
        return GS_ERR_CONFIG;
    }
    const size_t bytes = list_parts(config, &fleet->fleet, &fleet->learning, parts);
    if (memory ? memory_len < bytes : !clear_parts(port->parts, parts, at)) {
        return GS_ERR_ARENA;
    }
    if (memory) {
        memset(memory, 0, memory_len); /* what was there before must not get into the journal */
        gs_parts_place(parts, BOARD_PARTS, memory, at);
    }
    fleet->config = config;
    fleet->image = image;
    fleet->image_len = image_len;
    fleet->learner = learner_of(&fleet->learning, config);
    fleet->port = *port;
    fleet->id = fleet->around.own = id;
    fleet->state = at[PART_LEARNER];
    fleet->room = at[PART_ROOM];
    fleet->wished = at[PART_WISHED];
    fleet->rows = parts[PART_ROWS] ? at[PART_ROWS] : NULL;
    fleet->guess = fleet->percent = -1;
    fleet->asked_for = GS_ASK_CHAPTER;
    derive_key(&fleet->fleet, key, data_key);
    gs_hmac_init(&fleet->key, data_key, sizeof data_key);
    gs_fleet_open_gossip(fleet, at[PART_GOSSIP]);
    gs_signals_open(fleet, at[PART_OUTPUTS]);
    if (gs_fleet_open_sensing(fleet, at[PART_SENSING])) {
        return GS_ERR_CONFIG;
    }
    if (GS_USES_ASKING) {
        gs_asking_open(fleet, at[PART_ASKING]);
    }
    if (GS_USES_REGIONS) {
        gs_regions_open(fleet, at[PART_REGIONS]);
    }
    gs_fleet_greet(fleet);
    fleet->parts = at;
    const gs_err_t opened = fleet->learner->open(fleet, data_key);
    fleet->parts = NULL;
    if (opened == GS_OK) {
        gs_fleet_tend_store(fleet, false);
    }
    return opened;
}

/* --- working ------------------------------------------------------------------------------------------------------ */

bool gs_fleet_work(gs_fleet_t *fleet)
{
    if (GS_USES_OUTPUTS) {
        gs_outputs_work(fleet);
    }
    const bool has_told = !gs_fleet_is_offline(fleet) && gs_gossip_work(fleet->gossip);
    gs_owner_show(fleet);
    if (has_told && fleet->outputs) {
        return true; /* A command may wait for further boards, and must not wait for a training step or the flash. */
    }
    gs_fleet_tend_store(fleet, false);
    if (GS_USES_OUTPUTS) {
        gs_outputs_save(fleet);
    }
    if (GS_USES_REGIONS && fleet->regions) {
        gs_regions_review(fleet);
        gs_regions_save(fleet);
    }
    const bool is_asking = GS_USES_ASKING && gs_asking_work(fleet);
    return fleet->learner->work(fleet) || is_asking || has_told;
}
