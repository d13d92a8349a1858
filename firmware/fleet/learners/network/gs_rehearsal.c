#include "gs_rehearsal.h"

#include "../../sensing/gs_quantity.h"
#include "gs_loss.h"
#include "gs_node_internal.h"
#include "gs_wire.h"

#define REHEARSAL_JUDGED_SHARE 0.5f
#define REHEARSAL_REFINED_SHARE 0.9f
#define REHEARSAL_CANDIDATES 3u /* for each stand-in, so that classes which few random rows have are rehearsed too */
#define REHEARSAL_NOISE 44      /* steps of a byte to either side, which gives 0.8 of a feature's spread */
#define REHEARSAL_NEARNESS_MAX 100u
#define REHEARSAL_LEEWAY 0.6f
#define REHEARSAL_ADDED_LEEWAY 0.5f
#define REHEARSAL_BLEND 179u         /* 256ths of the way to another row, at most */
#define REHEARSAL_BLEND_NOISE 39     /* steps of a byte to either side */
#define REHEARSAL_SHIFT 2u           /* parts of a course, which is one step between windows */
#define REHEARSAL_ERROR_MAX 64.0f    /* spreads, times the square of the lessons' share */
#define REHEARSAL_FINE_STEP 0x1p-13f /* of a value's second byte, in spreads */
#define REHEARSAL_ZERO 128           /* the byte of a feature at its mean */

static size_t rehearsal_target_bytes(const gs_config_t *config)
{
    return sizeof(float) * config->batch * config->model.classes;
}

static size_t rehearsal_input_bytes(const gs_config_t *config)
{
    return gs_quantity_fine_bytes(config) ? sizeof(float) * config->batch * config->model.inputs : 0;
}

static float *rehearsal_outputs(const gs_rehearsal_t *rehearsal, const gs_config_t *config)
{
    return rehearsal->targets + (size_t)config->batch * config->model.classes;
}

static bool rehearsal_is_possible(const gs_config_t *config)
{
    return config->bursts.rounds && !config->bursts.has_means && !config->model.batchwise;
}

/* The outlines' rows take no more memory than the weights of all layers, and each outline fits a message behind its kind. */
uint32_t gs_rehearsal_places(const gs_config_t *config)
{
    const uint32_t outline_bytes = (uint32_t)gs_outline_bytes(config);
    size_t no_bytes;
    if (!rehearsal_is_possible(config) || gs_config_block(config, GS_BLOCK_NO_OUTLINES, &no_bytes) ||
        2 + outline_bytes > gs_wire_room(gs_config_frame_bytes(config), true)) {
        return 0;
    }
    const uint32_t weights = gs_rehearsal_has_given(config) ? config->model.given_count : config->model.parameters;
    const uint32_t beside_weights = weights / (config->model.classes * config->model.inputs);
    const uint32_t in_flash = GS_OUTLINES_BYTES_MAX / (config->model.classes * outline_bytes);
    return gs_min_u32(gs_min_u32(beside_weights, in_flash), GS_REHEARSAL_PLACES_MAX);
}

size_t gs_rehearsal_absent_bytes(const gs_config_t *config)
{
    return sizeof(gs_absent_t) + config->model.classes * gs_rehearsal_places(config) * gs_outline_bytes(config);
}

size_t gs_rehearsal_bytes(const gs_config_t *config)
{
    if (!rehearsal_is_possible(config)) {
        return 0;
    }
    return gs_rehearsal_absent_bytes(config) + 2 * rehearsal_target_bytes(config) + rehearsal_input_bytes(config) +
           ((size_t)config->batch + 1) * config->model.inputs + config->batch;
}

static size_t rehearsal_entry_bytes(const gs_rehearsal_t *rehearsal)
{
    return sizeof(uint32_t) + rehearsal->outline_bytes - sizeof(gs_outline_t);
}

static const uint8_t *rehearsal_entry(const gs_rehearsal_t *rehearsal, uint32_t index)
{
    return rehearsal->given + index * rehearsal_entry_bytes(rehearsal);
}

