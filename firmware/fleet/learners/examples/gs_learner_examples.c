/* The learner `examples`: boards share their samples, and each solves the same discriminant from them (SPEC.md 15.12). */
#include "../../board/gs_fleet_board.h"
#include "../../sensing/gs_signature.h"
#include "gs_crc.h"
#include "gs_discriminant.h"
#include "gs_nearest.h"
#include "gs_nn.h"
#include "gs_sync.h"
#include "gs_typed.h"

#define EXAMPLES_FREE 255u /* the label of a note about a place that was freed */
#define EXAMPLES_QUIET 16u /* unlabelled windows that a board shares at most */

typedef struct {
    gs_ledger_t ledger;
    gs_pool_t pool;
    gs_discriminant_t solver;
    gs_typed_t typed;
    gs_sync_t sync;
    gs_nearest_t nearest;
    uint8_t *signatures; /* of the samples that answers come from; NULL without `check_view` */
    uint32_t signature_count;
    bool is_solving;
    bool owes_report; /* to a new chapter */
    bool has_evicted;
    uint8_t lesson;       /* of the last labelled sample, as gs_wish_t has it */
    gs_sample_t unjudged; /* the number and label of that sample until its lesson is judged; else the number is 0 */
    uint32_t evicted_ms;  /* when that was last logged */
    uint32_t full_ms;     /* when the store was last full */
    uint32_t quiet_ms;    /* when an unlabelled window was last taken */
    float range[2];       /* of the scores of the samples that were measured for the owner */
} examples_t;

enum {
    EXAMPLES_STATE,
    EXAMPLES_LEDGER,
    EXAMPLES_POOL,
    EXAMPLES_SOLVER,
    EXAMPLES_TYPED,
    EXAMPLES_SYNC,
    EXAMPLES_SIGNATURES,
    EXAMPLES_NEAREST,
    EXAMPLES_PARTS
};
_Static_assert(EXAMPLES_PARTS <= GS_LEARNER_PARTS, "a board has room for all parts");

static bool examples_is_nearest(const gs_learning_t *learning)
{
    return learning->options_bytes == 4 && gs_load_u32(learning->options) == 1;
}

static size_t list_examples_parts(const gs_config_t *config, const gs_learning_t *learning,
                                  size_t parts[EXAMPLES_PARTS])
{
    gs_given_t given;
    (void)gs_given_load(&given, config);
    parts[EXAMPLES_STATE] = sizeof(examples_t);
    parts[EXAMPLES_LEDGER] = gs_ledger_bytes(config);
    parts[EXAMPLES_POOL] = gs_pool_bytes(config, &given);
    parts[EXAMPLES_SOLVER] = gs_discriminant_bytes(config, &given);
    parts[EXAMPLES_TYPED] = gs_typed_bytes(&given);
    parts[EXAMPLES_SYNC] = gs_sync_bytes(config);
    parts[EXAMPLES_SIGNATURES] = learning->has_signatures ? (gs_pool_most(config, &given) + 1) * GS_SIGNATURE_BYTES : 0;
    parts[EXAMPLES_NEAREST] = examples_is_nearest(learning) ? gs_nearest_bytes(config, &given) : 0;
    return gs_parts_align(parts, EXAMPLES_PARTS);
}

static size_t examples_bytes(const gs_config_t *config, const gs_learning_t *learning)
{
    const gs_model_t *model = &config->model;
    size_t parts[EXAMPLES_PARTS];
    size_t names_bytes;
    gs_given_t given;
    (void)gs_config_block(config, GS_BLOCK_CLASSES, &names_bytes);
    const bool is_dense = model->layers == 1 && gs_model_is_perceptron(model) && model->classes <= EXAMPLES_FREE;
    const bool fits = config->shard_max <= GS_EXAMPLES_MAX && config->row_bytes <= GS_FLASH_SECTOR_BYTES / 2;
    const bool is_taken =
        is_dense && fits && names_bytes == 4 * (size_t)model->classes && gs_given_load(&given, config);
    const bool has_texts = is_taken && (given.wordings > 0 || given.commands.texts);
    if (!is_taken || (learning->options_bytes && (!examples_is_nearest(learning) || has_texts))) {
        return 0;
    }
    return list_examples_parts(config, learning, parts);
}

/* --- journal and owner ------------------------------------------------------------------------------------------ */

