/* The learner `anomaly`: a board keeps samples of what is normal, and reports how far each window is from them
   (SPEC.md 15.16). Samples stay on the board. With the front end `vibration`, gs_machine.h takes the windows after that. */
#include "../../board/gs_fleet_board.h"
#include "gs_drift.h"
#include "gs_machine.h"
#include "gs_rest.h"

#define ANOMALY_NEAREST GS_DRIFT_NEAREST
#define ANOMALY_LESSON 6u          /* the fewest samples of a learning time: a state needs neighbours of its own */
#define ANOMALY_PIECE 0x10000u     /* differences of features per piece of work */
#define ANOMALY_FEATURES_MAX 1900u /* so that a score is below 2^29 */
#define ANOMALY_NONE UINT32_MAX    /* a place */

enum {
    ANOMALY_STATE,
    ANOMALY_SCORES,
    ANOMALY_PENDING,
    ANOMALY_LAYER,
    ANOMALY_DRIFT,
    ANOMALY_MACHINE,
    ANOMALY_STORE,
    ANOMALY_PARTS
};
_Static_assert(ANOMALY_PARTS <= GS_LEARNER_PARTS, "a board has room for all parts");

typedef struct {
    /* Behind the guard. */
    uint32_t count;   /* of the taught samples that guesses may read; the store has followed ones behind them */
    uint32_t written; /* the place among them that is being replaced */
    uint32_t limit;
    uint32_t round;   /* 0 during the first learning time */
    uint32_t wanted;  /* samples that the learning time still takes */
    uint32_t wait;    /* windows until one has no reading in common with the last sample */
    bool is_learning; /* until the limit is that of all samples */
    bool forgets;
    bool is_dropping; /* `forgets` was taken, and the flash does not have that yet */
    bool has_pending;
    uint8_t *pending; /* the next sample */
    gs_drift_t drift;
    gs_machine_t *machine; /* NULL with other front ends than `vibration` */
    float lowest;          /* the level of the quietest sample */
    enum { ANOMALY_RUNS, ANOMALY_STOPPED, ANOMALY_STOP_TOLD } stop;

    /* Of the task that learns. */
    uint32_t *scores; /* of each sample against the others; guesses read them outside learning times */
    uint32_t scored;  /* samples whose score is up to date */
    float *layer;   /* what reports and answers hold in the place of weights: zeros, the limit, the number of samples */
    float range[2]; /* of that layer's outputs */
    bool owes_report; /* to a new chapter */
} anomaly_t;

/* --- scores ----------------------------------------------------------------------------------------------------- */

/* Return the sum of the squared distances to the nearest three of the first `count` samples, without the one at `except`.
   Their places are written to `nearest`; of two at the same distance, the lower place is nearer. */
static uint32_t anomaly_score(const gs_fleet_t *fleet, const uint8_t *features, uint32_t count, uint32_t except,
                              uint32_t nearest[ANOMALY_NEAREST])
{
    const size_t len = fleet->config->row_bytes;
    uint32_t squares[ANOMALY_NEAREST] = {UINT32_MAX, UINT32_MAX, UINT32_MAX};
    memset(nearest, 0, ANOMALY_NEAREST * sizeof *nearest);
    for (uint32_t place = 0; place < count; ++place) {
        if (place == except) {
            continue;
        }
        const uint32_t sum = gs_watch_square(fleet->keep.features + place * len, features, len);
        for (uint32_t rank = ANOMALY_NEAREST; rank > 0 && sum < squares[rank - 1]; --rank) {
            if (rank < ANOMALY_NEAREST) {
                squares[rank] = squares[rank - 1];
                nearest[rank] = nearest[rank - 1];
            }
            squares[rank - 1] = sum;
            nearest[rank - 1] = place;
        }
    }
    return squares[0] + squares[1] + squares[2];
}

/* Return the limit for a window with these nearest samples. It is wider within a state that varies more than most, but not
   next to a single stray sample. */
static uint32_t anomaly_limit_near(const anomaly_t *own, const uint32_t nearest[ANOMALY_NEAREST])
{
    const uint32_t a = own->scores[nearest[0]];
    const uint32_t b = own->scores[nearest[1]];
    const uint32_t c = own->scores[nearest[2]];
    const uint32_t median = (a < b) == (b < c) ? b : (b < a) == (a < c) ? a : c;
    return median + median / 2 > own->limit ? median + median / 2 : own->limit;
}