void gs_rehearsal_open(gs_rehearsal_t *rehearsal, const gs_config_t *config, void *memory)
{
    const size_t floats = rehearsal_target_bytes(config) / sizeof(float);
    rehearsal->absent = memory;
    rehearsal->places = (uint8_t)gs_rehearsal_places(config);
    rehearsal->outline_bytes = (uint32_t)gs_outline_bytes(config);
    rehearsal->targets = (float *)(void *)((uint8_t *)memory + gs_rehearsal_absent_bytes(config));
    rehearsal->features = (uint8_t *)(rehearsal->targets + 2 * floats) + rehearsal_input_bytes(config);
    rehearsal->labels = rehearsal->features + ((size_t)config->batch + 1) * config->model.inputs;
    size_t bytes;
    rehearsal->given = gs_config_block(config, GS_BLOCK_OUTLINES, &bytes);
    const size_t entries = gs_rehearsal_has_given(config) ? bytes / rehearsal_entry_bytes(rehearsal) : 0;
    while (rehearsal->given_count < gs_min_u32((uint32_t)entries, config->model.classes) &&
           gs_load_u32(rehearsal_entry(rehearsal, rehearsal->given_count)) < config->model.classes) {
        ++rehearsal->given_count;
    }
}

bool gs_rehearsal_has_given_outline(const gs_rehearsal_t *rehearsal, uint32_t label)
{
    uint32_t index = 0;
    while (index < rehearsal->given_count && gs_load_u32(rehearsal_entry(rehearsal, index)) != label) {
        ++index;
    }
    return index < rehearsal->given_count;
}

uint32_t gs_rehearsal_limit_given(const gs_config_t *config, uint32_t label, uint32_t most)
{
    const uint32_t sharing = gs_has_quantity(config) ? GS_QUANTITY_RANGES : 1;
    uint32_t samples = 0;
    for (uint32_t i = 0; i < sharing && samples < sharing * most; ++i) {
        samples += gs_min_u32(gs_trained_count(config, sharing > 1 ? i : label), sharing * most);
    }
    return gs_min_u32(samples / sharing, most);
}

/* Return for how many samples an outline of the image stands. */
__attribute__((noinline)) static uint32_t rehearsal_given_weight(const gs_config_t *config, const uint8_t *entry)
{
    const gs_plan_t *plan = config->model.plan;
    const uint32_t most =
        gs_plan_has(plan, GS_PLAN_TRUSTS_GIVEN) ? GS_REHEARSAL_TRUSTED_SAMPLES : GS_REHEARSAL_GIVEN_SAMPLES;
    return gs_plan_has(plan, GS_PLAN_COUNTS_ROWS) ? gs_rehearsal_limit_given(config, gs_load_u32(entry), most) : most;
}

__attribute__((noinline)) static uint32_t rehearsal_outlined_samples(const gs_rehearsal_t *rehearsal,
                                                                     const gs_config_t *config)
{
    uint32_t samples = rehearsal->absent->outlined;
    for (uint32_t index = 0; index < rehearsal->given_count; ++index) {
        samples += rehearsal_given_weight(config, rehearsal_entry(rehearsal, index));
    }
    return samples;
}

/* --- draws ------------------------------------------------------------------------------------------------------ */

typedef struct {
    gs_rng_t rng;
    uint32_t next;
    uint32_t noise;
} rehearsal_draws_t;

static uint32_t rehearsal_draw(rehearsal_draws_t *draws, uint32_t limit)
{
    return gs_rng_below(gs_rng_at(&draws->rng, draws->next++), limit);
}

/* Return the noise of feature `i`, from 0 to 255. One draw serves four features, which come in order. */
static int32_t rehearsal_draw_noise(rehearsal_draws_t *draws, uint32_t i)
{
    draws->noise = i % 4 == 0 ? gs_rng_at(&draws->rng, draws->next++) : draws->noise >> 8;
    return (int32_t)(draws->noise & 255);
}

/* --- distillation ----------------------------------------------------------------------------------------------- */

/* Only a damaged journal has none where they are needed. */
static const float *rehearsal_former(const gs_rehearsal_t *rehearsal, const gs_node_t *node)
{
    return rehearsal->former ? rehearsal->former : node->w;
}

/* Return the weights that give random stand-ins their targets. */
static const float *rehearsal_distillation_weights(const gs_rehearsal_t *rehearsal, const gs_node_t *node)
{
    const gs_model_t *model = &node->config.model;
    const bool recalls_given = gs_plan_has(model->plan, GS_PLAN_RECALLS_GIVEN) && gs_rehearsal_has_given(&node->config);
    return recalls_given ? model->given : rehearsal_former(rehearsal, node);
}

static const float *rehearsal_logits(gs_node_t *node, const float *weights, const uint8_t *row)
{
    gs_samples_t sample = node->samples;
    sample.features = row;
    const gs_model_t *model = &node->config.model;
    if (weights == model->given) { /* Unlike the other weights, these include the frozen layers. */
        return gs_nn_given_logits(model, &sample, node->scratch);
    }
    return gs_nn_logits(model, weights, &sample, node->scratch);
}

