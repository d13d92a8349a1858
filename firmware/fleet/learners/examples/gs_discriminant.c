#include "gs_discriminant.h"

#include "gs_math.h"

#define PRIOR 50u    /* made-up samples that scatter by SPREAD in every feature */
#define SPREAD 32.0f /* of a feature, in steps of its byte */
#define TURNS 16u
#define ENOUGH 0x1p-16f /* of the first squared residual */
#define MARGIN 32.0f    /* by which a class without samples loses at least */
#define PIECE_PRODUCTS 0x20000u
#define SIDE_BY_SIDE 4u /* sums that are in work at once, to hide the latency of an addition */

enum { CENTRE, NEXT_CLASS, TURN, SOLVED };

size_t gs_discriminant_bytes(const gs_config_t *config, const gs_given_t *given)
{
    const size_t floats =
        2 * (size_t)config->model.parameters + 4 * (size_t)config->row_bytes + gs_pool_most(config, given);
    return sizeof(float) * floats + (size_t)config->model.classes * config->row_bytes;
}

const gs_head_t *gs_discriminant_open(gs_discriminant_t *solver, gs_pool_t *pool, void *memory)
{
    const gs_config_t *config = pool->ledger->owner.config;
    const size_t features = config->row_bytes;
    float *weights = memory;
    *solver = (gs_discriminant_t){.pool = pool, .centre = weights + 2 * config->model.parameters, .stage = SOLVED};
    solver->residual = solver->centre + features;
    solver->direction = solver->residual + features;
    solver->product = solver->direction + features;
    solver->dots = solver->product + features;
    solver->means = (int8_t *)(solver->dots + gs_pool_most(config, &pool->given));
    solver->heads[0] = (gs_head_t){weights, 0};
    solver->heads[1] = (gs_head_t){weights + config->model.parameters, 0};
    solver->head = solver->heads;
    return solver->head;
}

void gs_discriminant_begin(gs_discriminant_t *solver)
{
    if (solver->stage == SOLVED) {
        solver->head = solver->heads + (solver->head == solver->heads);
    }
    solver->stage = CENTRE;
}

static uint32_t features_of(const gs_discriminant_t *solver)
{
    return solver->pool->given.features;
}

static const gs_model_t *model_of(const gs_discriminant_t *solver)
{
    return &solver->pool->ledger->owner.config->model;
}

static const uint8_t *sample_at(const gs_discriminant_t *solver, uint32_t rank)
{
    return gs_pool_features(solver->pool, rank);
}

/* The rank after the last sample of the class that begins at a rank. */
static uint32_t end_of_class(const gs_pool_t *pool, uint32_t begin)
{
    uint32_t end = begin + 1;
    while (end < pool->count && gs_pool_label(pool, end) == gs_pool_label(pool, begin)) {
        ++end;
    }
    return end;
}

static float dot(const float *a, const float *b, uint32_t count)
{
    float sum = 0.0f;
    for (uint32_t i = 0; i < count; ++i) {
        sum = sum + a[i] * b[i];
    }
    return sum;
}

/* The sums are whole numbers below 2^24, so they are exact. */
static void find_mean(const gs_discriminant_t *solver, uint32_t begin, uint32_t end, float *mean)
{
    const uint32_t features = features_of(solver);
    memset(mean, 0, sizeof(float) * features);
    for (uint32_t rank = begin; rank < end; ++rank) {
        const uint8_t *x = sample_at(solver, rank);
        for (uint32_t i = 0; i < features; ++i) {
            mean[i] = mean[i] + (float)(x[i] - 128);
        }
    }
    for (uint32_t i = 0; i < features; ++i) {
        mean[i] = mean[i] / (float)(end - begin);
    }
}

/* The result is valid until the next turn, whose product takes its place. */
static const float *class_mean(const gs_discriminant_t *solver, uint32_t begin, uint32_t end)
{
    find_mean(solver, begin, end, solver->product);
    return solver->product;
}

