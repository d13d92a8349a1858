#include "gs_units.h"

#include <string.h>

#include "../base/gs_inline.h"
#include "../base/gs_math.h"

enum { WALK_RANGE, WALK_MASK, WALK_LIST, WALK_INDEX };

static bool is_norm(const gs_layer_t *layer)
{
    return layer->kind == GS_KIND_NORM || layer->kind == GS_KIND_BATCH_NORM;
}

/* Positions of the kernel of a DENSE or CONV. */
static uint32_t taps_of(const gs_layer_t *layer)
{
    return layer->kind == GS_KIND_CONV ? layer->y.kernel * layer->x.kernel : 1;
}

/* Units `chunk` in the weights of one output of a DENSE or CONV. */
static uint32_t chunks_of_output(const gs_layer_t *layer)
{
    const uint32_t taps = taps_of(layer);
    const uint32_t inputs = layer->weights / (layer->outputs * taps);
    return taps > 1 ? inputs : (inputs + GS_CHUNK_WEIGHTS - 1) / GS_CHUNK_WEIGHTS;
}

/* Units of one layer. */
static uint32_t units_of(const gs_layer_t *layer, uint32_t kind)
{
    if (!gs_layer_learns(layer)) {
        return 0;
    }
    switch (kind) {
    case GS_UNIT_LAYER:
        return 1;
    case GS_UNIT_KERNEL:
        return layer->outputs;
    case GS_UNIT_CHUNK:
        return is_norm(layer) ? 1 : layer->outputs * chunks_of_output(layer) + gs_layer_biases(layer);
    default: /* what W multiplies, and b */
        return (layer->kind == GS_KIND_DENSE ? gs_layer_inputs(layer) : layer->channels) + !layer->lacks_bias;
    }
}

uint32_t gs_units_count(const gs_model_t *model, uint32_t kind)
{
    uint32_t count = 0;
    if (kind == GS_UNIT_PARAMETER) {
        return model->parameters;
    }
    for (uint32_t l = 0; l < model->layers; ++l) {
        count += units_of(&model->layer[l], kind);
    }
    return count;
}

/* What W of a layer multiplies by input feature or channel number `c`. In a CONV with several groups, input i of group g
   meets the filters of the outputs of g only; those follow each other, and so do their taps, so one stride leads through. */
static gs_unit_t channel_unit(const gs_layer_t *layer, uint32_t c)
{
    const uint32_t groups = layer->kind == GS_KIND_DENSE ? 1 : layer->option;
    const uint32_t filter = layer->weights / layer->outputs;
    if (is_norm(layer)) {
        return (gs_unit_t){layer->at + c * filter, 1, filter, UINT32_MAX};
    }
    const uint32_t inputs = layer->kind == GS_KIND_DENSE ? filter : layer->channels / groups;
    const uint32_t group = c / inputs;
    const uint32_t first = group * (layer->weights / groups) + c % inputs;
    return (gs_unit_t){layer->at + first, inputs, layer->weights / groups / inputs, UINT32_MAX};
}

/* Unit `chunk` number `number` of a DENSE or CONV: those of W output by output, then each bias. */
static gs_unit_t chunk_unit(const gs_layer_t *layer, uint32_t number)
{
    const uint32_t each = chunks_of_output(layer);
    if (number >= layer->outputs * each) {
        return (gs_unit_t){layer->at + layer->weights + number - layer->outputs * each, 1, 1, UINT32_MAX};
    }
    const uint32_t filter = layer->weights / layer->outputs;
    const uint32_t first = layer->at + number / each * filter;
    if (taps_of(layer) > 1) {
        return (gs_unit_t){first + number % each, each, taps_of(layer), UINT32_MAX};
    }
    const uint32_t begin = number % each * GS_CHUNK_WEIGHTS;
    const uint32_t left = filter - begin;
    return (gs_unit_t){first + begin, 1, left < GS_CHUNK_WEIGHTS ? left : GS_CHUNK_WEIGHTS, UINT32_MAX};
}

gs_unit_t gs_units_get(const gs_model_t *model, uint32_t kind, uint32_t number)
{
    const gs_layer_t *layer = model->layer;
    if (kind == GS_UNIT_PARAMETER) {
        return (gs_unit_t){number, 1, 1, UINT32_MAX};
    }
    while (number >= units_of(layer, kind)) {
        number -= units_of(layer++, kind);
    }
    const uint32_t bias = layer->at + layer->weights;
    if (kind == GS_UNIT_LAYER || (kind == GS_UNIT_CHUNK && is_norm(layer))) {
        return (gs_unit_t){layer->at, 1, gs_layer_parameters(layer), UINT32_MAX};
    }
    if (kind == GS_UNIT_CHUNK) {
        return chunk_unit(layer, number);
    }
    if (kind == GS_UNIT_KERNEL) {
        const uint32_t filter = layer->weights / layer->outputs;
        return (gs_unit_t){layer->at + number * filter, 1, filter, layer->lacks_bias ? UINT32_MAX : bias + number};
    }
    if (!layer->lacks_bias && number + 1 == units_of(layer, kind)) {
        return (gs_unit_t){bias, 1, layer->outputs, UINT32_MAX};
    }
    return channel_unit(layer, number);
}