static void rehearsal_softmax(float *values, uint32_t classes)
{
    gs_losses_t losses = {0};
    gs_loss(values, 1, classes, 1, &losses);
    for (uint32_t label = 0; label < classes; ++label) {
        values[label] = values[label] / losses.sum[0];
    }
}

/* --- stand-ins from outlines ------------------------------------------------------------------------------------ */

typedef struct {
    const uint8_t *rows;
    uint32_t label;
    const float *distilled; /* the weights that soften its targets; may be NULL */
    bool is_given;
    bool is_lacked;
} rehearsal_choice_t;

/* Find the outline of an absent sample by its number. The teachers' samples come before the image's. */
static bool rehearsal_choose_outline(const gs_rehearsal_t *rehearsal, const gs_node_t *node, uint32_t number,
                                     rehearsal_choice_t *choice)
{
    const gs_config_t *config = &node->config;
    if (number >= rehearsal->absent->outlined) {
        for (uint32_t index = 0, end = rehearsal->absent->outlined; index < rehearsal->given_count; ++index) {
            const uint8_t *entry = rehearsal_entry(rehearsal, index);
            end += rehearsal_given_weight(config, entry);
            if (number < end) {
                *choice = (rehearsal_choice_t){entry + sizeof(uint32_t), gs_load_u32(entry), config->model.given, true,
                                               false};
                return true;
            }
        }
        return false;
    }
    for (uint32_t i = 0; i < config->model.classes * rehearsal->places; ++i) {
        const gs_outline_t *outline = gs_rehearsal_outline(rehearsal, 0, i);
        const bool is_lacked = gs_plan_has(config->model.plan, GS_PLAN_BALANCES) && outline->absent & GS_OUTLINE_LACKED;
        const uint32_t weight = is_lacked ? outline->absent - GS_OUTLINE_LACKED : outline->absent;
        if (number < weight) {
            const uint32_t label = i / rehearsal->places;
            const float *former =
                gs_set_has(rehearsal->absent->judged, label) ? rehearsal_former(rehearsal, node) : NULL;
            *choice = (rehearsal_choice_t){outline->rows, label, former, false, is_lacked};
            return true;
        }
        number -= weight;
    }
    return false;
}

void gs_rehearsal_borrow_sample(gs_rehearsal_t *rehearsal, gs_node_t *node)
{
    rehearsal_draws_t draws = {.next = UINT32_MAX};
    rehearsal_choice_t choice;
    gs_rng_init(&draws.rng, node->config.seed, GS_STREAM_REHEARSAL, node->state->rounds_done, node->id);
    const uint32_t number = rehearsal_draw(&draws, rehearsal_outlined_samples(rehearsal, &node->config));
    if (rehearsal_choose_outline(rehearsal, node, number, &choice)) {
        const uint8_t held_out = 0;
        rehearsal->borrowed_label = (uint8_t)choice.label;
        (void)gs_node_take(node, choice.rows, &rehearsal->borrowed_label, &held_out, 1);
    }
}

static void rehearsal_draw_outlined_row(rehearsal_draws_t *draws, const uint8_t *rows, uint32_t width, uint8_t *row)
{
    const uint32_t sides = rehearsal_draw(draws, 1u << GS_OUTLINE_AXES);
    for (uint32_t i = 0; i < width; ++i) {
        /* Uniform noise reaches twice as far as its mean distance from 0. */
        const int32_t noise = (2 * rehearsal_draw_noise(draws, i) - 255) * rows[GS_OUTLINE_SPREAD * width + i] / 128;
        int32_t value = rows[GS_OUTLINE_MEAN * width + i] + noise;
        for (uint32_t axis = 0; axis < GS_OUTLINE_AXES; ++axis) {
            const int32_t step = rows[(GS_OUTLINE_AXIS + axis) * width + i] - GS_OUTLINE_ZERO;
            value += sides >> axis & 1 ? step : -step;
        }
        row[i] = gs_outline_byte(value);
    }
}

/* An outline is coarse, so near the border of its class, weights that were trained on the real samples know better. But with
   their targets alone, mistakes would add up from burst to burst. */