/* Fill `dots` with each sample times the direction. */
static void find_dots(const gs_discriminant_t *solver)
{
    const uint32_t features = features_of(solver);
    const uint32_t count = solver->pool->count;
    for (uint32_t rank = 0; rank < count; rank += SIDE_BY_SIDE) {
        const uint8_t *x[SIDE_BY_SIDE];
        float sums[SIDE_BY_SIDE] = {0};
        for (uint32_t k = 0; k < SIDE_BY_SIDE; ++k) {
            x[k] = sample_at(solver, rank + k < count ? rank + k : rank);
        }
        for (uint32_t i = 0; i < features; ++i) {
            const float p = solver->direction[i];
            sums[0] = sums[0] + (float)(x[0][i] - 128) * p;
            sums[1] = sums[1] + (float)(x[1][i] - 128) * p;
            sums[2] = sums[2] + (float)(x[2][i] - 128) * p;
            sums[3] = sums[3] + (float)(x[3][i] - 128) * p;
        }
        for (uint32_t k = 0; k < SIDE_BY_SIDE && rank + k < count; ++k) {
            solver->dots[rank + k] = sums[k];
        }
    }
}

/* Add each sample times its number in `dots` to the product, several samples per load and store of it. */
static void add_samples(const gs_discriminant_t *solver)
{
    const uint32_t features = features_of(solver);
    float *restrict product = solver->product;
    uint32_t rank = 0;
    for (; rank + SIDE_BY_SIDE <= solver->pool->count; rank += SIDE_BY_SIDE) {
        const uint8_t *x[] = {sample_at(solver, rank), sample_at(solver, rank + 1), sample_at(solver, rank + 2),
                              sample_at(solver, rank + 3)};
        const float u[] = {solver->dots[rank], solver->dots[rank + 1], solver->dots[rank + 2], solver->dots[rank + 3]};
        for (uint32_t i = 0; i < features; ++i) {
            const float half = product[i] + (float)(x[0][i] - 128) * u[0] + (float)(x[1][i] - 128) * u[1];
            product[i] = half + (float)(x[2][i] - 128) * u[2] + (float)(x[3][i] - 128) * u[3];
        }
    }
    for (; rank < solver->pool->count; ++rank) {
        const uint8_t *x = sample_at(solver, rank);
        for (uint32_t i = 0; i < features; ++i) {
            product[i] = product[i] + (float)(x[i] - 128) * solver->dots[rank];
        }
    }
}

/* Multiply the direction by the scatter within classes, plus the prior. With t = x . p, the sum of (x - m) ((x - m) . p) over
   a class is that of x (t - the mean of t), so no class's mean is needed. */
static void find_product(const gs_discriminant_t *solver)
{
    const uint32_t features = features_of(solver);
    float *product = solver->product;
    find_dots(solver);
    for (uint32_t i = 0; i < features; ++i) {
        product[i] = (float)PRIOR * SPREAD * SPREAD * solver->direction[i];
    }
    for (uint32_t begin = 0, end; begin < solver->pool->count; begin = end) {
        float sum = 0.0f;
        end = end_of_class(solver->pool, begin);
        for (uint32_t rank = begin; rank < end; ++rank) {
            sum = sum + solver->dots[rank];
        }
        const float mean = sum / (float)(end - begin);
        for (uint32_t rank = begin; rank < end; ++rank) {
            solver->dots[rank] = solver->dots[rank] - mean;
        }
    }
    add_samples(solver);
}

static void begin_class(gs_discriminant_t *solver)
{
    const uint32_t features = features_of(solver);
    solver->begin = solver->end;
    solver->end = end_of_class(solver->pool, solver->begin);
    solver->label = gs_pool_label(solver->pool, solver->begin);
    const float *mean = class_mean(solver, solver->begin, solver->end);
    for (uint32_t i = 0; i < features; ++i) {
        solver->direction[i] = solver->residual[i] = mean[i] - solver->centre[i];
    }
    solver->squares = dot(solver->residual, solver->residual, features);
    solver->enough = solver->squares * ENOUGH;
    solver->turns = TURNS;
    ++solver->head->classes;
}

static void take_turn(gs_discriminant_t *solver)
{
    const uint32_t features = features_of(solver);
    float *w = solver->head->weights + solver->label * features;
    find_product(solver);
    const float step = solver->squares / dot(solver->direction, solver->product, features);
    for (uint32_t i = 0; i < features; ++i) {
        w[i] = w[i] + step * solver->direction[i];
        solver->residual[i] = solver->residual[i] - step * solver->product[i];
    }
    const float squares = dot(solver->residual, solver->residual, features);
    const float kept = squares / solver->squares;
    for (uint32_t i = 0; i < features; ++i) {
        solver->direction[i] = solver->residual[i] + kept * solver->direction[i];
    }
    solver->squares = squares;
    --solver->turns;
}

static float *biases_of(const gs_discriminant_t *solver)
{
    return solver->head->weights + model_of(solver)->classes * features_of(solver);
}

