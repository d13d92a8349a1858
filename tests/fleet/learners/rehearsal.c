/* The rows and targets that gs_rehearsal.c draws, for test_rehearsal.py. */
#include "../../../firmware/fleet/learners/network/gs_rehearsal.c"

void draw_rows(const uint8_t *outline, uint32_t width, uint32_t count, uint8_t *rows)
{
    rehearsal_draws_t draws = {0};
    gs_rng_init(&draws.rng, (const uint32_t[]){1, 2}, GS_STREAM_REHEARSAL, 0, 0);
    for (uint32_t i = 0; i < count; ++i) {
        rehearsal_draw_outlined_row(&draws, outline, width, rows + i * width);
    }
}

static void send_nothing(void *ctx, const uint8_t *frame, size_t len)
{
    (void)ctx;
    (void)frame;
    (void)len;
}

/* Write the rows and targets of so many batches, which always draw a sample of class 0. The board has further ones of
   the last class, and an absent teacher's samples lie at 30. Returns the batch size. */
uint32_t draw_batches(const uint8_t *image, size_t image_len, const uint8_t *sample, uint32_t flags, float last_bias, uint32_t last_lessons, uint16_t absent, uint32_t steps,
                      uint8_t *rows, float *targets)
{
    static uint64_t arena[1 << 15];
    static uint32_t memory[1 << 13];
    static gs_node_t node;
    static const uint16_t drawn[64];
    const gs_plan_t plan = {.flags = flags, .attendance = 0.25f};
    const uint8_t key[GS_KEY_BYTES] = {0};
    gs_rehearsal_t rehearsal = {0};
    if (gs_node_init(&node, 0, key, &(gs_port_t){.send = send_nothing}, image, image_len, arena, sizeof arena)) {
        return 0;
    }
    gs_config_t *config = &node.config;
    gs_rehearsal_open(&rehearsal, config, memset(memory, 0, sizeof memory));
    gs_outline_t *outline = gs_rehearsal_outline(&rehearsal, 0, 0);
    rehearsal.absent->outlined = outline->absent = absent;
    memset(outline->rows, 30, config->row_bytes);
    memset(outline->rows + config->row_bytes, GS_OUTLINE_ZERO, GS_OUTLINE_AXES * config->row_bytes);
    config->model.plan = &plan;
    memcpy(node.w, config->model.given, sizeof(float) * config->model.parameters);
    node.w[config->model.parameters - 1] = last_bias;
    node.samples = config->test;
    node.samples.features = sample;
    uint8_t labels[64] = {0};
    memset(labels + 1, (int)config->model.classes - 1, last_lessons);
    node.samples.labels = labels;
    node.n_train = 1 + last_lessons;
    const gs_batch_t batch = {.samples = &node.samples, .rows = drawn, .count = config->batch};
    const size_t row_bytes = config->batch * config->row_bytes;
    const size_t floats = config->batch * config->model.classes;
    for (node.cursor = 0; node.cursor < steps; ++node.cursor) {
        (void)gs_rehearsal_gradient(&rehearsal, &node, &batch);
        memcpy(rows + node.cursor * row_bytes, rehearsal.features, row_bytes);
        memcpy(targets + node.cursor * floats, rehearsal.targets, sizeof(float) * floats);
    }
    return config->batch;
}