static void rehearsal_replace_by_outline(const gs_rehearsal_t *rehearsal, gs_node_t *node, rehearsal_draws_t *draws,
                                         const rehearsal_choice_t *choice, uint32_t place)
{
    const uint32_t classes = node->config.model.classes;
    uint8_t *row = rehearsal->features + (size_t)place * node->config.model.inputs;
    float *targets = rehearsal->targets + (size_t)place * classes;
    rehearsal_draw_outlined_row(draws, choice->rows, node->config.model.inputs, row);
    rehearsal->labels[place] = (uint8_t)choice->label;
    if (!choice->distilled) {
        memset(targets, 0, sizeof(float) * classes);
        targets[choice->label] = 1.0f;
        return;
    }
    memcpy(targets, rehearsal_logits(node, choice->distilled, row), sizeof(float) * classes);
    rehearsal_softmax(targets, classes);
    const bool refines = gs_plan_has(node->config.model.plan, GS_PLAN_REFINES);
    const float share = refines ? REHEARSAL_REFINED_SHARE : REHEARSAL_JUDGED_SHARE;
    for (uint32_t label = 0; label < classes; ++label) {
        targets[label] = share * targets[label];
    }
    targets[choice->label] = targets[choice->label] + (1.0f - share);
}

/* --- stand-ins for the starting weights' training samples ------------------------------------------------------- */

/* Draw one of the image's samples and return its label. Without any, draw from an outline, and return no label. Few
   samples of events fit an image, so the outlines still give half of their rows. */
static uint32_t rehearsal_draw_given(const gs_config_t *config, rehearsal_draws_t *draws, const uint8_t *outline_rows,
                                     uint8_t *row)
{
    const uint8_t *entries = NULL;
    const uint32_t count = gs_trained_samples(config, &entries);
    if (count == 0 || (gs_trained_has_events(config) && rehearsal_draw(draws, 2))) {
        rehearsal_draw_outlined_row(draws, outline_rows, config->model.inputs, row);
        return UINT32_MAX;
    }
    const uint8_t *entry = entries + (size_t)rehearsal_draw(draws, count) * (1 + config->model.inputs);
    memcpy(row, entry + 1, config->model.inputs);
    return entry[0];
}

/* Move a row `way` 256ths towards another one, and add noise. */
static void rehearsal_blend(const gs_rehearsal_t *rehearsal, const gs_config_t *config, rehearsal_draws_t *draws,
                            int32_t way, uint8_t *row)
{
    uint8_t *other = rehearsal->features + (size_t)config->batch * config->model.inputs;
    const uint8_t *entry = rehearsal_entry(rehearsal, rehearsal_draw(draws, rehearsal->given_count));
    (void)rehearsal_draw_given(config, draws, entry + sizeof(uint32_t), other);
    for (uint32_t i = 0; i < config->model.inputs; ++i) {
        const int32_t noise = (2 * rehearsal_draw_noise(draws, i) - 255) * REHEARSAL_BLEND_NOISE;
        row[i] = gs_outline_byte((256 * row[i] + way * (other[i] - row[i]) + noise + 128) / 256);
    }
}

/* Return the share by which the node's samples of a class fall short of a trusted class's, up to the greatest leeway. */
static float rehearsal_shortfall(const gs_node_t *node, uint32_t label)
{
    uint32_t missing = GS_REHEARSAL_TRUSTED_SAMPLES;
    for (uint32_t place = 0; missing > 0 && place < node->n_train + node->n_val; ++place) {
        missing -= node->samples.labels[place] == label;
    }
    const float share = (float)missing / (float)GS_REHEARSAL_TRUSTED_SAMPLES;
    return share < REHEARSAL_ADDED_LEEWAY ? share : REHEARSAL_ADDED_LEEWAY;
}

/* An outline is coarse, and may cover an added class, which the starting weights rule out everywhere. So while the stand-ins
   outnumber its lessons, a class without an outline keeps a part of the probability that the present weights give it. */
static void rehearsal_admit_added(const gs_rehearsal_t *rehearsal, gs_node_t *node, const uint8_t *row, float *targets)
{
    const uint32_t classes = node->config.model.classes;
    float *kept = memcpy(rehearsal_outputs(rehearsal, &node->config), rehearsal_logits(node, node->w, row),
                         sizeof(float) * classes);
    float rest = 1.0f;
    rehearsal_softmax(kept, classes);
    for (uint32_t index = 0; index < rehearsal->given_count; ++index) {
        kept[gs_load_u32(rehearsal_entry(rehearsal, index))] = 0.0f;
    }
    for (uint32_t label = 0; label < classes; ++label) {
        kept[label] = kept[label] > 0.0f ? rehearsal_shortfall(node, label) * kept[label] : 0.0f;
        rest = rest - kept[label];
    }
    for (uint32_t label = 0; label < classes; ++label) {
        targets[label] = rest * targets[label] + kept[label];
    }
}