uint32_t gs_units_largest(const gs_model_t *model, uint32_t kind)
{
    uint32_t largest = 1;
    if (kind == GS_UNIT_PARAMETER) {
        return largest;
    }
    const uint32_t count = gs_units_count(model, kind);
    for (uint32_t number = 0; number < count; ++number) {
        const gs_unit_t unit = gs_units_get(model, kind, number);
        largest = gs_unit_size(&unit) > largest ? gs_unit_size(&unit) : largest;
    }
    return largest;
}

float gs_units_importance(const gs_unit_t *unit, const float *scores, uint32_t reduce)
{
    const uint32_t size = gs_unit_size(unit);
    if (size == 1) {
        return scores[unit->count ? unit->first : unit->extra];
    }
    float sum = 0.0f;
    for (uint32_t i = 0; i < size; ++i) {
        const float score = scores[i < unit->count ? unit->first + i * unit->stride : unit->extra];
        sum = sum + (reduce == GS_REDUCE_L2 ? score * score : score);
    }
    return reduce == GS_REDUCE_L2 ? gs_sqrtf(sum) : sum / (float)size;
}

/* --- order ------------------------------------------------------------------------------------------------------ */

static bool are_ascending(const uint32_t *numbers, uint32_t count)
{
    uint32_t descents = 0;
    for (uint32_t i = 1; i < count; ++i) {
        descents += numbers[i - 1] > numbers[i];
    }
    return descents == 0;
}

/* The place of the lowest bit that is set. */
static uint32_t lowest_bit(uint32_t word)
{
#if defined(__GNUC__)
    return (uint32_t)__builtin_ctz(word);
#else
    uint32_t place = 0;
    for (; !(word & 1); word >>= 1) {
        ++place;
    }
    return place;
#endif
}

/* Set a bit for each number, and read them in order. */
static void sort_ascending(uint32_t *numbers, uint32_t count, uint32_t *bits)
{
    uint32_t words = 0;
    if (are_ascending(numbers, count)) {
        return;
    }
    for (uint32_t i = 0; i < count; ++i) {
        words = numbers[i] / 32 + 1 > words ? numbers[i] / 32 + 1 : words;
    }
    memset(bits, 0, words * sizeof *bits);
    for (uint32_t i = 0; i < count; ++i) {
        bits[numbers[i] / 32] |= 1u << numbers[i] % 32;
    }
    for (uint32_t word = 0; word < words; ++word) {
        for (uint32_t left = bits[word]; left; left &= left - 1) {
            *numbers++ = 32 * word + lowest_bit(left);
        }
    }
}

/* Whether a stands before b. The bits of floats that are not negative are ordered as the floats are. */
static bool before(uint32_t a, uint32_t b, const float *keys)
{
    const uint32_t key_a = gs_bits_of(keys[a]);
    const uint32_t key_b = gs_bits_of(keys[b]);
    return key_a != key_b ? key_a > key_b : a < b;
}

static void sift_down(uint32_t *numbers, uint32_t root, uint32_t count, const float *keys)
{
    const uint32_t moved = numbers[root];
    for (uint32_t child; (child = 2 * root + 1) < count; root = child) {
        if (child + 1 < count && before(numbers[child], numbers[child + 1], keys)) {
            ++child;
        }
        if (!before(moved, numbers[child], keys)) {
            break;
        }
        numbers[root] = numbers[child];
    }
    numbers[root] = moved;
}

/* In place, no recursion, n log n whatever comes. */
static void sort_by_keys(uint32_t *numbers, uint32_t count, const float *keys)
{
    for (uint32_t root = count / 2; root-- > 0;) {
        sift_down(numbers, root, count, keys);
    }
    for (uint32_t end = count; end-- > 1;) {
        const uint32_t last = numbers[end];
        numbers[end] = numbers[0];
        numbers[0] = last;
        sift_down(numbers, 0, end, keys);
    }
}

void gs_units_sort(uint32_t *numbers, uint32_t count, const float *keys, uint32_t *room)
{
    if (keys) {
        sort_by_keys(numbers, count, keys);
    } else {
        sort_ascending(numbers, count, room);
    }
}

/* --- walks ------------------------------------------------------------------------------------------------------ */

static void begin(gs_walk_t *walk, uint32_t source, uint32_t next, uint32_t end)
{
    walk->source = source;
    walk->next = next;
    walk->end = end;
    walk->unit = (gs_unit_t){0, 1, 0, UINT32_MAX};
}

void gs_walk_range(gs_walk_t *walk, uint32_t first, uint32_t end)
{
    begin(walk, WALK_RANGE, first, end);
}

uint32_t gs_walk_within(gs_walk_t *walk, uint32_t first, uint32_t end)
{
    const uint32_t begun = walk->next;
    const uint32_t last = walk->end < end ? walk->end : end;
    walk->next = first > begun ? first : begun;
    walk->end = last > walk->next ? last : walk->next; /* nothing is left where they do not meet */
    return walk->next - begun;
}

