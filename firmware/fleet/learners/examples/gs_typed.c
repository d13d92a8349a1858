#include "gs_typed.h"

#include "../../board/gs_cosine.h"
#include "gs_discriminant.h"
#include "gs_math.h"

#define CLOSE_ABOVE 0.5f    /* Two texts with a greater cosine usually share a word. */
#define PLAIN_LENGTH 256.0f /* A text of this length leaves its distances as they are. */
#define EQUAL_LESSONS 3u    /* From so many on, the lessons weigh as much as the text. */
#define PROTOTYPE_LENGTH 127.0f
#define FARTHEST 2.0f
/* Two recordings of one command nearly always have a greater cosine, and two moments of talk hardly ever. */
#define AGREE_ABOVE 0.6f
#define STRAYS_MAX 32u /* So many lessons of a class are compared with each other, which bounds the time. */

static size_t rival_bytes(const gs_given_t *given)
{
    return (size_t)(given->commands.rivals + given->commands.wake_words) * given->features;
}

size_t gs_typed_bytes(const gs_given_t *given)
{
    return given->wordings * (2 * given->features + sizeof(bool) + sizeof(uint8_t)) + rival_bytes(given);
}

void gs_typed_open(gs_typed_t *typed, const gs_pool_t *pool, void *memory)
{
    int8_t *prototypes = memory;
    *typed = (gs_typed_t){.pool = pool, .prototypes = prototypes};
    typed->rivals = prototypes + 2 * pool->given.wordings * pool->given.features;
    typed->is_taught = (bool *)(typed->rivals + rival_bytes(&pool->given));
    typed->further_labels = (uint8_t *)(typed->is_taught + pool->given.wordings);
}

/* Count the wordings, among which the further ones follow those with a text. */
static uint32_t all_wordings(const gs_typed_t *typed)
{
    return typed->pool->given.wordings + typed->further_count;
}

static uint8_t wording_label(const gs_typed_t *typed, uint32_t wording)
{
    const gs_given_t *given = &typed->pool->given;
    return wording < given->wordings ? gs_given_wording(given, wording)[0]
                                     : typed->further_labels[wording - given->wordings];
}

static const uint8_t *wording_text(const gs_typed_t *typed, uint32_t wording)
{
    return gs_given_wording(&typed->pool->given, wording) + 1;
}

static int8_t *wording_prototype(const gs_typed_t *typed, uint32_t wording)
{
    return typed->prototypes + wording * typed->pool->given.features;
}

static float wording_distance(const gs_typed_t *typed, const uint8_t *features, uint32_t wording)
{
    return gs_cosine_distance(features, wording_prototype(typed, wording), typed->pool->given.features);
}

/* Scale a vector to the length 1, unless it is 0. */
static void make_unit(float *vector, uint32_t count)
{
    float squares = 0.0f;
    for (uint32_t i = 0; i < count; ++i) {
        squares = squares + vector[i] * vector[i];
    }
    const float length = gs_sqrtf(squares);
    for (uint32_t i = 0; length > 0.0f && i < count; ++i) {
        vector[i] = vector[i] / length;
    }
}

static float text_length(const gs_typed_t *typed, const uint8_t *text)
{
    int32_t squares = 0;
    for (uint32_t i = 0; i < typed->pool->given.features; ++i) {
        squares += (text[i] - 128) * (text[i] - 128);
    }
    return gs_sqrtf((float)squares);
}

/* Add a text to a vector, with the length `weight`. */
static void add_text(const gs_typed_t *typed, const uint8_t *text, float weight, float *vector)
{
    const uint32_t count = typed->pool->given.features;
    const float length = text_length(typed, text);
    const float factor = length > 0.0f ? weight / length : 0.0f;
    for (uint32_t i = 0; i < count; ++i) {
        vector[i] = vector[i] + factor * (float)(text[i] - 128);
    }
}

static void add_lesson(const gs_typed_t *typed, const uint8_t *features, float *sum)
{
    for (uint32_t i = 0; i < typed->pool->given.features; ++i) {
        sum[i] = sum[i] + (float)(features[i] - 128);
    }
}

static void set_prototype(const gs_typed_t *typed, int8_t *prototype, float *vector)
{
    make_unit(vector, typed->pool->given.features);
    for (uint32_t i = 0; i < typed->pool->given.features; ++i) {
        prototype[i] = (int8_t)gs_rintf(PROTOTYPE_LENGTH * vector[i]);
    }
}