static void examples_note_place(gs_fleet_t *fleet, uint32_t place)
{
    const gs_ledger_t *ledger = &((examples_t *)fleet->state)->ledger;
    const gs_entry_t *entry = &ledger->entries[place];
    const size_t row_bytes = entry->version ? fleet->config->row_bytes : 0;
    uint8_t *note = ledger->record;
    gs_store_u16(note, (uint16_t)place);
    note[2] = entry->version ? entry->label : EXAMPLES_FREE;
    note[3] = 0;
    memcpy(note + 4, gs_ledger_features(ledger, place), row_bytes);
    gs_notes_add(fleet, GS_NOTE_SAMPLE, note, 4 + row_bytes);
}

/* Write the next part of a chapter's begin, if one is due; returns whether there was any. */
static bool examples_chapter(gs_fleet_t *fleet, examples_t *own)
{
    const gs_entry_t *entries = own->ledger.entries;
    while (fleet->unnoted > 0 &&
           (!entries[fleet->unnoted - 1].version || entries[fleet->unnoted - 1].label == GS_ASIDE)) {
        --fleet->unnoted;
    }
    if (fleet->unnoted > 0) {
        examples_note_place(fleet, --fleet->unnoted);
    } else if (own->owes_report) {
        own->owes_report = false;
        if (fleet->round > 0 && !own->is_solving) {
            gs_notes_report_solution(fleet, false);
        }
    } else if (gs_notes_begin_chapter(fleet)) {
        fleet->unnoted = fleet->config->shard_max + 1;
        own->owes_report = true;
    } else {
        return false;
    }
    fleet->chapter_bytes = 0;
    return true;
}

/* Measure the next sample for the owner; after the last one, answer. */
static void examples_answer(gs_fleet_t *fleet, examples_t *own)
{
    const gs_ledger_t *ledger = &own->ledger;
    if (fleet->measured == 0) {
        own->range[0] = own->range[1] = 0.0f;
    }
    if (fleet->measured < ledger->count) {
        gs_samples_t sample = fleet->config->test;
        sample.features = gs_ledger_features(ledger, ledger->order[fleet->measured++]);
        gs_fleet_enter(fleet);
        gs_nn_widen(&fleet->config->model, fleet->learned.weights, &sample, own->range, fleet->learned.scratch);
        gs_fleet_leave(fleet);
        return;
    }
    uint8_t *labels = (uint8_t *)own->solver.dots; /* the solver rests */
    for (uint32_t rank = 0; rank < ledger->count; ++rank) {
        labels[rank] = ledger->entries[ledger->order[rank]].label;
    }
    gs_owner_tell_weights(fleet, labels);
    fleet->measured = 0;
}

/* --- the ledger's owner ----------------------------------------------------------------------------------------- */

static void examples_on_change(void *ctx, uint32_t place)
{
    gs_fleet_t *fleet = ctx;
    examples_t *own = fleet->state;
    own->is_solving = true;
    fleet->measured = 0;
    gs_discriminant_begin(&own->solver);
    examples_note_place(fleet, place);
    const gs_entry_t *entry = &own->ledger.entries[place];
    if (entry->version && !entry->quiet && !gs_ledger_is_copy(entry) &&
        own->ledger.sources[entry->source].board != fleet->id) {
        gs_signals_arrival(fleet, true);
    }
}

static void examples_on_evict(void *ctx, uint16_t board, uint8_t label)
{
    gs_fleet_t *fleet = ctx;
    examples_t *own = fleet->state;
    if (!own->has_evicted || gs_fleet_now(fleet) - own->evicted_ms >= GS_HERE_MS) {
        own->has_evicted = true;
        own->evicted_ms = own->full_ms = gs_fleet_now(fleet);
        if (label == GS_ASIDE) {
            gs_owner_log(fleet, "the store is full: the oldest sample of board # that was set aside is dropped", board,
                         0);
        } else {
            gs_owner_log(fleet, "the store is full: the oldest sample of class # from board # is dropped", label,
                         board);
        }
    }
}

