/* Train and evaluate the cases of cases.h, and write every result as words, here or on the emulated chip. */
#include "gs_nn.h"
#include "gs_optimizer.h"

typedef struct {
    const uint32_t *words; /* of the model */
    const uint32_t *w;
    const uint32_t *frozen;
    const uint16_t *rows;
    gs_samples_t samples;
    uint32_t batch;
    gs_optimizer_t optimizer;
} case_t;

#include "cases.h"

#define STEPS 2u

#ifdef __XTENSA__
#include "gs_board.h"

_Noreturn void gs_board_on_fault(const gs_trap_t *trap)
{
    (void)trap;
    gs_board_stop();
}

static _Alignas(16) float memory[80000];
static size_t taken;

static float *take(size_t floats)
{
    float *first = memory + taken;
    taken += (floats + 3) / 4 * 4;
    return memset(first, 0xff, floats * sizeof *memory);
}

static void give_back(float *first)
{
    taken = (size_t)(first - memory);
}

static void put(const void *data, size_t words)
{
    for (size_t i = 0; i < 4 * words; ++i) {
        gs_board_put(((const uint8_t *)data)[i]);
    }
}
#else
#include <stdio.h>
#include <stdlib.h>

/* Memory has exactly its size, so that a sanitizer sees a step outside. */
static float *take(size_t floats)
{
    return memset(malloc(floats * sizeof(float)), 0xff, floats * sizeof(float));
}

static void give_back(float *first)
{
    free(first);
}

static void put(const void *data, size_t words)
{
    fwrite(data, 4, words, stdout);
}
#endif

/* The arrays begin 0 to 3 floats behind a multiple of 16 bytes, since alignment selects the loops. */
static void run(const case_t *c, size_t w_shift, size_t g_shift, size_t scratch_shift)
{
    static gs_model_t model;
    const uint32_t seed[2] = {1, 2};
    const gs_batch_t batch = {&c->samples, c->rows, 0, c->batch, NULL};
    gs_model_read(&model, (const uint8_t *)c->words, false);
    float *given = memcpy(take(model.given_count), c->frozen, model.given_count * sizeof(float));
    float *w = memcpy(take(w_shift + model.parameters) + w_shift, c->w, model.parameters * sizeof(float));
    float *g = take(g_shift + model.parameters) + g_shift;
    float *state = take(gs_optimizer_floats(&c->optimizer, model.parameters));
    float *scratch = take(scratch_shift + gs_nn_scratch_floats(&model, c->batch)) + scratch_shift;
    model.given = given;
    gs_optimizer_reset(&c->optimizer, model.parameters, state);
    for (uint32_t step = 0; step < STEPS; ++step) {
        gs_rng_t dropout;
        float loss[2] = {0.5f};
        uint32_t correct = 0;
        gs_rng_init(&dropout, seed, GS_STREAM_DROPOUT, 0, 0);
        gs_nn_evaluate(&model, w, &batch, &loss[0], &correct, scratch);
        loss[1] = gs_nn_gradient(&model, w, &batch, &dropout, step * c->batch * model.dropped, g, scratch);
        gs_optimizer_step(&c->optimizer, model.parameters, 0.25f, w, g, state);
        put(loss, 2);
        put(&correct, 1);
        put(g, model.parameters);
    }
    put(w, model.parameters);
    give_back(scratch - scratch_shift);
    give_back(state);
    give_back(g - g_shift);
    give_back(w - w_shift);
    give_back(given);
}

int main(void)
{
#ifdef __XTENSA__
    gs_board_init();
#endif
    for (size_t i = 0; i < sizeof cases / sizeof *cases; ++i) {
        run(&cases[i], i % 3, i % 5 % 4, i / 3 % 4);
    }
    return 0;
}
