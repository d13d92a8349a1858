/* Three rounds of a node's local steps, then its test, for training.py. It trains on the test samples, which the
   experiment's image contains, and writes the weights and the test's loss. */
#include "gs_board.h"
#include "gs_config.h"
#include "gs_nn.h"
#include "training_job.h" /* image[], PARAMETERS */

#define ROUNDS 3
#define SCRATCH_FLOATS 16000u

void train(void);
void test(void);

static gs_config_t config;
static float w[PARAMETERS + 1], g[PARAMETERS], state[2 * PARAMETERS + 2], scratch[SCRATCH_FLOATS];

_Noreturn void gs_board_on_fault(const gs_trap_t *trap)
{
    (void)trap;
    gs_board_stop();
}

__attribute__((noipa)) void train(void)
{
    const gs_config_t *c = &config;
    for (uint32_t step = 0; step < c->local_steps; ++step) {
        const gs_batch_t batch = {&c->test, NULL, step * c->batch % (c->test_count - c->batch), c->batch, NULL};
        gs_rng_t dropout;
        gs_rng_init(&dropout, c->seed, GS_STREAM_DROPOUT, 0, 0);
        gs_nn_gradient(&c->model, w, &batch, &dropout, step * c->batch * c->model.dropped, g, scratch);
        gs_optimizer_step(&c->optimizer, PARAMETERS, c->lr, w, g, state);
    }
}

__attribute__((noipa)) void test(void)
{
    const gs_config_t *c = &config;
    uint32_t correct = 0;
    for (uint32_t first = 0; first < c->test_count; first += c->batch) {
        const gs_batch_t batch = {&c->test, NULL, first, gs_panel_next(c->test_count, first, c->batch), NULL};
        gs_nn_evaluate(&c->model, w, &batch, &w[PARAMETERS], &correct, scratch);
    }
}

int main(void)
{
    uint32_t bad;
    gs_board_init();
    if (gs_config_load(&config, image, sizeof image, &bad) != GS_OK || config.model.parameters != PARAMETERS ||
        config.test_count <= config.batch || gs_nn_scratch_floats(&config.model, config.batch) > SCRATCH_FLOATS) {
        return 1;
    }
    gs_nn_init(&config.model, config.init, config.seed, w);
    gs_optimizer_reset(&config.optimizer, PARAMETERS, state);
    for (int round = 0; round < ROUNDS; ++round) {
        train();
    }
    test();
    for (size_t i = 0; i < sizeof w; ++i) {
        gs_board_put(((const uint8_t *)w)[i]);
    }
    return 0;
}