static gs_err_t examples_open(gs_fleet_t *fleet, const uint8_t key[GS_KEY_BYTES])
{
    examples_t *own = fleet->state;
    void *const *at = fleet->parts;
    size_t names_bytes;
    const gs_ledger_owner_t owner = {.config = fleet->config,
                                     .names = gs_config_block(fleet->config, GS_BLOCK_CLASSES, &names_bytes),
                                     .front_crc = gs_update_front_crc(fleet),
                                     .board = fleet->id,
                                     .ctx = fleet,
                                     .on_change = examples_on_change,
                                     .on_evict = examples_on_evict};
    (void)key;
    (void)gs_given_load(&own->pool.given, fleet->config);
    own->signatures = fleet->learning.has_signatures ? at[EXAMPLES_SIGNATURES] : NULL;
    own->nearest.rows = examples_is_nearest(&fleet->learning) ? at[EXAMPLES_NEAREST] : NULL;
    gs_ledger_open(&own->ledger, &owner, &fleet->port.samples, at[EXAMPLES_LEDGER]);
    gs_sync_open(&own->sync, fleet, &own->ledger, at[EXAMPLES_SYNC]);
    own->pool.ledger = &own->ledger;
    own->pool.order = at[EXAMPLES_POOL];
    gs_typed_open(&own->typed, &own->pool, at[EXAMPLES_TYPED]);
    const gs_head_t *head = gs_discriminant_open(&own->solver, &own->pool, at[EXAMPLES_SOLVER]);
    fleet->learned = (gs_learned_t){.config = fleet->config, .weights = head->weights, .scratch = fleet->room};
    fleet->ranges = own->range;
    fleet->show.wake.is_needed = own->pool.given.commands.wake_words > 0;
    fleet->samples = own->ledger.count;
    own->quiet_ms = gs_fleet_now(fleet);
    gs_update_tell_damage(fleet, &own->ledger.log, own->ledger.was_damaged, true);
    if (own->ledger.is_updated) {
        gs_update_tell_samples(fleet, own->ledger.lost);
    }
    if (own->ledger.count > 0 || own->pool.given.rows) {
        own->is_solving = true;
        gs_discriminant_begin(&own->solver);
    }
    gs_fleet_set_trouble(fleet, GS_TROUBLE_CIPHER, !fleet->port.aead);
    (void)examples_chapter(fleet, own);
    return GS_OK;
}

/* --- labels ----------------------------------------------------------------------------------------------------- */

/* Decide about an unlabelled window: a board shares a few, and later exchanges one per `round_every_s` for its oldest. */
static bool examples_takes_quiet(gs_fleet_t *fleet, examples_t *own, const gs_entry_t **old)
{
    const gs_ledger_t *ledger = &own->ledger;
    uint32_t count = 0;
    for (uint32_t rank = 0; rank < ledger->count; ++rank) {
        const gs_entry_t *entry = &ledger->entries[ledger->order[rank]];
        if (entry->quiet && ledger->sources[entry->source].board == fleet->id) {
            *old = count++ == 0 || gs_ledger_is_older(ledger, entry, *old) ? entry : *old;
        }
    }
    if (count < EXAMPLES_QUIET && 2 * ledger->held < fleet->config->shard_max) {
        *old = NULL;
    } else if (!*old || gs_fleet_now(fleet) - own->quiet_ms < 1000 * fleet->fleet.round_every_s) {
        return false;
    }
    own->quiet_ms = gs_fleet_now(fleet);
    return true;
}

static uint32_t examples_random(const gs_fleet_t *fleet)
{
    return gs_crc32(gs_fleet_now(fleet), fleet->port.nonce, GS_NONCE_BYTES);
}

static bool examples_publish(gs_fleet_t *fleet, examples_t *own)
{
    if (!own->ledger.is_vouched && gs_ledger_next(&own->ledger, GS_DRAFTS, 0)) {
        gs_sync_vouch(&own->sync);
    }
    return gs_ledger_publish(&own->ledger, examples_random(fleet)) ||
           (gs_sync_has_caught_up(&own->sync) && gs_ledger_share_rescued(&own->ledger, examples_random(fleet)));
}

/* Find an entry of a sample that has its label, or else one that has another; NULL if there is none. */
static const gs_entry_t *examples_find(const gs_ledger_t *ledger, const gs_sample_t *sample, bool has_label)
{
    for (uint32_t rank = 0; rank < ledger->count; ++rank) {
        const gs_entry_t *entry = &ledger->entries[ledger->order[rank]];
        if (entry->number == sample->number && (entry->label == sample->label) == has_label) {
            return entry;
        }
    }
    return NULL;
}

static void examples_store(gs_fleet_t *fleet, examples_t *own, const gs_sample_t *sample, const gs_entry_t *old)
{
    gs_ledger_t *ledger = &own->ledger;
    const uint32_t random = gs_crc32(examples_random(fleet), sample->features, fleet->config->row_bytes);
    gs_sync_vouch(&own->sync);
    gs_entry_t *entry = gs_ledger_add(ledger, sample->label, sample->quiet, sample->features, old, random);
    if (entry) {
        entry->number = sample->number;
        gs_sync_announce(&own->sync, entry);
    }
}