/* Mix a wording's text with the lessons that are nearest to it. Those never outweigh the text, because
   they may all be in one voice. */
static void mix_with_lessons(gs_typed_t *typed, uint32_t wording, float *sum)
{
    const gs_pool_t *pool = typed->pool;
    const uint8_t label = wording_label(typed, wording);
    uint32_t lessons = 0;
    memset(sum, 0, sizeof(float) * pool->given.features);
    for (uint32_t rank = 0; rank < pool->count; ++rank) {
        if (gs_pool_label(pool, rank) != label) {
            continue;
        }
        const uint8_t *features = gs_pool_features(pool, rank);
        uint32_t nearest;
        const bool is_alike = gs_texts_find_nearest(&pool->given, features, label, &nearest) > GS_TEXTS_ALIKE_ABOVE;
        if (is_alike && nearest == wording) {
            ++lessons;
            add_lesson(typed, features, sum);
        }
    }
    typed->is_taught[wording] = lessons > 0;
    make_unit(sum, pool->given.features);
    const bool has_few = lessons > 0 && lessons < EQUAL_LESSONS;
    add_text(typed, wording_text(typed, wording), has_few ? (float)(EQUAL_LESSONS + 1) / (float)(lessons + 1) : 1.0f,
             sum);
    set_prototype(typed, wording_prototype(typed, wording), sum);
}

/* Move an untaught text as the lessons have moved the closest taught one. If only "lights on" were moved towards the
   teacher's voice, it would attract the teacher's "lights off" too. This way, the two still differ as their texts do. */
static void follow_closest(const gs_typed_t *typed, const uint8_t *text, int8_t *prototype, float *vector)
{
    const gs_given_t *given = &typed->pool->given;
    float greatest = CLOSE_ABOVE;
    uint32_t closest = given->wordings;
    for (uint32_t other = 0; other < given->wordings; ++other) {
        if (!typed->is_taught[other]) {
            continue;
        }
        const float cosine = gs_cosine_of_bytes(text, wording_text(typed, other), given->features);
        if (cosine > greatest) {
            greatest = cosine;
            closest = other;
        }
    }
    memset(vector, 0, sizeof(float) * given->features);
    if (closest < given->wordings) {
        for (uint32_t i = 0; i < given->features; ++i) {
            vector[i] = greatest / PROTOTYPE_LENGTH * (float)wording_prototype(typed, closest)[i];
        }
        add_text(typed, wording_text(typed, closest), -greatest, vector);
    }
    add_text(typed, text, 1.0f, vector);
    set_prototype(typed, prototype, vector);
}

bool gs_typed_has_further(const gs_typed_t *typed, const uint8_t *features, uint8_t label)
{
    for (uint32_t wording = typed->pool->given.wordings; wording < all_wordings(typed); ++wording) {
        if (wording_label(typed, wording) == label && wording_distance(typed, features, wording) < 1.0f - AGREE_ABOVE) {
            return true;
        }
    }
    return false;
}

static bool sounds_agree(const gs_typed_t *typed, const uint8_t *a, const uint8_t *b)
{
    return gs_cosine_of_bytes(a, b, typed->pool->given.features) > AGREE_ABOVE;
}

/* Whether no wording accounts for a lesson. One that fits the text of another class must not take that command away. */
static bool is_stray(const gs_typed_t *typed, const uint8_t *features, uint8_t label)
{
    if (!gs_texts_are_unlike(&typed->pool->given, features, label)) {
        return false;
    }
    for (uint32_t wording = 0; wording < typed->pool->given.wordings; ++wording) {
        if (sounds_agree(typed, features, wording_text(typed, wording))) {
            return false;
        }
    }
    return !gs_typed_has_further(typed, features, label);
}

/* Return the first lesson with which the most others agree, or NULL if no two agree. */
static const uint8_t *find_most_agreed(const gs_typed_t *typed, const uint8_t *const *lessons, uint32_t count)
{
    const uint8_t *best = NULL;
    uint32_t most = 0;
    for (uint32_t one = 0; one < count && most < count - 1; ++one) {
        uint32_t agreeing = 0;
        for (uint32_t other = 0; other < count; ++other) {
            agreeing += other != one && sounds_agree(typed, lessons[one], lessons[other]);
        }
        if (agreeing > most) {
            most = agreeing;
            best = lessons[one];
        }
    }
    return best;
}