/* Behind the guard, outside learning times: return a window's distance, and write its nearest samples. */
static float anomaly_distance(const gs_fleet_t *fleet, const uint8_t *features, uint32_t nearest[ANOMALY_NEAREST])
{
    const anomaly_t *own = fleet->state;
    const uint32_t score = anomaly_score(fleet, features, own->count, own->written, nearest);
    const uint32_t limit = anomaly_limit_near(own, nearest); /* below 2^30, so three times as much still fits */
    return (float)score / (float)(limit + (uint32_t)((uint64_t)limit * gs_drift_allowance(&own->drift, nearest) / 100));
}

/* Likewise with the front end `vibration`. */
static gs_finding_t anomaly_finding(const gs_fleet_t *fleet, const uint8_t *features)
{
    const anomaly_t *own = fleet->state;
    uint32_t nearest[ANOMALY_NEAREST];
    const uint32_t score = anomaly_score(fleet, features, own->count, own->written, nearest);
    return gs_watch_judge(&own->machine->watch, &fleet->fleet, fleet->keep.features, own->count, nearest, features,
                          score, anomaly_limit_near(own, nearest));
}

static void anomaly_score_some(const gs_fleet_t *fleet, anomaly_t *own)
{
    const gs_keep_t *keep = &fleet->keep;
    const size_t len = fleet->config->row_bytes;
    uint32_t nearest[ANOMALY_NEAREST];
    for (size_t done = 0; own->scored < own->count && done < ANOMALY_PIECE; done += own->count * len) {
        own->scores[own->scored] =
            anomaly_score(fleet, keep->features + own->scored * len, own->count, own->scored, nearest);
        ++own->scored;
    }
}

/* Return the score that has `rank` others before it in rising order, found bit by bit. */
static uint32_t anomaly_ranked(const uint32_t *scores, uint32_t count, uint32_t rank)
{
    uint32_t found = 0;
    for (uint32_t bit = 1u << 28; bit; bit >>= 1) {
        uint32_t below = 0;
        for (uint32_t i = 0; i < count; ++i) {
            below += scores[i] < (found | bit);
        }
        found |= below <= rank ? bit : 0;
    }
    return found;
}

static uint32_t anomaly_limit(const gs_fleet_t *fleet, const uint32_t *scores, uint32_t count)
{
    const uint32_t upper = anomaly_ranked(scores, count, 3 * count / 4);
    const uint32_t fence = upper + 3 * (upper - anomaly_ranked(scores, count, count / 4)) / 2; /* Tukey's */
    const uint32_t least = ANOMALY_NEAREST * (uint32_t)fleet->config->row_bytes;
    uint32_t greatest = 0;
    for (uint32_t i = 0; i < count; ++i) {
        greatest = scores[i] <= fence && scores[i] > greatest ? scores[i] : greatest;
    }
    greatest += greatest / 4;
    return greatest > least ? greatest : least;
}

/* --- drift and rest --------------------------------------------------------------------------------------------- */

static uint32_t anomaly_windows_in(const gs_fleet_config_t *form, uint32_t seconds)
{
    return (seconds * form->rate_hz + form->step - 1) / form->step;
}

/* Behind the guard: take a window outside the learning times. */
static void anomaly_watch(gs_fleet_t *fleet, anomaly_t *own, const uint8_t *features)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    if (own->drift.bound > 0) {
        uint32_t nearest[ANOMALY_NEAREST];
        const float distance = anomaly_distance(fleet, features, nearest);
        gs_drift_follow(&own->drift, nearest, distance, anomaly_windows_in(form, GS_DRIFT_CALM_S));
    }
    if (fleet->guess != 1) { /* what the board reported last */
        own->stop = ANOMALY_RUNS;
    } else if (own->stop == ANOMALY_RUNS && form->front == GS_FRONT_MOTION &&
               gs_rest_level(form, features) < own->lowest - GS_REST_LOUDER) {
        own->stop = ANOMALY_STOPPED;
    }
}