/* A correction replaces the entries of the sample and its copies, one for one. */
static void examples_add(gs_fleet_t *fleet, examples_t *own, gs_sample_t sample, uint32_t copies)
{
    const gs_entry_t *old = NULL;
    if (sample.quiet ? !examples_takes_quiet(fleet, own, &old) : examples_find(&own->ledger, &sample, true) != NULL) {
        return;
    }
    if (!sample.quiet) {
        own->unjudged = (gs_sample_t){.number = sample.number, .label = sample.label};
    }
    for (uint32_t row = 0; row <= copies; ++row, sample.features += fleet->config->row_bytes) {
        examples_store(fleet, own, &sample, sample.quiet ? old : examples_find(&own->ledger, &sample, false));
    }
}

static void examples_tell_lesson(gs_fleet_t *fleet, uint32_t outcome, uint8_t label, uint8_t other)
{
    gs_fleet_enter(fleet);
    gs_lesson_note(fleet, outcome, label, other);
    gs_fleet_leave(fleet);
}

static void examples_undo_lesson(gs_fleet_t *fleet, examples_t *own)
{
    uint8_t label = 0;
    const bool is_undone = gs_ledger_undo(&own->ledger, 1u + fleet->fleet.copies, &label);
    examples_tell_lesson(fleet, is_undone ? GS_LESSON_UNDONE : GS_LESSON_NO_UNDO, label, 0);
}

static float examples_distance(const examples_t *own, const uint8_t *features, uint8_t label)
{
    return gs_texts_exist(&own->pool.given, label) ? gs_typed_distance(&own->typed, features, label)
                                                   : gs_discriminant_distance(&own->solver, features, label);
}

/* Return another class within whose limit a lesson's word is, or else the lesson's class. Two typed commands may be that
   close by design, so the lesson must then also fit the other's text better. */
static uint8_t examples_closest_class(const gs_fleet_t *fleet, const examples_t *own, const gs_entry_t *last)
{
    if (fleet->learning.unknown_below == 0.0f || !gs_lesson_is_of_sound(fleet, last->label)) {
        return last->label;
    }
    const uint8_t *features = gs_ledger_offer(&own->ledger, last).features;
    float least = 1.0f - fleet->learning.unknown_below;
    uint8_t closest = last->label;
    for (uint8_t label = 0; label < fleet->config->model.classes; ++label) {
        const float distance = examples_distance(own, features, label);
        const bool are_typed = gs_texts_exist(&own->pool.given, label) && gs_texts_exist(&own->pool.given, last->label);
        const bool is_told_apart = are_typed && gs_typed_prefers(&own->typed, features, last->label, label);
        if (label != last->label && distance < least && !is_told_apart) {
            least = distance;
            closest = label;
        }
    }
    return closest;
}

/* Once the solution has a lesson: warn about it, and give the signal that gs_lesson_accept has left open. */
static void examples_judge_lesson(gs_fleet_t *fleet, const examples_t *own, const gs_entry_t *last)
{
    const uint8_t *features = gs_ledger_offer(&own->ledger, last).features;
    const bool is_unlike = gs_texts_are_unlike(&own->pool.given, features, last->label);
    const bool is_unused = is_unlike && !gs_typed_has_further(&own->typed, features, last->label);
    const uint8_t closest = examples_closest_class(fleet, own, last);
    gs_fleet_enter(fleet);
    if (closest != last->label) {
        gs_lesson_note(fleet, GS_LESSON_CLOSE, last->label, closest);
    } else if (is_unused) {
        gs_lesson_note(fleet, GS_LESSON_UNLIKE, last->label, 0);
    }
    if (is_unlike) {
        gs_signals_show(fleet, is_unused ? GOSSAMER_SIGNAL_AGAIN : GOSSAMER_SIGNAL_STORED);
    }
    gs_fleet_leave(fleet);
}