/* The starting weights never drift, so their answer is the target, and only a real sample adds its label. With events, false
   alarms arise between the classes, where few samples lie. So every second stand-in is a blend, and no target is changed. */
static void rehearsal_replace_by_given(const gs_rehearsal_t *rehearsal, gs_node_t *node, rehearsal_draws_t *draws,
                                       const rehearsal_choice_t *choice, uint32_t place)
{
    const gs_config_t *config = &node->config;
    const uint32_t classes = config->model.classes;
    const bool has_events = gs_trained_has_events(config);
    uint8_t *row = rehearsal->features + (size_t)place * config->model.inputs;
    float *targets = rehearsal->targets + (size_t)place * classes;
    const uint32_t label = rehearsal_draw_given(config, draws, choice->rows, row);
    rehearsal->labels[place] = (uint8_t)(label < classes ? label : choice->label);
    const uint32_t way = has_events ? rehearsal_draw(draws, 2 * REHEARSAL_BLEND) : UINT32_MAX;
    if (way < REHEARSAL_BLEND) {
        rehearsal_blend(rehearsal, config, draws, (int32_t)way, row);
    }
    memcpy(targets, rehearsal_logits(node, config->model.given, row), sizeof(float) * classes);
    rehearsal_softmax(targets, classes);
    if (has_events) {
        return;
    }
    if (label < classes) {
        for (uint32_t i = 0; i < classes; ++i) {
            targets[i] = 0.5f * (targets[i] + (i == label ? 1.0f : 0.0f));
        }
    } else if (rehearsal->given_count < classes) {
        rehearsal_admit_added(rehearsal, node, row, targets);
    }
}

/* A lesson is one window, but the windows beside it compete for the event's answer. So move its courses a little. */
static void rehearsal_shift(const gs_config_t *config, rehearsal_draws_t *draws, const uint8_t *sample, uint8_t *row)
{
    const uint32_t first = config->model.inputs - gs_trained_courses(config) * GS_TRAINED_COURSE_PARTS;
    const uint32_t shift = first < config->model.inputs ? rehearsal_draw(draws, 2 * REHEARSAL_SHIFT + 1) : 0;
    for (uint32_t i = first; i < config->model.inputs; ++i) {
        const uint32_t part = (i - first) % GS_TRAINED_COURSE_PARTS + shift;
        const bool is_inside = part >= REHEARSAL_SHIFT && part < GS_TRAINED_COURSE_PARTS + REHEARSAL_SHIFT;
        row[i] = is_inside ? sample[i + shift - REHEARSAL_SHIFT] : REHEARSAL_ZERO;
    }
}

/* --- random stand-ins ------------------------------------------------------------------------------------------- */

/* The set is not empty. */
static uint32_t rehearsal_draw_class(rehearsal_draws_t *draws, const uint8_t *set, uint32_t classes)
{
    uint32_t before = rehearsal_draw(draws, gs_set_count(set));
    uint32_t label = 0;
    while (label + 1 < classes && (!gs_set_has(set, label) || before-- > 0)) {
        ++label;
    }
    return label;
}

/* Add noise to a point on the line through a real sample and the features' mean. A sample of a rehearsed class shows where
   such classes lie, which may be far from that mean if the scaling comes from ranges. Near any other sample, stand-ins would
   contradict the lesson, and the rehearsed classes tend to lie on the other side. */
static void rehearsal_draw_row(rehearsal_draws_t *draws, const uint8_t *sample, bool is_near, uint32_t width,
                               uint8_t *row)
{
    const int32_t nearness = is_near ? (int32_t)rehearsal_draw(draws, 256) /* in 256ths of the way to the sample */
                                     : (int32_t)rehearsal_draw(draws, 256 + REHEARSAL_NEARNESS_MAX) - 256;
    for (uint32_t i = 0; i < width; ++i) {
        const int32_t noise = rehearsal_draw_noise(draws, i) * (2 * REHEARSAL_NOISE + 1) / 256 - REHEARSAL_NOISE;
        row[i] = gs_outline_byte(REHEARSAL_ZERO + (sample[i] - REHEARSAL_ZERO) * nearness / 256 + noise);
    }
}

/* Write the earlier weights' probabilities of a row, among the spared classes. Returns false if they answer with another
   class, since that answer may have been withdrawn. */
static bool rehearsal_ask(const gs_rehearsal_t *rehearsal, gs_node_t *node, const uint8_t *row, float *probabilities)
{
    const gs_model_t *model = &node->config.model;
    const float *logits = rehearsal_logits(node, rehearsal_distillation_weights(rehearsal, node), row);
    uint32_t best = 0;
    for (uint32_t label = 0; label < model->classes; ++label) {
        best = logits[label] > logits[best] ? label : best;
        probabilities[label] = gs_set_has(model->plan->spared, label) ? logits[label] : -0x1p100f;
    }
    rehearsal_softmax(probabilities, model->classes);
    return gs_set_has(model->plan->spared, best);
}