/* Do what those windows have left for the learning task; returns whether there was anything. */
static bool anomaly_after_watching(gs_fleet_t *fleet, anomaly_t *own)
{
    uint8_t note[GS_KEEP_NOTE_BYTES];
    size_t len = 0;
    gs_fleet_enter(fleet);
    const bool has_stopped = own->stop == ANOMALY_STOPPED;
    own->stop = has_stopped ? ANOMALY_STOP_TOLD : own->stop;
    if (own->drift.is_changed && own->drift.save_in == 0) {
        len = gs_drift_pack(&own->drift, &fleet->keep, note);
        own->drift.is_changed = false;
        own->drift.save_in = anomaly_windows_in(&fleet->fleet, GS_DRIFT_SAVE_S);
    }
    gs_fleet_leave(fleet);
    if (has_stopped) {
        gs_fleet_log(fleet, "the machine vibrates far less than it did while the board learned; if it is switched off "
                            "on purpose, teach that as normal");
    }
    if (len > 0) {
        (void)gs_keep_write_note(&fleet->keep, note, len);
    }
    return has_stopped || len > 0;
}

/* Note the level of the quietest sample, and whether enough of them show the machine running. */
static void anomaly_check_rest(gs_fleet_t *fleet, anomaly_t *own)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    const gs_keep_t *keep = &fleet->keep;
    if (own->machine) {
        gs_machine_check_rest(fleet, own->machine, own->count, ANOMALY_LESSON);
    } else if (form->front == GS_FRONT_MOTION) {
        own->lowest = gs_rest_lowest(form, keep->features, keep->count); /* windows read it after the learning time */
        gs_fleet_set_trouble(fleet, GS_TROUBLE_AT_REST,
                             !gs_rest_has_run(form, keep->features, keep->count, own->lowest, ANOMALY_LESSON));
    }
}

/* --- learning times --------------------------------------------------------------------------------------------- */

/* Return the windows from one sample to the next. */
static uint32_t anomaly_stride(const gs_fleet_config_t *form)
{
    return (form->span + form->step - 1) / form->step;
}

static uint32_t anomaly_samples_in(const gs_fleet_config_t *form, uint64_t ms)
{
    const uint64_t samples = ms * form->rate_hz / (1000 * (uint64_t)anomaly_stride(form) * form->step);
    return samples < ANOMALY_LESSON ? ANOMALY_LESSON : samples > INT32_MAX ? INT32_MAX : (uint32_t)samples;
}

static uint32_t anomaly_first_samples(const gs_fleet_t *fleet)
{
    return anomaly_samples_in(&fleet->fleet, 1000 * (uint64_t)gs_load_u32(fleet->learning.options));
}

/* Behind the guard. */
static void anomaly_want(gs_fleet_t *fleet, uint32_t samples)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    anomaly_t *own = fleet->state;
    own->wanted = samples;
    own->is_learning = true;
    fleet->show.learning_s =
        (uint32_t)(((uint64_t)samples * anomaly_stride(form) * form->step + form->rate_hz - 1) / form->rate_hz);
}

/* Behind the guard. */
static void anomaly_begin_again(gs_fleet_t *fleet)
{
    anomaly_t *own = fleet->state;
    own->forgets = true;
    own->round = 0;
    anomaly_want(fleet, anomaly_first_samples(fleet));
}

/* Behind the guard: take a window of the front end `vibration` outside the learning times. */
static void anomaly_watch_machine(gs_fleet_t *fleet, anomaly_t *own, const uint8_t *features)
{
    gs_watch_admit(&own->machine->watch, fleet->fleet.features, gs_machine_ms(fleet, fleet->fleet.step));
    if (gs_machine_watch(fleet, own->machine, anomaly_finding(fleet, features), features,
                         anomaly_stride(&fleet->fleet))) {
        anomaly_begin_again(fleet);
    }
}

static void anomaly_see(gs_fleet_t *fleet, const uint8_t *features)
{
    anomaly_t *own = fleet->state;
    const uint8_t *first = own->count > 0 && own->written != 0 && !own->forgets ? fleet->keep.features : NULL;
    const bool is_trusted = !own->machine || gs_machine_check_sensor(fleet, own->machine, first, features);
    own->wait -= own->wait > 0;
    if (own->machine && own->wanted > 0) {
        gs_machine_learn(fleet, own->machine);
    }
    if (is_trusted && own->wanted > 0 && own->wait == 0 && !own->has_pending && !own->forgets) {
        memcpy(own->pending, features, fleet->config->row_bytes);
        own->has_pending = true;
        own->wait = anomaly_stride(&fleet->fleet);
        anomaly_want(fleet, own->wanted - 1);
    }
    if (own->is_learning) {
        own->drift.calm = 0;
    } else if (own->machine) {
        anomaly_watch_machine(fleet, own, features);
    } else {
        anomaly_watch(fleet, own, features);
    }
}