static bool examples_take_wish(gs_fleet_t *fleet, examples_t *own)
{
    gs_sample_t sample;
    if (!gs_fleet_first_wish(fleet, &sample)) {
        gs_ledger_save_lesson(&own->ledger);
        return false;
    }
    if (sample.label == GS_WISH_REMOVAL && sample.number == GS_WISH_UNDO) {
        examples_undo_lesson(fleet, own);
    } else if (sample.label == GS_WISH_REMOVAL) {
        const uint32_t words[] = {sample.number, gs_ledger_forget(&own->ledger, (uint16_t)sample.number)};
        gs_sync_announce_forgotten(&own->sync, (uint16_t)sample.number);
        gs_owner_log(fleet, "board # is forgotten; samples withdrawn: #", words[0], words[1]);
        gs_notes_tell(fleet, GS_NOTE_FORGOTTEN, words, sizeof words);
    } else {
        const uint8_t lesson = fleet->wishes[fleet->wishes_first].lesson;
        if (!sample.quiet && lesson != own->lesson) {
            own->lesson = lesson;
            gs_ledger_end_lesson(&own->ledger);
        }
        examples_add(fleet, own, sample, fleet->wishes[fleet->wishes_first].copies);
    }
    if (gs_fleet_is_last_wish(fleet)) {
        gs_ledger_save_lesson(&own->ledger);
    }
    gs_fleet_end_wish(fleet);
    return true;
}

static gossamer_err_t examples_forget(gs_fleet_t *fleet, uint16_t board)
{
    return gs_fleet_wish_removal(fleet, board);
}

/* --- work ------------------------------------------------------------------------------------------------------- */

/* Old lessons can keep a wording alive after its text was changed, so each start names the classes with further wordings. */
static void examples_list_further(gs_fleet_t *fleet, const examples_t *own)
{
    for (uint32_t further = 0; further < own->typed.further_count; ++further) {
        const uint8_t label = own->typed.further_labels[further];
        gs_owner_log(fleet,
                     "the @ class has lessons that sound unlike its text, and is recognized by those too; undo them if "
                     "they are outdated",
                     label + 1u, 0);
    }
}

/* The ledger changes outside the lock, so pictures are compared with a copy of its signatures. */
static void examples_copy_signatures(examples_t *examples)
{
    const gs_pool_t *pool = &examples->pool;
    for (uint32_t rank = 0; rank < pool->count; ++rank) {
        const uint8_t *end = gs_pool_features(pool, rank) + pool->given.features;
        memcpy(examples->signatures + rank * GS_SIGNATURE_BYTES, end - GS_SIGNATURE_BYTES, GS_SIGNATURE_BYTES);
    }
    examples->signature_count = pool->count;
}

static void examples_solve(gs_fleet_t *fleet, examples_t *own)
{
    const gs_pool_t *pool = &own->pool;
    const gs_head_t *head = gs_discriminant_work(&own->solver);
    if (!head) {
        return;
    }
    /* One class wins every window, so only a limit on the distance makes its answers mean anything. */
    const bool has_wordings = pool->given.wordings > 0;
    const bool is_alone = head->classes == 1 && fleet->learning.unknown_below == 0.0f && !has_wordings;
    const gs_entry_t *last = own->unjudged.number ? examples_find(&own->ledger, &own->unjudged, true) : NULL;
    own->is_solving = false;
    own->unjudged.number = 0;
    ++fleet->round;
    gs_fleet_enter(fleet);
    gs_discriminant_set_means(&own->solver);
    gs_typed_refine(&own->typed, own->solver.product); /* The solver has finished with it. */
    if (own->nearest.rows) {
        gs_nearest_copy(&own->nearest, pool);
    }
    if (own->signatures) {
        examples_copy_signatures(own);
    }
    fleet->learned.weights = head->weights;
    fleet->learned.rounds = (head->classes == 0 && !has_wordings) || is_alone ? 0 : fleet->round;
    gs_fleet_leave(fleet);
    gs_fleet_set_trouble(fleet, GS_TROUBLE_ONE_CLASS, is_alone && gs_pool_label(pool, 0) != fleet->fleet.background);
    gs_notes_report_solution(fleet, true);
    if (last) {
        examples_judge_lesson(fleet, own, last);
    } else if (fleet->round == 1) {
        examples_list_further(fleet, own);
    }
    if (fleet->port.on_round) {
        fleet->port.on_round(fleet->port.ctx, fleet->round, -1.0f);
    }
}

