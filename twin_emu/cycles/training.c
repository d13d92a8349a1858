/* Some rounds of a node's local steps, then its test, for training.py. It trains on the test samples, which the
   experiment's image contains, and writes the bytes of memory that it took, the weights and the test's loss. */
#include "gs_board.h"
#include "gs_config.h"
#include "gs_nn.h"
#include "training_job.h" /* image[], PARAMETERS, ROUNDS, IN_PSRAM, PRIVATE_LISTS */

#if PRIVATE_LISTS
#include "gs_private.h"
#endif

/* From the linker script. */
extern float gs_memory_begin[], gs_memory_end[], gs_psram_begin[], gs_psram_end[];

void measured(bool is_test);

static gs_config_t config;
static float *w, *g, *state, *scratch;

_Noreturn void gs_board_on_fault(const gs_trap_t *trap)
{
    (void)trap;
    gs_board_stop();
}

#if PRIVATE_LISTS

/* Private training needs a node. This one has as many samples as the largest shard, and a secret of zeros. */
static gs_node_t node;
static uint16_t lists[PRIVATE_LISTS];

static size_t gradient_floats(void)
{
    return PARAMETERS + gs_private_floats(&config);
}

static bool begin_training(void)
{
    node = (gs_node_t){.config = config, .w = w, .gradient = g, .scratch = scratch, .lists = lists};
    for (; node.n_train < config.shard_max; ++node.n_train) {
        lists[node.n_train] = (uint16_t)(node.n_train % config.test_count);
    }
    return gs_private_is_possible(&config);
}

static void write_gradient(uint32_t step)
{
    node.cursor = step;
    gs_private_training.gradient(&node, &config.test);
}

#else

static size_t gradient_floats(void)
{
    return PARAMETERS;
}

static bool begin_training(void)
{
    return true;
}

static void write_gradient(uint32_t step)
{
    const gs_config_t *c = &config;
    const gs_batch_t batch = {&c->test, NULL, step * c->batch % (c->test_count - c->batch), c->batch, NULL};
    gs_rng_t dropout;
    gs_rng_init(&dropout, c->seed, GS_STREAM_DROPOUT, 0, 0);
    gs_nn_gradient(&c->model, w, &batch, &dropout, step * c->batch * c->model.dropped, g, scratch);
}

#endif

static void train(void)
{
    const gs_config_t *c = &config;
    for (uint32_t step = 0; step < c->local_steps; ++step) {
        write_gradient(step);
        gs_optimizer_step(&c->optimizer, PARAMETERS, c->lr, w, g, state);
    }
}

static void test(void)
{
    const gs_config_t *c = &config;
    uint32_t correct = 0;
    for (uint32_t first = 0; first < c->test_count; first += c->batch) {
        const gs_batch_t batch = {&c->test, NULL, first, gs_panel_next(c->test_count, first, c->batch), NULL};
        gs_nn_evaluate(&c->model, w, &batch, &w[PARAMETERS], &correct, scratch);
    }
}

__attribute__((noipa)) void measured(bool is_test)
{
    (is_test ? test : train)();
}

static void put(const void *data, size_t bytes)
{
    for (size_t i = 0; i < bytes; ++i) {
        gs_board_put(((const uint8_t *)data)[i]);
    }
}

/* To 8 bytes, like the parts of a node's arena. */
static size_t aligned(size_t floats)
{
    return (floats + 1) / 2 * 2;
}

int main(void)
{
    uint32_t bad;
    gs_board_init();
    if (gs_config_load(&config, image, sizeof image, &bad) != GS_OK || config.model.parameters != PARAMETERS) {
        return 1;
    }
    /* The weights of a node lie 8 bytes behind a place that suits wide loads, so they do here. */
    w = (IN_PSRAM ? gs_psram_begin : gs_memory_begin) + 2;
    g = w + aligned(PARAMETERS + 1);
    state = g + aligned(gradient_floats());
    scratch = state + aligned(gs_optimizer_floats(&config.optimizer, PARAMETERS));
    const uint32_t bytes = ((size_t)(scratch - w) + gs_nn_scratch_floats(&config.model, config.batch)) * sizeof *w;
    put(&bytes, sizeof bytes);
    if (bytes > (uintptr_t)(IN_PSRAM ? gs_psram_end : gs_memory_end) - (uintptr_t)w || !begin_training()) {
        return 1;
    }
    gs_nn_init(&config.model, config.init, config.seed, w);
    size_t starts_bytes;
    const uint8_t *starts = gs_config_block(&config, GS_BLOCK_STARTS, &starts_bytes);
    if (starts) { /* the first node's own initial weights */
        memcpy(w, starts, PARAMETERS * sizeof *w);
    }
    gs_optimizer_reset(&config.optimizer, PARAMETERS, state);
    w[PARAMETERS] = 0.0f;
    for (int round = 0; round < ROUNDS; ++round) {
        measured(false);
    }
    measured(true);
    put(w, (PARAMETERS + 1) * sizeof *w);
    return 0;
}
