/* The learning side of a board: it starts the learner that the image names, and passes calls on to it (SPEC.md 15.11). */
#include "gs_fleet_internal.h"
#include "gs_nn.h"
#include "gs_row.h"
#include "gs_uses.h"
#include "learners/network/gs_asking.h"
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

/* --- starting --------------------------------------------------------------------------------------------------- */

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
    gs_fleet_open_gossip(fleet, at[PART_GOSSIP]);
    gs_signals_open(fleet, at[PART_OUTPUTS]);
    if (gs_fleet_open_sensing(fleet, at[PART_SENSING])) {
        return GS_ERR_CONFIG;
    }
    derive_key(&fleet->fleet, key, data_key);
    gs_hmac_init(&fleet->key, data_key, sizeof data_key);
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
    return opened;
}

/* --- for learners ----------------------------------------------------------------------------------------------- */

static bool peek_wish(gs_fleet_t *fleet, gs_sample_t *sample)
{
    gs_fleet_enter(fleet);
    const bool any = fleet->wishes_count > 0;
    const gs_wish_t wish = fleet->wishes[fleet->wishes_first];
    gs_fleet_leave(fleet); /* nobody else takes wishes away, and a new one has another place */
    *sample = (gs_sample_t){wish.number, wish.label, wish.quiet,
                            fleet->wished + fleet->wishes_first * gs_fleet_window_bytes(&fleet->fleet)};
    return any;
}

static bool is_row(const gs_fleet_t *fleet, const gs_sample_t *sample)
{
    return fleet->rows && sample->label != GS_WISH_REMOVAL;
}

bool gs_fleet_first_wish(gs_fleet_t *fleet, gs_sample_t *sample)
{
    /* The application may refill the queue meanwhile, so a piece of work passes over one queue of repeats at most. */
    for (uint32_t passed = 0; passed < GS_FLEET_WISHES && peek_wish(fleet, sample); ++passed) {
        if (!is_row(fleet, sample) || gs_row_admit(fleet, sample)) {
            return true;
        }
        gs_fleet_end_wish(fleet);
    }
    return false;
}

bool gs_fleet_is_last_wish(const gs_fleet_t *fleet)
{
    gs_fleet_enter(fleet);
    const bool is_last = fleet->wishes_count == 1;
    gs_fleet_leave(fleet);
    return is_last;
}

static void watch_wear(gs_fleet_t *fleet)
{
    const uint32_t bytes = 2 * GS_LOG_HEAD_BYTES + fleet->config->row_bytes;
    if (gs_wear_add(&fleet->wear, gs_fleet_now(fleet), bytes, fleet->port.samples.bytes)) {
        gs_owner_log(fleet,
                     "lessons come so fast that they will wear out the flash; teach only now and then, on average at "
                     "most # an hour",
                     fleet->port.samples.bytes / bytes * 3600u / (GS_WEAR_FILL_MS / 1000u), 0);
    }
}

void gs_fleet_end_wish(gs_fleet_t *fleet)
{
    gs_sample_t sample;
    const bool is_lesson = peek_wish(fleet, &sample) && sample.label != GS_WISH_REMOVAL;
    if (is_lesson && fleet->rows) {
        gs_row_note(fleet, &sample);
    }
    if (GS_USES_REGIONS && fleet->regions) {
        gs_regions_end_wish(fleet, &sample);
    }
    if (is_lesson && !sample.quiet && sample.number > fleet->worn_number) { /* A repeated label writes nothing. */
        fleet->worn_number = sample.number;
        watch_wear(fleet);
    }
    gs_fleet_enter(fleet);
    fleet->wishes_first = (fleet->wishes_first + 1) % GS_FLEET_WISHES;
    --fleet->wishes_count;
    gs_fleet_queue_corrections(fleet);
    gs_fleet_leave(fleet);
}

gossamer_err_t gs_fleet_wish_removal(gs_fleet_t *fleet, uint32_t number)
{
    if (fleet->wishes_count == GS_FLEET_WISHES) {
        return GOSSAMER_BUSY;
    }
    const uint32_t place = (fleet->wishes_first + fleet->wishes_count++) % GS_FLEET_WISHES;
    fleet->wishes[place] = (gs_wish_t){.number = number, .label = GS_WISH_REMOVAL};
    return GOSSAMER_OK;
}

gossamer_err_t gs_fleet_wish_undo(gs_fleet_t *fleet)
{
    if (!fleet->waits) {
        return gs_fleet_wish_removal(fleet, GS_WISH_UNDO);
    }
    fleet->waits = 0; /* the last lesson has not found its window yet */
    gs_lesson_note(fleet, GS_LESSON_UNDONE, fleet->waiting_label, 0);
    return GOSSAMER_OK;
}