/* Make a further wording of the largest group of a class's stray lessons, if any of them agree. */
static void add_further(gs_typed_t *typed, uint8_t label, float *sum)
{
    const gs_pool_t *pool = typed->pool;
    const uint8_t *strays[STRAYS_MAX] = {NULL};
    uint32_t count = 0;
    for (uint32_t rank = 0; rank < pool->count && count < STRAYS_MAX; ++rank) {
        if (gs_pool_label(pool, rank) == label && is_stray(typed, gs_pool_features(pool, rank), label)) {
            strays[count++] = gs_pool_features(pool, rank);
        }
    }
    const uint8_t *centre = find_most_agreed(typed, strays, count);
    if (!centre) {
        return;
    }
    memset(sum, 0, sizeof(float) * pool->given.features);
    for (uint32_t stray = 0; stray < count; ++stray) {
        if (sounds_agree(typed, centre, strays[stray])) {
            add_lesson(typed, strays[stray], sum);
        }
    }
    set_prototype(typed, wording_prototype(typed, all_wordings(typed)), sum);
    typed->further_labels[typed->further_count++] = label;
}

/* Each text has a turn for its class, and so does each further wording while there is room. */
static void find_further(gs_typed_t *typed, float *scratch)
{
    typed->further_count = 0;
    for (uint32_t turn = 0; turn < all_wordings(typed) && typed->further_count < typed->pool->given.wordings; ++turn) {
        add_further(typed, wording_label(typed, turn), scratch);
    }
}

void gs_typed_refine(gs_typed_t *typed, float *scratch)
{
    const uint32_t wordings = typed->pool->given.wordings;
    typed->has_samples = typed->pool->count > 0;
    for (uint32_t wording = 0; wording < wordings; ++wording) {
        mix_with_lessons(typed, wording, scratch);
    }
    for (uint32_t wording = 0; wording < wordings; ++wording) {
        if (!typed->is_taught[wording]) {
            follow_closest(typed, wording_text(typed, wording), wording_prototype(typed, wording), scratch);
        }
    }
    const gs_given_t *given = &typed->pool->given;
    for (size_t at = 0; at < rival_bytes(given); at += given->features) {
        follow_closest(typed, given->commands.texts + at, typed->rivals + at, scratch);
    }
    find_further(typed, scratch);
}

/* A wording's distances from the windows that count. */
typedef struct {
    float mean;
    float greatest;
} wording_fit_t;

static wording_fit_t fit_wording(const gs_typed_t *typed, const gs_typed_heard_t *heard, const int8_t *prototype)
{
    const uint32_t count = typed->pool->given.features;
    const gs_recent_t *recent = heard->recent;
    float sum = gs_cosine_distance(heard->features, prototype, count);
    float greatest = sum;
    for (uint32_t age = 1; age <= heard->earlier; ++age) {
        const gs_recent_window_t *window = &recent->windows[(recent->count - 1 - age) % recent->places];
        const float distance = gs_cosine_distance(gs_recent_features(recent, window), prototype, count);
        sum = sum + distance;
        greatest = distance > greatest ? distance : greatest;
    }
    return (wording_fit_t){sum / (float)(heard->earlier + 1), greatest};
}

float gs_typed_distance(const gs_typed_t *typed, const uint8_t *features, uint8_t label)
{
    float least = FARTHEST;
    for (uint32_t wording = 0; wording < all_wordings(typed); ++wording) {
        const float distance =
            wording_label(typed, wording) == label ? wording_distance(typed, features, wording) : least;
        least = distance < least ? distance : least;
    }
    return least;
}

bool gs_typed_prefers(const gs_typed_t *typed, const uint8_t *features, uint8_t label, uint8_t other)
{
    const gs_given_t *given = &typed->pool->given;
    return gs_texts_cosine(given, features, label) >= gs_texts_cosine(given, features, other);
}

static float text_scale(const gs_typed_t *typed, const gs_typed_heard_t *heard, const uint8_t *text)
{
    return heard->earlier > 0 ? text_length(typed, text) / PLAIN_LENGTH : 1.0f;
}