void gs_walk_mask(gs_walk_t *walk, uint32_t end, const gs_rng_t *rng, uint32_t ratio24)
{
    begin(walk, WALK_MASK, 0, end);
    walk->rng = *rng;
    walk->ratio24 = ratio24;
}

void gs_walk_list(gs_walk_t *walk, const gs_model_t *model, uint32_t kind, const uint32_t *list, uint32_t count)
{
    begin(walk, WALK_LIST, 0, count);
    walk->model = model;
    walk->kind = kind;
    walk->list = list;
}

void gs_walk_index(gs_walk_t *walk, const gs_model_t *model, uint32_t kind, uint8_t coding, const uint8_t *data,
                   size_t len)
{
    gs_index_t index = {0};
    gs_index_init(&index, coding, data, len, gs_units_count(model, kind));
    gs_walk_units(walk, model, kind, &index);
}

void gs_walk_units(gs_walk_t *walk, const gs_model_t *model, uint32_t kind, const gs_index_t *index)
{
    begin(walk, WALK_INDEX, 0, 0);
    walk->model = model;
    walk->kind = kind;
    walk->index = *index;
}

GS_INLINE bool next_unit(gs_walk_t *walk)
{
    uint32_t number;
    if (walk->source == WALK_LIST) {
        if (walk->next == walk->end) {
            return false;
        }
        number = walk->list[walk->next++];
    } else if (!gs_index_next(&walk->index, &number)) {
        return false;
    }
    walk->unit = gs_units_get(walk->model, walk->kind, number);
    return true;
}

void gs_walk_skip(gs_walk_t *walk, uint32_t count)
{
    if (count > 0 && next_unit(walk)) {
        count = count < walk->unit.count ? count : walk->unit.count;
        walk->unit.first += count * walk->unit.stride;
        walk->unit.count -= count;
    }
}

bool gs_walk_next(gs_walk_t *walk, uint32_t *coordinate)
{
    if (walk->source == WALK_RANGE) {
        *coordinate = walk->next;
        return walk->next < walk->end && ++walk->next;
    }
    if (walk->source == WALK_MASK) {
        while (walk->next < walk->end && !gs_rng_chance(gs_rng_at(&walk->rng, walk->next), walk->ratio24)) {
            ++walk->next;
        }
        *coordinate = walk->next;
        return walk->next < walk->end && ++walk->next;
    }
    gs_unit_t *unit = &walk->unit;
    if (unit->count == 0 && unit->extra == UINT32_MAX && !next_unit(walk)) {
        return false;
    }
    if (unit->count) {
        *coordinate = unit->first;
        unit->first += unit->stride;
        --unit->count;
    } else {
        *coordinate = unit->extra;
        unit->extra = UINT32_MAX;
    }
    return true;
}

#if GS_LANES > 1
/* Take coordinates that are the numbers of units themselves. */
static void take_numbers(gs_walk_t *walk, gs_run_t *run)
{
    if (walk->source == WALK_LIST) {
        run->count = walk->end - walk->next < GS_RUN ? walk->end - walk->next : GS_RUN;
        memcpy(run->c, walk->list + walk->next, run->count * sizeof *run->c);
        walk->next += run->count;
    } else {
        run->count = gs_index_some(&walk->index, run->c, GS_RUN);
    }
}

/* Look at as many draws at once as surely fit a run. */
static void take_of_mask(gs_walk_t *walk, gs_run_t *run)
{
    while (walk->next < walk->end && run->count + GS_RNG_MANY <= GS_RUN) {
        uint32_t draws[GS_RNG_MANY];
        const uint32_t first = walk->next / GS_RNG_MANY * GS_RNG_MANY;
        const uint32_t end = walk->end - first < GS_RNG_MANY ? walk->end : first + GS_RNG_MANY;
        gs_rng_many(&walk->rng, first, draws);
        for (; walk->next < end; ++walk->next) {
            run->c[run->count] = walk->next;
            run->count += gs_rng_chance(draws[walk->next - first], walk->ratio24);
        }
    }
}
#endif

bool gs_walk_run(gs_walk_t *walk, gs_run_t *run)
{
    run->adjacent = walk->source == WALK_RANGE;
    if (run->adjacent) {
        const uint32_t left = walk->end - walk->next;
        run->c[0] = walk->next;
        run->count = left < GS_RUN ? left : GS_RUN;
        walk->next += run->count;
        return run->count > 0;
    }
    run->count = 0;
#if GS_LANES > 1
    if (walk->source == WALK_MASK || walk->kind == GS_UNIT_PARAMETER) {
        (walk->source == WALK_MASK ? take_of_mask : take_numbers)(walk, run);
        return run->count > 0;
    }
#endif
    while (run->count < GS_RUN && gs_walk_next(walk, &run->c[run->count])) {
        ++run->count;
    }
    return run->count > 0;
}

bool gs_walk_ok(const gs_walk_t *walk)
{
    return walk->source != WALK_INDEX || walk->index.ok;
}