static gossamer_err_t anomaly_normal(gs_fleet_t *fleet, uint32_t for_ms)
{
    const anomaly_t *own = fleet->state;
    const uint32_t samples = anomaly_samples_in(&fleet->fleet, for_ms);
    if (own->machine && gs_machine_refuses_lesson(fleet, own->machine)) {
        return GOSSAMER_REFUSED;
    }
    anomaly_want(fleet, samples > own->wanted ? samples : own->wanted);
    return GOSSAMER_OK;
}

static gossamer_err_t anomaly_forget(gs_fleet_t *fleet, uint16_t board)
{
    if (board != fleet->id) {
        return GOSSAMER_NO_USE; /* no board has another's samples */
    }
    anomaly_begin_again(fleet);
    return GOSSAMER_OK;
}

static bool anomaly_has_unstored(const gs_fleet_t *fleet)
{
    const anomaly_t *own = fleet->state;
    return own->has_pending || own->forgets || own->is_dropping;
}

static float anomaly_guess(const gs_fleet_t *fleet, const uint8_t *features, gossamer_guess_t *guess)
{
    const anomaly_t *own = fleet->state;
    uint32_t nearest[ANOMALY_NEAREST];
    guess->round = own->round;
    if (!own->is_learning && own->machine) {
        const gs_finding_t found = anomaly_finding(fleet, features);
        guess->distance = (float)found.score / (float)found.limit;
        guess->probability = 1.0f;
        guess->label = found.is_louder ? GS_WATCH_LOUDER : found.is_changed ? GS_WATCH_CHANGED : GS_WATCH_NORMAL;
    } else if (!own->is_learning) {
        guess->distance = anomaly_distance(fleet, features, nearest);
        guess->probability = 1.0f;
        guess->label = guess->distance > 1.0f;
    } else if (own->round > 0) {
        guess->distance = (float)anomaly_score(fleet, features, own->count, own->written, nearest) / (float)own->limit;
    }
    return 1.0f;
}

/* --- work ------------------------------------------------------------------------------------------------------- */

static void anomaly_set_layer(const gs_fleet_t *fleet, anomaly_t *own, uint32_t limit)
{
    float *biases = own->layer + fleet->config->model.parameters - 2;
    biases[0] = (float)limit;
    biases[1] = (float)own->count;
    own->range[1] = biases[0] > biases[1] ? biases[0] : biases[1];
}

/* Write the next part of a chapter's begin, if one is due; returns whether there was any. */
static bool anomaly_chapter(gs_fleet_t *fleet, anomaly_t *own)
{
    if (fleet->unnoted > 0) {
        gs_notes_add_sample(fleet, --fleet->unnoted);
    } else if (own->owes_report) {
        own->owes_report = false;
        gs_notes_report_solution(fleet, false);
    } else if (gs_notes_begin_chapter(fleet)) {
        fleet->unnoted = fleet->keep.count;
        gs_fleet_enter(fleet);
        own->owes_report = !own->is_learning && own->round > 0;
        gs_fleet_leave(fleet);
    } else {
        return false;
    }
    fleet->chapter_bytes = 0;
    return true;
}

/* Return how many taught samples the store holds. A quarter of it is left for followed ones, if there can be any. */
static uint32_t anomaly_places(const gs_config_t *config, bool follows)
{
    return follows ? config->shard_max - config->shard_max / 4 : config->shard_max;
}