static void examples_show(gs_fleet_t *fleet, examples_t *own)
{
    gs_ledger_t *ledger = &own->ledger;
    const uint32_t all = GS_TROUBLE_FULL | GS_TROUBLE_CROWDED;
    ledger->is_crowded = ledger->is_crowded && gs_ledger_room(ledger, UINT16_MAX, UINT32_MAX, true) == GS_NO_SOURCE;
    /* A neighbour's removal often arrives before the sample that caused it, so a moment's room does not end the trouble. */
    own->full_ms = ledger->count == fleet->config->shard_max ? gs_fleet_now(fleet) : own->full_ms;
    own->has_evicted = own->has_evicted && gs_fleet_now(fleet) - own->full_ms < GS_HERE_MS;
    const uint32_t now = (own->has_evicted ? GS_TROUBLE_FULL : 0) | (ledger->is_crowded ? GS_TROUBLE_CROWDED : 0);
    fleet->samples = ledger->count;
    gs_owner_log_spared(fleet, ledger->spared);
    ledger->spared = 0;
    gs_fleet_enter(fleet);
    fleet->trouble = (fleet->trouble & ~all) | now;
    gs_fleet_leave(fleet);
}

static bool examples_work(gs_fleet_t *fleet)
{
    examples_t *own = fleet->state;
    bool is_busy = examples_publish(fleet, own) || examples_take_wish(fleet, own);
    if (!is_busy) {
        gs_sync_work(&own->sync);
        is_busy = examples_chapter(fleet, own);
    }
    if (!is_busy && own->is_solving) {
        examples_solve(fleet, own);
        is_busy = true;
    } else if (!is_busy && fleet->asked_for & GS_ASK_WEIGHTS) {
        examples_answer(fleet, own);
        is_busy = true;
    }
    examples_show(fleet, own);
    return is_busy;
}

/* The sensor's newest window is answered together with those of the last quarter of a span. Other features stand alone. */
static gs_typed_heard_t examples_heard(const gs_fleet_t *fleet, const uint8_t *features)
{
    gs_typed_heard_t heard = {.features = features, .recent = &fleet->recent};
    const uint32_t held = gs_recent_held(&fleet->recent);
    if (features == fleet->sense.features && held > 0) {
        const uint32_t earlier = fleet->fleet.span / 4 / fleet->fleet.step;
        heard.earlier = earlier < held ? earlier : held - 1;
    }
    return heard;
}

static float examples_guess(const gs_fleet_t *fleet, const uint8_t *features, gossamer_guess_t *guess)
{
    const examples_t *own = fleet->state;
    guess->round = fleet->learned.rounds;
    if (own->nearest.count > 0) {
        gs_nearest_guess(&own->nearest, features, guess);
        return 1.0f - guess->distance;
    }
    guess->label = (uint8_t)gs_node_guess(&fleet->learned, features, &guess->probability);
    guess->distance = gs_discriminant_distance(&own->solver, features, guess->label);
    if (guess->round > 0) {
        const gs_typed_heard_t heard = examples_heard(fleet, features);
        gs_typed_guess(&own->typed, &heard, guess);
    }
    return 1.0f - guess->distance;
}

static uint32_t examples_check_view(const gs_fleet_t *fleet, const uint8_t *features)
{
    const examples_t *examples = fleet->state;
    if (!examples->signatures || fleet->learned.rounds == 0) {
        return 0;
    }
    const uint8_t *signature = features + fleet->fleet.features - GS_SIGNATURE_BYTES;
    return gs_signature_judge(signature, examples->signatures, examples->signature_count);
}

static bool examples_hear(gs_fleet_t *fleet, const uint8_t *frame, size_t len)
{
    return gs_sync_hear(&((examples_t *)fleet->state)->sync, frame, len);
}

static gs_ledger_t *examples_ledger(const gs_fleet_t *fleet)
{
    examples_t *examples = fleet->state;
    return &examples->ledger;
}

static void examples_repair(gs_fleet_t *fleet)
{
    gs_ledger_repair(examples_ledger(fleet));
}

static bool examples_has_drafts(gs_fleet_t *fleet)
{
    return gs_ledger_next(examples_ledger(fleet), GS_DRAFTS, 0) != NULL;
}

const gs_learner_t gs_learner_examples = {.bytes = examples_bytes,
                                          .list_parts = list_examples_parts,
                                          .ledger = examples_ledger,
                                          .has_pending = examples_has_drafts,
                                          .open = examples_open,
                                          .work = examples_work,
                                          .guess = examples_guess,
                                          .repair = examples_repair,
                                          .takes_copies = true,
                                          .hear = examples_hear,
                                          .forget = examples_forget,
                                          .undo = gs_fleet_wish_undo,
                                          .check_view = examples_check_view};