/* --- the samples' log ------------------------------------------------------------------------------------------- */

/* Return NULL if the learner uses fleet->keep instead. */
static gs_ledger_t *ledger_of(const gs_fleet_t *fleet)
{
    return fleet->learner->ledger ? fleet->learner->ledger(fleet) : NULL;
}

const gs_log_t *gs_fleet_samples_log(const gs_fleet_t *fleet)
{
    return ledger_of(fleet) ? &ledger_of(fleet)->log : &fleet->keep.log;
}

uint32_t gs_fleet_count_stored(const gs_fleet_t *fleet)
{
    return ledger_of(fleet) ? ledger_of(fleet)->count : fleet->keep.count;
}

bool gs_fleet_next_sample(const gs_fleet_t *fleet, uint32_t *cursor, gs_sample_t *sample)
{
    const gs_ledger_t *ledger = ledger_of(fleet);
    const gs_keep_t *keep = &fleet->keep;
    while (ledger && *cursor < ledger->count) {
        const uint32_t place = ledger->order[(*cursor)++];
        if (ledger->sources[ledger->entries[place].source].board == fleet->id) {
            *sample =
                (gs_sample_t){.label = ledger->entries[place].label, .features = gs_ledger_features(ledger, place)};
            return true;
        }
    }
    if (ledger || *cursor >= keep->count) {
        return false;
    }
    const size_t place = (*cursor)++;
    *sample =
        (gs_sample_t){.label = keep->labels[place], .features = keep->features + place * fleet->config->row_bytes};
    return true;
}

uint32_t gs_fleet_count_copies(const gs_fleet_t *fleet, const gs_sample_t *sample)
{
    uint32_t copies = 0;
    gs_sample_t stored;
    for (uint32_t cursor = 0; gs_fleet_next_sample(fleet, &cursor, &stored);) {
        copies +=
            stored.label == sample->label && memcmp(stored.features, sample->features, fleet->config->row_bytes) == 0;
    }
    return copies;
}

bool gs_fleet_store_record(gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len)
{
    gs_ledger_t *ledger = ledger_of(fleet);
    if (!ledger) {
        return gs_keep_write_record(&fleet->keep, kind, data, len) == GS_OK;
    }
    gs_ledger_store_record(ledger, kind, data, len);
    return ledger->is_mounted;
}

/* --- calls ------------------------------------------------------------------------------------------------------ */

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

uint32_t gs_fleet_answer(const gs_fleet_t *fleet, const uint8_t *features, gossamer_guess_t *guess)
{
    *guess = (gossamer_guess_t){.event = GOSSAMER_UNKNOWN};
    const float confidence = fleet->learner->guess(fleet, features, guess);
    const float limit = fleet->learning.unknown_below;
    guess->likeliest = guess->label;
    if (guess->round == 0) {
        guess->probability = 0.0f; /* nobody taught this board as yet */
    }
    const uint32_t trouble = fleet->learner->check_view ? fleet->learner->check_view(fleet, features) : 0;
    if (trouble || guess->verdict != GOSSAMER_VERDICT_CLEAR ||
        (limit > 0.0f && (guess->round == 0 || confidence < limit))) {
        guess->label = GOSSAMER_UNKNOWN;
    }
    return trouble;
}

void gs_fleet_see(gs_fleet_t *fleet, const uint8_t *features)
{
    if (fleet->learner->see) {
        fleet->learner->see(fleet, features);
    }
}

gossamer_err_t gs_fleet_forget(gs_fleet_t *fleet, uint16_t board)
{
    gs_fleet_enter(fleet);
    const gossamer_err_t err = fleet->learner->forget ? fleet->learner->forget(fleet, board) : GOSSAMER_NO_USE;
    gs_fleet_leave(fleet);
    return err;
}

gossamer_err_t gs_fleet_undo(gs_fleet_t *fleet)
{
    gs_fleet_enter(fleet);
    const gossamer_err_t err = fleet->learner->undo ? fleet->learner->undo(fleet) : GOSSAMER_NO_USE;
    gs_fleet_leave(fleet);
    return err;
}

gossamer_err_t gs_fleet_normal(gs_fleet_t *fleet, uint32_t for_ms)
{
    gs_fleet_enter(fleet);
    const gossamer_err_t err = fleet->learner->normal ? fleet->learner->normal(fleet, for_ms) : GOSSAMER_NO_USE;
    gs_fleet_leave(fleet);
    return gs_signals_result(fleet, err);
}