/* Keep a sample. In a full store it replaces the one that is closest to its neighbours, so rare states stay. */
static void anomaly_keep(gs_fleet_t *fleet, anomaly_t *own, const uint8_t *features)
{
    gs_keep_t *keep = &fleet->keep;
    uint32_t place = own->count;
    if (own->count >= anomaly_places(fleet->config, own->machine)) {
        place = 0;
        for (uint32_t i = 1; i < own->count; ++i) {
            place = own->scores[i] < own->scores[place] ? i : place;
        }
    }
    gs_fleet_enter(fleet);
    own->written = place; /* the flash is too slow to hold the guard */
    own->is_learning = true;
    if (own->drift.bound > 0) {
        own->drift.allowances[place] = 0;
    }
    gs_fleet_leave(fleet);
    const gs_sample_t sample = {keep->newest + 1, 0, false, features};
    (void)gs_keep_put_at(keep, place, &sample);
    gs_notes_add_sample(fleet, place);
    gs_fleet_enter(fleet);
    own->written = ANOMALY_NONE;
    own->count += place == own->count;
    gs_fleet_leave(fleet);
    fleet->samples = keep->count;
    own->scored = 0;
}

static void anomaly_drop_all(gs_fleet_t *fleet, anomaly_t *own)
{
    const uint32_t words[] = {fleet->id, fleet->keep.count};
    gs_fleet_enter(fleet);
    own->forgets = own->has_pending = false;
    own->is_dropping = true;
    own->count = 0;
    if (own->machine) {
        gs_machine_forget(fleet, own->machine);
    }
    gs_fleet_leave(fleet);
    (void)gs_keep_drop_all(&fleet->keep);
    gs_fleet_tend_store(fleet, true);
    gs_fleet_enter(fleet);
    own->is_dropping = false;
    gs_fleet_leave(fleet);
    gs_fleet_set_trouble(fleet, GS_TROUBLE_AT_REST, false);
    fleet->samples = own->scored = 0;
    fleet->asked_for |= GS_ASK_CHAPTER;
    anomaly_set_layer(fleet, own, 0);
    gs_notes_tell(fleet, GS_NOTE_FORGOTTEN, words, sizeof words);
    gs_fleet_log(fleet, "the samples are dropped; the board relearns what is normal");
}

/* End a learning time, unless it was extended meanwhile. */
static void anomaly_finish(gs_fleet_t *fleet, anomaly_t *own)
{
    const uint32_t limit = anomaly_limit(fleet, own->scores, own->count);
    anomaly_check_rest(fleet, own);
    gs_fleet_enter(fleet);
    const bool is_over = own->wanted == 0 && !own->has_pending;
    const bool waits = fleet->trouble & GS_TROUBLE_WAITING; /* Its samples only serve to notice the machine's start. */
    if (is_over) {
        own->limit = limit;
        own->round = waits ? 0 : fleet->round + 1;
        own->is_learning = false;
    }
    gs_fleet_leave(fleet);
    if (!is_over || waits) {
        return;
    }
    ++fleet->round;
    anomaly_set_layer(fleet, own, limit);
    gs_notes_report_solution(fleet, true);
    if (fleet->port.on_round) {
        fleet->port.on_round(fleet->port.ctx, fleet->round, -1.0f);
    }
}

static bool anomaly_work(gs_fleet_t *fleet)
{
    anomaly_t *own = fleet->state;
    const gs_keep_t *keep = &fleet->keep;
    gs_sample_t wish;
    if (anomaly_chapter(fleet, own)) {
        return true;
    }
    const bool has_wish = gs_fleet_first_wish(fleet, &wish);
    gs_fleet_enter(fleet);
    const bool forgets = own->forgets;
    const bool has_pending = own->has_pending;
    const bool ends = own->is_learning && own->wanted == 0 && !has_pending && !has_wish;
    gs_fleet_leave(fleet);
    if (forgets) {
        anomaly_drop_all(fleet, own);
    } else if (own->scored < own->count && (ends || own->count >= anomaly_places(fleet->config, own->machine))) {
        anomaly_score_some(fleet, own);
    } else if (has_pending) {
        anomaly_keep(fleet, own, own->pending);
        gs_fleet_tend_store(fleet, true);
        gs_fleet_enter(fleet);
        own->has_pending = false;
        gs_fleet_leave(fleet);
    } else if (has_wish) { /* from gossamer_add */
        anomaly_keep(fleet, own, wish.features);
        gs_fleet_end_wish(fleet);
        gs_fleet_enter(fleet);
        anomaly_want(fleet, own->wanted - (own->wanted > 0 && !own->forgets));
        gs_fleet_leave(fleet);
    } else if (ends) {
        anomaly_finish(fleet, own);
    } else if (fleet->asked_for & GS_ASK_WEIGHTS) {
        gs_owner_tell_weights(fleet, keep->labels);
    } else {
        return own->machine ? gs_machine_work(fleet, own->machine, own->count) : anomaly_after_watching(fleet, own);
    }
    return true;
}