/* The scatter is a sum; times the count of samples, the scores are those of a covariance, and so logarithms of odds. */
static void end_class(gs_discriminant_t *solver)
{
    const uint32_t features = features_of(solver);
    const float samples = (float)(solver->pool->count + PRIOR);
    float *w = solver->head->weights + solver->label * features;
    const float of_mean = dot(class_mean(solver, solver->begin, solver->end), w, features);
    const float of_centre = dot(solver->centre, w, features);
    const float gap = 0.5f * samples * (of_mean - of_centre);
    biases_of(solver)[solver->label] = -0.5f * samples * (of_mean + of_centre);
    solver->widest = gap > solver->widest ? gap : solver->widest;
    for (uint32_t i = 0; i < features; ++i) {
        w[i] = SPREAD * samples * w[i];
    }
}

/* Averaged over the samples' classes, any window scores at least -widest, so these classes never win. */
static void rule_out_absent(gs_discriminant_t *solver)
{
    const gs_pool_t *pool = solver->pool;
    for (uint32_t label = 0, rank = 0; pool->count > 0 && label < model_of(solver)->classes; ++label) {
        if (rank < pool->count && gs_pool_label(pool, rank) == label) {
            rank = end_of_class(pool, rank);
        } else {
            biases_of(solver)[label] = -solver->widest - MARGIN;
        }
    }
}

static void begin_head(gs_discriminant_t *solver)
{
    gs_pool_sort(solver->pool);
    memset(solver->head->weights, 0, sizeof(float) * model_of(solver)->parameters);
    solver->head->classes = solver->end = 0;
    solver->widest = 0.0f;
    if (solver->pool->count > 0) {
        find_mean(solver, 0, solver->pool->count, solver->centre);
    }
}

const gs_head_t *gs_discriminant_work(gs_discriminant_t *solver)
{
    const uint32_t pass = (solver->pool->ledger->count + solver->pool->given.examples) * features_of(solver);
    for (uint32_t products = 0; products < PIECE_PRODUCTS && solver->stage != SOLVED;) {
        if (solver->stage == CENTRE) {
            begin_head(solver);
            products += pass;
            solver->stage = NEXT_CLASS;
        } else if (solver->stage == NEXT_CLASS && solver->end == solver->pool->count) {
            rule_out_absent(solver);
            solver->stage = SOLVED;
        } else if (solver->stage == NEXT_CLASS) {
            begin_class(solver);
            products += (solver->end - solver->begin + 4) * features_of(solver);
            solver->stage = TURN;
        } else if (solver->turns > 0 && solver->squares > solver->enough) {
            take_turn(solver);
            products += 2 * pass;
        } else {
            end_class(solver);
            solver->stage = NEXT_CLASS;
        }
    }
    return solver->stage == SOLVED ? solver->head : NULL;
}

void gs_discriminant_set_means(gs_discriminant_t *solver)
{
    const gs_pool_t *pool = solver->pool;
    const uint32_t features = features_of(solver);
    memset(solver->means, 0, (size_t)model_of(solver)->classes * features);
    for (uint32_t begin = 0, end; begin < pool->count; begin = end) {
        end = end_of_class(pool, begin);
        const float *mean = class_mean(solver, begin, end);
        int8_t *rounded = solver->means + gs_pool_label(pool, begin) * features;
        for (uint32_t i = 0; i < features; ++i) {
            rounded[i] = (int8_t)gs_rintf(mean[i]);
        }
    }
}

float gs_cosine_distance(const uint8_t *features, const int8_t *direction, uint32_t count)
{
    int32_t both = 0;
    int32_t window_squared = 0;
    int32_t direction_squared = 0;
    for (uint32_t i = 0; i < count; ++i) {
        const int32_t x = features[i] - 128;
        /* Not x * direction[i]: for processors with VNNI, gcc 12.2 takes x for an unsigned byte in that product. */
        both += features[i] * direction[i] - 128 * direction[i];
        window_squared += x * x;
        direction_squared += direction[i] * direction[i];
    }
    const float lengths = gs_sqrtf((float)window_squared * (float)direction_squared);
    return lengths > 0.0f ? 1.0f - (float)both / lengths : 1.0f;
}

float gs_discriminant_distance(const gs_discriminant_t *solver, const uint8_t *features, uint32_t label)
{
    return gs_cosine_distance(features, solver->means + label * features_of(solver), features_of(solver));
}