/* Earlier weights rule a new class out everywhere, even where it truly lies. So the classes that are not rehearsed keep
   a part of the probability that the present weights give them. */
static void rehearsal_give_leeway(const gs_rehearsal_t *rehearsal, gs_node_t *node, const uint8_t *row, float *targets)
{
    const gs_model_t *model = &node->config.model;
    float *present = memcpy(rehearsal_outputs(rehearsal, &node->config), rehearsal_logits(node, node->w, row),
                            sizeof(float) * model->classes);
    float rest = 1.0f;
    rehearsal_softmax(present, model->classes);
    for (uint32_t label = 0; label < model->classes; ++label) {
        if (!gs_set_has(model->plan->spared, label)) {
            targets[label] = REHEARSAL_LEEWAY * present[label];
            rest = rest - targets[label];
        }
    }
    for (uint32_t label = 0; label < model->classes; ++label) {
        if (gs_set_has(model->plan->spared, label)) {
            targets[label] = targets[label] * rest;
        }
    }
}

/* Replace a sample of the batch by the candidate that is most like a random rehearsed class. If all candidates are of other
   classes, the sample stays. */
static void rehearsal_replace_at_random(const gs_rehearsal_t *rehearsal, gs_node_t *node, rehearsal_draws_t *draws,
                                        const uint8_t *sample, uint32_t place)
{
    const gs_config_t *config = &node->config;
    const uint32_t classes = config->model.classes;
    const uint8_t *set = config->model.plan->spared;
    const uint32_t wanted = rehearsal_draw_class(draws, set, classes);
    uint8_t *candidate = rehearsal->features + (size_t)config->batch * config->model.inputs;
    uint8_t *row = rehearsal->features + (size_t)place * config->model.inputs;
    float *targets = rehearsal->targets + (size_t)place * classes;
    float *probabilities = rehearsal_outputs(rehearsal, &node->config);
    float greatest = -1.0f;
    for (uint32_t tried = 0; tried < REHEARSAL_CANDIDATES; ++tried) {
        const bool is_near = tried > 0 && gs_set_has(set, rehearsal->labels[place]);
        rehearsal_draw_row(draws, sample, is_near, config->model.inputs, candidate);
        if (rehearsal_ask(rehearsal, node, candidate, probabilities) && probabilities[wanted] > greatest) {
            greatest = probabilities[wanted];
            memcpy(row, candidate, config->model.inputs);
            memcpy(targets, probabilities, sizeof(float) * classes);
        }
    }
    if (greatest < 0.0f) {
        return;
    }
    for (uint32_t label = 0; label < classes; ++label) { /* The label counts only for the reported loss. */
        if (targets[label] > targets[rehearsal->labels[place]]) {
            rehearsal->labels[place] = (uint8_t)label;
        }
    }
    if (gs_set_count(set) < classes) {
        rehearsal_give_leeway(rehearsal, node, row, targets);
    }
}

/* --- stand-ins for other members -------------------------------------------------------------------------------- */

/* The real samples teach these classes elsewhere, so the targets are just the answers from the start of the round. A class
   without an outline gets uniform noise within two spreads of the features' mean. */
static void rehearsal_replace_to_balance(const gs_rehearsal_t *rehearsal, gs_node_t *node, rehearsal_draws_t *draws,
                                         const uint8_t *outline_rows, uint32_t place)
{
    const uint32_t classes = node->config.model.classes;
    const uint32_t width = node->config.model.inputs;
    uint8_t *row = rehearsal->features + (size_t)place * width;
    float *targets = rehearsal->targets + (size_t)place * classes;
    if (outline_rows) {
        rehearsal_draw_outlined_row(draws, outline_rows, width, row);
    } else {
        for (uint32_t i = 0; i < width; ++i) {
            row[i] = (uint8_t)(REHEARSAL_ZERO + (rehearsal_draw_noise(draws, i) - 128) / 2);
        }
    }
    memcpy(targets, rehearsal_logits(node, node->start, row), sizeof(float) * classes);
    rehearsal_softmax(targets, classes);
}

/* --- a step ----------------------------------------------------------------------------------------------------- */