/* --- starting --------------------------------------------------------------------------------------------------- */

/* Return whether the image has the class "changed", which comes with the front end `vibration`. */
static bool anomaly_follows(const gs_config_t *config)
{
    size_t bytes;
    const uint8_t *words = gs_config_block(config, GS_BLOCK_FLEET, &bytes); /* The fleet's words have been checked. */
    return config->model.classes == 3 && gs_load_u32(words + 4 * GS_FLEET_FRONT) == GS_FRONT_VIBRATION;
}

static size_t anomaly_parts(const gs_config_t *config, const gs_learning_t *learning, size_t parts[ANOMALY_PARTS])
{
    (void)learning;
    parts[ANOMALY_STATE] = sizeof(anomaly_t);
    parts[ANOMALY_SCORES] = sizeof(uint32_t) * config->shard_max;
    parts[ANOMALY_PENDING] = config->row_bytes;
    parts[ANOMALY_LAYER] = sizeof(float) * config->model.parameters;
    parts[ANOMALY_DRIFT] = config->shard_max <= GS_DRIFT_SAMPLES_MAX ? config->shard_max : 0;
    parts[ANOMALY_MACHINE] = anomaly_follows(config) ? gs_machine_bytes(config->row_bytes) : 0;
    parts[ANOMALY_STORE] = gs_update_store_bytes(config);
    return gs_parts_align(parts, ANOMALY_PARTS);
}

static size_t anomaly_bytes(const gs_config_t *config, const gs_learning_t *learning)
{
    size_t parts[ANOMALY_PARTS];
    uint32_t bound;
    const bool fits = anomaly_places(config, anomaly_follows(config)) >= ANOMALY_LESSON &&
                      config->row_bytes <= ANOMALY_FEATURES_MAX &&
                      (config->model.classes == 2 || anomaly_follows(config)) && config->model.layers == 1 &&
                      gs_model_is_perceptron(&config->model) && gs_machine_sensitivity(config) > 0;
    return fits && learning->options_bytes >= 4 && gs_drift_read_bound(config, &bound)
               ? anomaly_parts(config, learning, parts)
               : 0;
}

static gs_err_t anomaly_open(gs_fleet_t *fleet, const uint8_t key[GS_KEY_BYTES])
{
    void *const *at = fleet->parts;
    anomaly_t *own = fleet->state;
    const gs_keep_t *keep = &fleet->keep;
    (void)key;
    own->scores = at[ANOMALY_SCORES];
    own->pending = at[ANOMALY_PENDING];
    fleet->learned.weights = own->layer = at[ANOMALY_LAYER];
    fleet->ranges = own->range;
    gs_update_open_store(fleet, at[ANOMALY_STORE]);
    (void)gs_drift_read_bound(fleet->config, &own->drift.bound);
    own->drift.allowances = at[ANOMALY_DRIFT];
    gs_drift_unpack(&own->drift, keep);
    own->count = keep->count;
    own->written = ANOMALY_NONE;
    if (anomaly_follows(fleet->config)) {
        own->machine = at[ANOMALY_MACHINE];
        own->count = gs_machine_open(fleet, own->machine);
    }
    /* Samples are numbered without gaps, so the first learning time goes on where the power went. */
    const uint32_t taken = own->count < ANOMALY_LESSON ? own->count : keep->newest - keep->stored.dropped_until;
    const uint32_t first = anomaly_first_samples(fleet);
    anomaly_want(fleet, taken < first ? first - taken : 0);
    (void)anomaly_chapter(fleet, own);
    return GS_OK;
}

const gs_learner_t gs_learner_anomaly = {.bytes = anomaly_bytes,
                                         .list_parts = anomaly_parts,
                                         .open = anomaly_open,
                                         .work = anomaly_work,
                                         .guess = anomaly_guess,
                                         .repair = gs_fleet_repair_keep,
                                         .has_unstored = anomaly_has_unstored,
                                         .see = anomaly_see,
                                         .forget = anomaly_forget,
                                         .normal = anomaly_normal};
