#include "gs_voters.h"

#include "gs_bytes.h"
#include "gs_math.h"
#include "gs_nn.h"

#define VOTERS_HEAD_BYTES (8u + 4u * GS_CFG_INIT) /* u32 kind, u32 count, the words of an image up to its last layer */
#define VOTE_FULL 255                             /* a probability of 1 */
#define LOGIT_UNIT 256.0f
#define LOGIT_MAX 32767.0f

bool gs_voters_load(gs_voters_t *voters, const gs_config_t *config)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_VOTERS, &bytes);
    const gs_model_t *model = &voters->model;
    voters->count = 0;
    if (!block || bytes < VOTERS_HEAD_BYTES) {
        return !block;
    }
    voters->kind = gs_load_u32(block);
    voters->count = gs_load_u32(block + 4);
    voters->weights = (const float *)(const void *)(block + VOTERS_HEAD_BYTES);
    return (voters->kind == GS_ANSWER_VOTES || voters->kind == GS_ANSWER_LOGITS) && voters->count >= 1 &&
           voters->count <= GS_VOTERS_MAX && gs_model_read(&voters->model, block + 8, false) == GS_CFG_WORDS &&
           model->given_count == 0 && model->inputs == config->model.inputs &&
           model->classes == config->model.classes &&
           bytes - VOTERS_HEAD_BYTES == (uint64_t)voters->count * model->parameters * sizeof(float);
}

size_t gs_voters_body_bytes(uint32_t kind, uint32_t classes)
{
    return kind == GS_ANSWER_VOTES ? 4 : kind == GS_ANSWER_LOGITS ? 2 * (size_t)classes : kind == GS_ANSWER_LABEL;
}

static const float *logits_of(const gs_model_t *model, const float *weights, const gs_config_t *config,
                              const uint8_t *features, float *scratch)
{
    gs_samples_t sample = config->test;
    sample.features = features;
    return gs_nn_logits(model, weights, &sample, scratch);
}

gs_best_two_t gs_voters_best_two(const gs_model_t *model, const float *weights, const gs_config_t *config,
                                 const uint8_t *features, float *scratch)
{
    const float *z = logits_of(model, weights, config, features, scratch);
    uint32_t first = z[1] > z[0];
    uint32_t second = !first;
    for (uint32_t i = 2; i < model->classes; ++i) {
        second = z[i] > z[first] ? first : z[i] > z[second] ? i : second;
        first = z[i] > z[first] ? i : first;
    }
    float sum = 0.0f;
    for (uint32_t i = 0; i < model->classes; ++i) {
        sum = sum + gs_exp(z[i] - z[first]);
    }
    return (gs_best_two_t){{(uint8_t)first, (uint8_t)second}, {1.0f / sum, gs_exp(z[second] - z[first]) / sum}};
}

/* Round into a range; NaN becomes 0. */
static int32_t round_within(float x, float most)
{
    return (int32_t)gs_rintf(x > most ? most : x < -most ? -most : gs_is_finite(x) ? x : 0.0f);
}

void gs_voters_answer(const gs_voters_t *voters, const gs_config_t *config, uint32_t number, const uint8_t *features,
                      float *scratch, uint8_t *body)
{
    const gs_model_t *model = &voters->model;
    const float *weights = voters->weights + (size_t)number * model->parameters;
    if (voters->kind == GS_ANSWER_VOTES) {
        const gs_best_two_t best = gs_voters_best_two(model, weights, config, features, scratch);
        for (size_t i = 0; i < 2; ++i) {
            body[2 * i] = best.label[i];
            body[2 * i + 1] = (uint8_t)round_within(best.probability[i] * VOTE_FULL, VOTE_FULL);
        }
        return;
    }
    const float *z = logits_of(model, weights, config, features, scratch);
    for (size_t i = 0; i < model->classes; ++i) {
        gs_store_u16(body + 2 * i, (uint16_t)round_within(z[i] * LOGIT_UNIT, LOGIT_MAX));
    }
}

bool gs_voters_is_valid(uint32_t kind, const uint8_t *body, uint32_t classes)
{
    if (kind == GS_ANSWER_VOTES) {
        return body[0] < classes && body[2] < classes && body[0] != body[2] && body[1] > 0;
    }
    return kind == GS_ANSWER_LOGITS || body[0] < classes;
}

void gs_voters_add(uint32_t kind, const uint8_t *body, uint32_t classes, int32_t *sums)
{
    if (kind == GS_ANSWER_LOGITS) {
        for (size_t i = 0; i < classes; ++i) {
            sums[i] += (int16_t)gs_load_u16(body + 2 * i);
        }
    } else if (kind == GS_ANSWER_VOTES) {
        sums[body[0]] += body[1];
        sums[body[2]] += body[3];
    } else {
        sums[body[0]] += VOTE_FULL;
    }
}

uint8_t gs_voters_decide(uint32_t kind, const int32_t *sums, uint32_t classes, uint32_t answers, float *probability)
{
    uint32_t best = 0;
    for (uint32_t i = 1; i < classes; ++i) {
        best = sums[i] > sums[best] ? i : best;
    }
    if (kind != GS_ANSWER_LOGITS) {
        *probability = (float)sums[best] / (float)(VOTE_FULL * answers);
        return (uint8_t)best;
    }
    float sum = 0.0f;
    for (uint32_t i = 0; i < classes; ++i) {
        sum = sum + gs_exp((float)(sums[i] - sums[best]) / LOGIT_UNIT);
    }
    *probability = 1.0f / sum;
    return (uint8_t)best;
}