/* Round the share at random, so that a few absent samples count too. */
static uint32_t rehearsal_count_stand_ins(rehearsal_draws_t *draws, float attendance, uint32_t batch, bool keeps_one)
{
    const float dither = (float)rehearsal_draw(draws, 256) * 0x1p-8f;
    const uint32_t count = (uint32_t)((1.0f - attendance) * (float)batch + dither);
    if (!keeps_one) {
        return count;
    }
    return batch > 1 ? gs_min_u32(count, batch - 1) : gs_min_u32(count, rehearsal_draw(draws, 2));
}

static rehearsal_draws_t rehearsal_begin_step(const gs_node_t *node, const gs_batch_t *batch)
{
    const uint32_t draws_per_sample = 2 + REHEARSAL_CANDIDATES * (1 + (node->config.model.inputs + 3) / 4);
    rehearsal_draws_t draws = {.next = node->cursor * (2 + batch->count * draws_per_sample)};
    gs_rng_init(&draws.rng, node->config.seed, GS_STREAM_REHEARSAL, node->round, node->id);
    return draws;
}

/* Whether a stand-in is for what only the other members have. */
static bool rehearsal_balances(const gs_plan_t *plan, const rehearsal_choice_t *choice, bool is_absent)
{
    return !gs_plan_has(plan, GS_PLAN_REHEARSES) || choice->is_lacked || !is_absent;
}

float gs_rehearsal_gradient(const gs_rehearsal_t *rehearsal, gs_node_t *node, const gs_batch_t *batch)
{
    gs_config_t *config = &node->config;
    const gs_plan_t *plan = config->model.plan;
    const uint32_t classes = config->model.classes;
    rehearsal_draws_t draws = rehearsal_begin_step(node, batch);
    const uint32_t stand_ins = rehearsal_count_stand_ins(&draws, plan->attendance, batch->count, true);
    const uint32_t absent = rehearsal_outlined_samples(rehearsal, config) + rehearsal->absent->others;
    const bool trusts_given = gs_plan_has(plan, GS_PLAN_TRUSTS_GIVEN);
    memset(rehearsal->targets, 0, rehearsal_target_bytes(config));
    for (uint32_t place = 0; place < batch->count; ++place) {
        const size_t row = gs_batch_row(batch, place);
        const uint8_t *sample = node->samples.features + row * config->model.inputs;
        memcpy(rehearsal->features + (size_t)place * config->model.inputs, sample, config->model.inputs);
        rehearsal->labels[place] = node->samples.labels[row];
        rehearsal->targets[place * classes + rehearsal->labels[place]] = 1.0f;
        if (place >= stand_ins) {
            if (trusts_given) {
                rehearsal_shift(config, &draws, sample, rehearsal->features + (size_t)place * config->model.inputs);
            }
            continue;
        }
        rehearsal_choice_t choice = {0};
        const uint32_t number = rehearsal_draw(&draws, absent + plan->lacking);
        const bool is_outlined = rehearsal_choose_outline(rehearsal, node, number, &choice);
        if (rehearsal_balances(plan, &choice, number < absent)) {
            rehearsal_replace_to_balance(rehearsal, node, &draws, choice.rows, place);
        } else if (choice.is_given && trusts_given) {
            rehearsal_replace_by_given(rehearsal, node, &draws, &choice, place);
        } else if (is_outlined) {
            rehearsal_replace_by_outline(rehearsal, node, &draws, &choice, place);
        } else {
            rehearsal_replace_at_random(rehearsal, node, &draws, sample, place);
        }
    }

    gs_samples_t samples = node->samples;
    samples.features = rehearsal->features;
    samples.labels = rehearsal->labels;
    const gs_soft_t soft = {.targets = rehearsal->targets, .outputs = rehearsal_outputs(rehearsal, &node->config)};
    const gs_batch_t mixed = {.samples = &samples, .count = batch->count, .soft = &soft};
    config->model.plan = NULL; /* With a plan, the loss would leave its spared classes out. */
    const float loss = gs_node_task_gradient(node, &mixed);
    config->model.plan = plan;
    return loss;
}

/* --- a step with numeric targets -------------------------------------------------------------------------------- */

/* Replace a row by a stand-in. Returns the weights whose answer is its target, or NULL if its outline gives the target. */
static const float *rehearsal_replace_quantity(const gs_rehearsal_t *rehearsal, gs_node_t *node,
                                               rehearsal_draws_t *draws, uint32_t absent, uint8_t *row)
{
    const gs_config_t *config = &node->config;
    const uint32_t number = rehearsal_draw(draws, absent + config->model.plan->lacking);
    rehearsal_choice_t choice = {0};
    if (!rehearsal_choose_outline(rehearsal, node, number, &choice)) {
        rehearsal_draw_row(draws, row, false, config->model.inputs, row);
        choice.distilled = rehearsal_distillation_weights(rehearsal, node);
    } else if (choice.is_given) {
        (void)rehearsal_draw_given(config, draws, choice.rows, row);
    } else {
        rehearsal_draw_outlined_row(draws, choice.rows, config->model.inputs, row);
    }
    return rehearsal_balances(config->model.plan, &choice, number < absent) ? node->start : choice.distilled;
}