/* Judge the nearest wording, given its mean distance and the least one of any other class. */
static uint8_t judge_wording(const gs_typed_t *typed, const gs_typed_heard_t *heard, float mean, float other_mean)
{
    const gs_given_t *given = &typed->pool->given;
    for (uint32_t rival = 0; rival < given->commands.rivals; ++rival) {
        if (fit_wording(typed, heard, typed->rivals + rival * given->features).mean < mean) {
            return GOSSAMER_VERDICT_RIVAL;
        }
    }
    return other_mean - mean < given->commands.margin ? GOSSAMER_VERDICT_UNSURE : GOSSAMER_VERDICT_CLEAR;
}

/* The mean distance chooses among the wordings, since close commands differ only a little in each window. It is not scaled,
   or else the longer of two close commands would be favoured.

   The greatest distance says whether the winner was said at all. A command that is said by itself fits every window that
   contains it, whereas running talk, or a first word whose second is still to come, fits only for a moment. */
static void guess_by_texts(const gs_typed_t *typed, const gs_typed_heard_t *heard, gossamer_guess_t *guess)
{
    const uint32_t wordings = typed->pool->given.wordings;
    uint32_t best = wordings;
    wording_fit_t best_fit = {FARTHEST, FARTHEST};
    float second = FARTHEST;
    for (uint32_t wording = 0; wording < wordings; ++wording) {
        const wording_fit_t fit = fit_wording(typed, heard, wording_prototype(typed, wording));
        const bool is_first = best == wordings;
        const bool is_other_class = !is_first && wording_label(typed, wording) != wording_label(typed, best);
        if (is_first || fit.mean < best_fit.mean) {
            second = is_other_class ? best_fit.mean : second;
            best_fit = fit;
            best = wording;
        } else if (is_other_class && fit.mean < second) {
            second = fit.mean;
        }
    }
    const uint8_t verdict = judge_wording(typed, heard, best_fit.mean, second);
    const float scale = text_scale(typed, heard, wording_text(typed, best));
    const float distance = scale * best_fit.greatest;
    const float least = scale * best_fit.mean;
    second = scale * second;
    if (typed->has_samples && !gs_texts_exist(&typed->pool->given, guess->label)) {
        if (guess->distance <= distance) {
            return;
        }
        second = guess->distance < second ? guess->distance : second;
    }
    guess->label = wording_label(typed, best);
    guess->verdict = verdict;
    guess->distance = distance;
    guess->probability = second > 0.0f && least > 0.0f ? second / (least + second) : 1.0f;
}

static float further_probability(const gossamer_guess_t *beaten, uint8_t label, float distance)
{
    const float probability = beaten->distance / (distance + beaten->distance);
    return label == beaten->label && beaten->probability > probability ? beaten->probability : probability;
}

static void guess_wake_word(const gs_typed_t *typed, const gs_typed_heard_t *heard, gossamer_guess_t *guess)
{
    const gs_given_t *given = &typed->pool->given;
    for (size_t at = (size_t)given->commands.rivals * given->features; at < rival_bytes(given); at += given->features) {
        const float scale = text_scale(typed, heard, given->commands.texts + at);
        const float distance = scale * fit_wording(typed, heard, typed->rivals + at).greatest;
        if (distance < guess->distance) {
            guess->distance = distance;
            guess->verdict = GOSSAMER_VERDICT_WAKE;
        }
    }
}

/* A further wording is judged by one window, like a class that is only taught. */
void gs_typed_guess(const gs_typed_t *typed, const gs_typed_heard_t *heard, gossamer_guess_t *guess)
{
    if (typed->pool->given.wordings > 0) {
        guess_by_texts(typed, heard, guess);
    }
    for (uint32_t wording = typed->pool->given.wordings; wording < all_wordings(typed); ++wording) {
        const float distance = wording_distance(typed, heard->features, wording);
        if (distance < guess->distance) {
            guess->probability =
                distance > 0.0f ? further_probability(guess, wording_label(typed, wording), distance) : 1.0f;
            guess->label = wording_label(typed, wording);
            guess->distance = distance;
            guess->verdict = GOSSAMER_VERDICT_CLEAR;
        }
    }
    guess_wake_word(typed, heard, guess);
}