/* Write a row's inputs. `fine` has the second byte of each value, or is NULL. */
static void rehearsal_read_inputs(const gs_config_t *config, const uint8_t *row, const uint8_t *fine, float *inputs)
{
    for (uint32_t i = 0; i < config->model.inputs; ++i) {
        const int32_t rest = fine && i < gs_quantity_fine_bytes(config) ? fine[i] - REHEARSAL_ZERO : 0;
        inputs[i] = (float)((row[i] - REHEARSAL_ZERO) * GS_QUANTITY_FINE_CODES + rest) * REHEARSAL_FINE_STEP;
    }
}

/* A squared error grows without bound, so one wild lesson would outweigh hundreds of rows. Only many lessons can show that
   the weights are far off. So bring a target within a distance of the present answer that grows with their share, which
   gives Huber's loss. */
static float rehearsal_limit_target(gs_node_t *node, const gs_samples_t *lesson, float target)
{
    const gs_model_t *model = &node->config.model;
    const float most = REHEARSAL_ERROR_MAX * model->plan->attendance * model->plan->attendance;
    const float answer = gs_nn_logits(model, node->w, lesson, node->scratch)[0];
    return target > answer + most ? answer + most : target < answer - most ? answer - most : target;
}

/* Flash is scarce, and `cold` has this function optimized for size. Its time goes to the network's answers. */
__attribute__((cold)) gs_samples_t gs_rehearsal_fill_quantities(const gs_rehearsal_t *rehearsal, gs_node_t *node,
                                                                const gs_batch_t *batch)
{
    const gs_config_t *config = &node->config;
    const gs_plan_t *plan = config->model.plan;
    const uint32_t width = config->model.inputs;
    const uint32_t absent = rehearsal_outlined_samples(rehearsal, config) + rehearsal->absent->others;
    const bool counts_rows = gs_plan_has(plan, GS_PLAN_COUNTS_ROWS);
    rehearsal_draws_t draws = rehearsal_begin_step(node, batch);
    const uint32_t stand_ins = !gs_rehearsal_is_planned(plan) ? 0
                               : node->samples.labels == &rehearsal->borrowed_label
                                   ? batch->count /* A borrowed sample has no exact target. */
                                   : rehearsal_count_stand_ins(&draws, plan->attendance, batch->count, !counts_rows);
    float *inputs = gs_quantity_fine_bytes(config) ? rehearsal->targets + 2 * config->batch * GS_QUANTITY_RANGES : NULL;
    gs_samples_t filled = node->samples;
    filled.type = inputs ? GS_FEATURE_F32 : filled.type;
    memset(rehearsal->targets, 0, rehearsal_target_bytes(config));
    for (uint32_t place = 0; place < batch->count; ++place) {
        const uint8_t *sample = node->samples.features + (size_t)gs_batch_row(batch, place) * config->row_bytes;
        const bool is_lesson = place >= stand_ins;
        uint8_t *row = memcpy(rehearsal->features + (size_t)place * width, sample, width);
        uint8_t *stored = row + width - GS_QUANTITY_BYTES;
        const float *distilled = is_lesson ? NULL : rehearsal_replace_quantity(rehearsal, node, &draws, absent, row);
        float target = is_lesson ? gs_quantity_load(stored) : gs_quantity_of_outline(stored);
        memset(stored, REHEARSAL_ZERO, GS_QUANTITY_BYTES);
        if (inputs) {
            rehearsal_read_inputs(config, row, is_lesson ? sample + width : NULL, inputs + place * width);
        }
        if (distilled) {
            target = rehearsal_logits(node, distilled, row)[0];
        } else if (is_lesson && counts_rows) {
            filled.features = inputs ? (const uint8_t *)(inputs + place * width) : row;
            target = rehearsal_limit_target(node, &filled, target);
        }
        rehearsal->targets[place * GS_QUANTITY_RANGES] = target;
    }
    filled.features = inputs ? (const uint8_t *)inputs : rehearsal->features;
    filled.labels = (const uint8_t *)rehearsal->targets;
    return filled;
}
