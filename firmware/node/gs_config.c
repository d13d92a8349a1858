#include "gs_config.h"

#include "base/gs_bytes.h"
#include "base/gs_crc.h"
#include "base/gs_math.h"
#include "base/gs_tuned.h"
#include "base/gs_words.h"
#include "gs_roles.h"
#include "methods/gs_burst_plan.h"
#include "nn/tasks/gs_task.h"
#include "wire/gs_quant.h"

#define MEMORY_MAX \
    (1u << 30) /* of rules: four of them fit a size_t of 32 bits only if none is near, and no arena has so much */

typedef struct {
    uint32_t word;
    uint32_t least;
    uint32_t greatest;
} range_t;

static const range_t ranges[] = {
    {GS_CFG_NODES, 1, GS_NODE_ID_MAX + 1},
    {GS_CFG_ROUNDS, 1, UINT32_MAX},
    {GS_CFG_INIT, 0, GS_INIT_GIVEN},
    {GS_CFG_BATCH, 1, 65535},
    {GS_CFG_LOCAL_STEPS, 1, 65535},
    {GS_CFG_OPTIMIZER, 0, GS_OPTIMIZER_ADAM},
    {GS_CFG_VAL_PERMILLE, 0, 0x1fffe},
    {GS_CFG_EVAL_EVERY, 1, UINT32_MAX},
    {GS_CFG_LR_POLICY, 0, GS_LR_RULES},
    {GS_CFG_STAIR_COUNT, 0, GS_MILESTONES_MAX},
    {GS_CFG_LOSS_COUNT, 0, GS_MILESTONES_MAX},
    {GS_CFG_LOSS_REFERENCE, 0, GS_REFERENCE_EMA},
#ifdef GS_ONLY_POLICY /* a build for one experiment has no other */
    {GS_CFG_POLICY, GS_ONLY_POLICY, GS_ONLY_POLICY},
#else
    {GS_CFG_POLICY, 0, GS_POLICY_RULES},
#endif
    {GS_CFG_ERROR_FEEDBACK, 0, 1},
    {GS_CFG_FIFO, 1, 65535},
    {GS_CFG_ROBUST, 0, GS_ROBUST_CLIPPED},
    {GS_CFG_LIE, 0, GS_LIE_NONE},
    {GS_CFG_MTU, GS_MTU_MIN, GS_MTU_MAX},
    {GS_CFG_REASSEMBLY, 1, 65535},
    {GS_CFG_AUTH, 0, 1},
    {GS_CFG_SHARD_MAX, 2, 65535},
    {GS_CFG_PEERS_MAX, 0, GS_NODE_ID_MAX + 1},
    {GS_CFG_FEATURE_TYPE, 0, GS_FEATURE_F32},
    {GS_CFG_TEST_COUNT, 0, 1u << 24},
    {GS_CFG_PACE, 0, GS_PACE_FREE},
};

static const range_t gist_ranges[] = {
    {GS_CFG_SEGMENTS, 1, 65535},
    {GS_CFG_SENDS, 0, 65535},
    {GS_CFG_THRESHOLD, 1, 65535},
    {GS_CFG_UNIT, 0, GS_UNIT_CHUNK},
    {GS_CFG_SCORE, 0, GS_SCORES - 1},
    {GS_CFG_REDUCE, 0, GS_REDUCE_MEAN},
    {GS_CFG_SPREAD, 0, GS_SPREAD_ROUND_ROBIN},
    {GS_CFG_SUCCESS, 0, GS_SUCCESS_VERIFIED},
};

static const range_t segmented_ranges[] = {{GS_CFG_SEGMENTS, 1, 65535}, {GS_CFG_PULLS, 1, 65535}};
static const range_t gossipfl_ranges[] = {{GS_CFG_RATIO24, 0, 1u << 24}};
static const range_t epidemic_ranges[] = {{GS_CFG_FANOUT, 1, 65535}};
static const range_t topk_ranges[] = {{GS_CFG_TOP, 1, GS_PARAMETERS_MAX}, {GS_CFG_ERROR_FEEDBACK, 0, 0}};

static void check(gs_words_t *reader, const range_t *rows, size_t count)
{
    for (size_t i = 0; i < count; ++i) {
        const uint32_t value = gs_words_at(reader, rows[i].word);
        if (value < rows[i].least || value > rows[i].greatest) {
            gs_words_refuse(reader, rows[i].word);
        }
    }
}

#define CHECK(reader, rows) check(reader, rows, sizeof(rows) / sizeof *(rows))

static float finite_word(gs_words_t *reader, uint32_t at)
{
    const float value = gs_float_of(gs_words_at(reader, at));
    if (!gs_is_finite(value)) {
        gs_words_refuse(reader, at);
    }
    return value;
}

/* A finite float of at least `least`. */
static float real(gs_words_t *reader, uint32_t at, float least)
{
    const float value = finite_word(reader, at);
    if (value < least) {
        gs_words_refuse(reader, at);
    }
    return value;
}

/* A float of 0 <= value < 1. */
static float below_one(gs_words_t *reader, uint32_t at)
{
    const float value = real(reader, at, 0.0f);
    if (value >= 1.0f) {
        gs_words_refuse(reader, at);
    }
    return value;
}

static void read_model(gs_words_t *reader, const uint8_t *further, gs_config_t *config)
{
    config->init = gs_words_at(reader, GS_CFG_INIT);
    config->batch = gs_words_at(reader, GS_CFG_BATCH);
    config->local_steps = gs_words_at(reader, GS_CFG_LOCAL_STEPS);
    gs_words_refuse(reader, gs_model_read_deep(&config->model, reader->words, further, config->init == GS_INIT_GIVEN));
    /* Draws of stream DROPOUT have 32-bit numbers; the factors are below 2^16, 2^16 and 2^29. */
    if ((uint64_t)config->local_steps * config->batch * config->model.dropped > 1ull << 32) {
        gs_words_refuse(reader, GS_CFG_LOCAL_STEPS);
    }
}

static void read_optimizer(gs_words_t *reader, gs_config_t *config)
{
    gs_optimizer_t *optimizer = &config->optimizer;
    optimizer->kind = gs_words_at(reader, GS_CFG_OPTIMIZER);
    config->lr = real(reader, GS_CFG_LR, 0.0f);
    optimizer->weight_decay = real(reader, GS_CFG_WEIGHT_DECAY, 0.0f);
    if (optimizer->kind == GS_OPTIMIZER_SGD) {
        optimizer->momentum = real(reader, GS_CFG_MOMENTUM, 0.0f);
        return;
    }
    optimizer->beta1 = below_one(reader, GS_CFG_BETA1);
    optimizer->beta2 = below_one(reader, GS_CFG_BETA2);
    optimizer->epsilon = real(reader, GS_CFG_EPSILON, 0.0f);
    if (optimizer->epsilon == 0.0f) {
        gs_words_refuse(reader, GS_CFG_EPSILON);
    }
}

static void read_rates(gs_words_t *reader, gs_config_t *config)
{
    config->lr_policy = gs_words_at(reader, GS_CFG_LR_POLICY);
    config->lr_floor = real(reader, GS_CFG_LR_FLOOR, 0.0f);
    real(reader, GS_CFG_STAIR_FACTOR, config->lr_policy & GS_LR_ADASTAIR ? 1.0f : 0.0f);
    real(reader, GS_CFG_LOSS_FACTOR, config->lr_policy & GS_LR_ADALOSS ? 1.0f : 0.0f);
    real(reader, GS_CFG_LOSS_EMA, 0.0f);
    config->rates = (const uint32_t *)(const void *)(reader->words + sizeof(uint32_t) * GS_CFG_LR_POLICY);
}

static void read_robust(gs_words_t *reader, gs_config_t *config)
{
    config->robust = gs_words_at(reader, GS_CFG_ROBUST);
    config->trim = gs_words_at(reader, GS_CFG_TRIM);
    config->clip = real(reader, GS_CFG_CLIP, 0.0f);
    config->liars = gs_words_at(reader, GS_CFG_LIARS);
    config->lie = gs_words_at(reader, GS_CFG_LIE);
    config->lie_factor = real(reader, GS_CFG_LIE_FACTOR, 0.0f);
    if (config->robust != GS_ROBUST_NONE &&
        (config->policy == GS_POLICY_GOSSIPFL || config->policy == GS_POLICY_FEDAVG ||
         config->policy == GS_POLICY_CHOCO || config->unit != GS_UNIT_PARAMETER)) {
        gs_words_refuse(reader, GS_CFG_ROBUST); /* coordinates come in another order, or not from several nodes */
    }
}

static void read_policy(gs_words_t *reader, gs_config_t *config)
{
    config->policy = gs_words_at(reader, GS_CFG_POLICY);
    config->bits = gs_words_at(reader, GS_CFG_BITS);
    if (!gs_quant_is_width(config->bits)) {
        gs_words_refuse(reader, GS_CFG_BITS);
    }
    switch (config->policy) {
    case GS_POLICY_GIST:
        CHECK(reader, gist_ranges);
        if (gs_words_at(reader, GS_CFG_THRESHOLD) > gs_words_at(reader, GS_CFG_FIFO)) {
            gs_words_refuse(reader, GS_CFG_THRESHOLD); /* nothing would ever be merged */
        }
        config->base = real(reader, GS_CFG_BASE, 1.0f);
        config->head = below_one(reader, GS_CFG_HEAD);
        if (config->head > 0.0f && gs_words_at(reader, GS_CFG_SEGMENTS) < 2) {
            gs_words_refuse(reader, GS_CFG_SEGMENTS);
        }
        if (config->head == 0.0f && gs_words_at(reader, GS_CFG_SENDS) == 0) {
            gs_words_refuse(reader, GS_CFG_SENDS); /* nothing would ever be sent */
        }
        config->success_base = real(reader, GS_CFG_SUCCESS_BASE, 1.0f);
        config->score_ema = real(reader, GS_CFG_SCORE_EMA, 0.0f);
        break;
    case GS_POLICY_SEGMENTED_GOSSIP:
        CHECK(reader, segmented_ranges);
        break;
    case GS_POLICY_GOSSIPFL:
        CHECK(reader, gossipfl_ranges);
        break;
    case GS_POLICY_EPIDEMIC:
        CHECK(reader, epidemic_ranges);
        break;
    case GS_POLICY_TOPK:
    case GS_POLICY_CHOCO:
        CHECK(reader, topk_ranges);
        if (gs_words_at(reader, GS_CFG_TOP) > config->model.parameters) {
            gs_words_refuse(reader, GS_CFG_TOP);
        }
        break;
    default:
        break;
    }
    config->error_feedback = gs_words_at(reader, GS_CFG_ERROR_FEEDBACK);
    config->segments = gs_words_at(reader, GS_CFG_SEGMENTS);
    config->sends = gs_words_at(reader, GS_CFG_SENDS);
    config->threshold = config->policy == GS_POLICY_GIST ? gs_words_at(reader, GS_CFG_THRESHOLD) : 1;
    config->fifo = gs_words_at(reader, GS_CFG_FIFO);
    config->unit = config->policy == GS_POLICY_GIST ? gs_words_at(reader, GS_CFG_UNIT) : GS_UNIT_PARAMETER;
    config->score = gs_words_at(reader, GS_CFG_SCORE);
    config->reduce = gs_words_at(reader, GS_CFG_REDUCE);
    config->spread = gs_words_at(reader, GS_CFG_SPREAD);
    config->success = gs_words_at(reader, GS_CFG_SUCCESS);
    config->pulls = gs_words_at(reader, GS_CFG_PULLS);
    config->ratio24 = gs_words_at(reader, GS_CFG_RATIO24);
    config->fanout = gs_words_at(reader, GS_CFG_FANOUT);
    config->top = gs_words_at(reader, GS_CFG_TOP);
    config->gamma = real(reader, GS_CFG_GAMMA, 0.0f);
    config->max_norm = real(reader, GS_CFG_MAX_NORM, 0.0f);
    config->own_weight = real(reader, GS_CFG_OWN_WEIGHT, 0.0f);
    config->merge_momentum = below_one(reader, GS_CFG_MERGE_MOMENTUM);
    read_robust(reader, config);
}

#define BLOCK_CASE(NAME, name) case GS_BLOCK_##NAME:

static bool is_known(uint32_t tag)
{
    switch (tag) {
        GS_EACH_BLOCK(BLOCK_CASE)
        return true;
    default:
        return false;
    }
}

/* Set the model's task and the test samples' targets; returns false if the blocks do not suit this firmware or the model. */
static bool read_task(gs_config_t *config)
{
    gs_model_t *model = &config->model;
    size_t bytes;
    size_t target_bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_TASK, &bytes);
    const uint8_t *targets = gs_config_block(config, GS_BLOCK_TARGETS, &target_bytes);
    if (!block) {
        return !targets;
    }
    if (bytes < 4 || gs_load_u32(block) >= gs_task_count) {
        return false;
    }
    model->task = (uint8_t)gs_load_u32(block);
    model->constants = (const float *)(const void *)(block + 4);
    model->constant_count = (uint32_t)(bytes / 4 - 1);
    if (!gs_task_of(model)->open(model)) {
        return false;
    }
    if (model->task == GS_TASK_CLASSIFICATION) {
        return !targets;
    }
    config->test.labels = targets;
    return targets && target_bytes == ((uint64_t)config->test_count * model->target_bytes + 3) / 4 * 4;
}

/* Returns false unless the block STARTS, if there is one, holds finite weights for every node, or OWN_START for one. The
   latter also gives the image the CRC under which all nodes know the experiment. */
static bool read_starts(gs_config_t *config)
{
    size_t bytes;
    size_t own_bytes;
    uint64_t nodes = config->nodes;
    const uint8_t *starts = gs_config_block(config, GS_BLOCK_STARTS, &bytes);
    const uint8_t *own = gs_config_block(config, GS_BLOCK_OWN_START, &own_bytes);
    if (own) {
        if (starts || own_bytes < GS_OWN_START_HEAD_BYTES || gs_load_u32(own) >= nodes) {
            return false;
        }
        config->image_crc = gs_load_u32(own + 4);
        starts = own + GS_OWN_START_HEAD_BYTES;
        bytes = own_bytes - GS_OWN_START_HEAD_BYTES;
        nodes = 1;
    }
    bool sound = !starts || bytes == nodes * config->model.parameters * sizeof(float);
    for (size_t i = 0; sound && i < bytes / sizeof(float); ++i) {
        sound = gs_is_finite(((const float *)(const void *)starts)[i]);
    }
    return sound;
}

/* Whether the block EPOCHS, if there is one, holds a number from 1 to 65535. */
static bool has_sound_epochs(const gs_config_t *config)
{
    size_t bytes;
    const uint8_t *epochs = gs_config_block(config, GS_BLOCK_EPOCHS, &bytes);
    return !epochs || (bytes == 4 && gs_load_u32(epochs) >= 1 && gs_load_u32(epochs) <= 65535);
}

/* Whether the block LIARS, if there is one, lists as many nodes as lie, in ascending order. */
static bool has_sound_liars(const gs_config_t *config)
{
    size_t bytes;
    const uint8_t *listed = gs_config_block(config, GS_BLOCK_LIARS, &bytes);
    bool sound = !listed || bytes / 4 == config->liars;
    for (size_t at = 0; sound && at < bytes; at += 4) {
        sound = gs_load_u32(listed + at) < (at + 4 < bytes ? gs_load_u32(listed + at + 4) : config->nodes);
    }
    return sound;
}

static bool read_bursts(gs_config_t *config)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_BURSTS, &bytes);
    if (bytes != sizeof config->bursts) {
        return !block;
    }
    const gs_bursts_config_t *bursts = memcpy(&config->bursts, block, bytes);
    const bool is_dense = config->model.layers == 1 && config->model.perceptron;
    return bursts->rounds >= 1 && bursts->rounds <= 1000 && bursts->air_ms <= 60000 && bursts->teachers >= 1 &&
           bursts->teachers <= GS_TALLY_TEACHERS_MAX && bursts->has_means <= is_dense &&
           config->mtu >= GS_MTU_MIN + GS_SEAL_BYTES;
}

/* Returns false if a frame has too little room for a slice, or this build has no slices. */
static bool read_frames(gs_config_t *config)
{
    size_t bytes;
    config->independent_frames = gs_config_block(config, GS_BLOCK_FRAMES, &bytes) != NULL;
    config->statistics_apart =
        config->model.batchwise && (config->independent_frames || gs_config_block(config, GS_BLOCK_STATISTICS, &bytes));
    const uint32_t overhead = GS_HEADER_BYTES + (config->auth ? GS_TAG_BYTES : 0);
    return !config->independent_frames ||
           (gs_config_has_slices(config) && gs_config_frame_bytes(config) >= overhead + GS_SLICE_ROOM_MIN);
}

/* Whether the block ARRAYS, if there is one, has its length and belongs to rules that send whole messages. */
static bool has_sound_arrays(const gs_config_t *config)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_ARRAYS, &bytes);
    return !block || (bytes >= 8 && bytes == 8 + (uint64_t)gs_load_u32(block + 4) * 4 * GS_ARRAY_BOUND_WORDS &&
                      gs_load_u32(block) <= GS_ARRAYS_BYTES_MAX && config->policy == GS_POLICY_RULES &&
                      !config->independent_frames);
}

/* Check the chain of blocks that fills the image from `at` on. config->behind grows by each block that has passed. */
static gs_err_t read_blocks(gs_config_t *config, const uint8_t *image, size_t len, uint64_t at)
{
    if (at >= len) {
        return GS_ERR_IMAGE_LENGTH;
    }
    config->behind = image + at;
    for (size_t left = len - (size_t)at; left;) {
        const uint8_t *block = config->behind + config->behind_bytes;
        const uint32_t bytes = left < GS_BLOCK_HEADER_BYTES ? 0 : gs_load_u32(block + 4);
        if (bytes < GS_BLOCK_HEADER_BYTES || bytes > left || bytes % 4) {
            return GS_ERR_IMAGE_LENGTH;
        }
        size_t earlier_bytes;
        if (!is_known(gs_load_u32(block)) || gs_config_block(config, gs_load_u32(block), &earlier_bytes)) {
            return GS_ERR_IMAGE_BLOCK;
        }
        config->behind_bytes += bytes;
        left -= bytes;
    }
    size_t convex_bytes;
    config->convex = gs_config_block(config, GS_BLOCK_CONVEX, &convex_bytes) != NULL;
    const bool is_sound = read_task(config) && read_starts(config) && gs_roles_are_valid(config) &&
                          has_sound_epochs(config) && has_sound_liars(config) && read_bursts(config) &&
                          read_frames(config) && has_sound_arrays(config) && gs_burst_plan_read(config);
    return is_sound ? GS_OK : GS_ERR_IMAGE_BLOCK;
}

/* Read the words about rules, behind all others. Returns the place of the first that is wrong, 0 if none is: the first is an
   option, of which nothing is wrong. */
static uint32_t read_rules(gs_rules_config_t *rules, const uint8_t *words, const gs_config_t *config)
{
    const uint32_t parameters = config->model.parameters;
    const range_t own[] = {
        {GS_RULES_POLICY_KEPT, 0, MEMORY_MAX},
        {GS_RULES_POLICY_SCRATCH, 0, MEMORY_MAX},
        {GS_RULES_SCHEDULE_KEPT, 0, MEMORY_MAX},
        {GS_RULES_SCHEDULE_SCRATCH, 0, MEMORY_MAX},
        {GS_RULES_INDEXED, 0, 1},
        {GS_RULES_ASKS, 0, 1},
        {GS_RULES_PARTS, 1, 65535},
        {GS_RULES_VALUES, 0, parameters},
        {GS_RULES_HASH, 1, UINT32_MAX},
    };
    gs_words_t reader = {words, GS_RULES_WORDS};
    CHECK(&reader, own);
    rules->options = (const uint32_t *)(const void *)words;
    rules->kept[0] = gs_words_at(&reader, GS_RULES_POLICY_KEPT);
    rules->kept[1] = gs_words_at(&reader, GS_RULES_SCHEDULE_KEPT);
    rules->scratch[0] = gs_words_at(&reader, GS_RULES_POLICY_SCRATCH);
    rules->scratch[1] = gs_words_at(&reader, GS_RULES_SCHEDULE_SCRATCH);
    rules->indexed = gs_words_at(&reader, GS_RULES_INDEXED);
    rules->asks = gs_words_at(&reader, GS_RULES_ASKS);
    rules->parts = gs_words_at(&reader, GS_RULES_PARTS);
    rules->values = gs_words_at(&reader, GS_RULES_VALUES);
    rules->hash = gs_words_at(&reader, GS_RULES_HASH);
    return reader.bad_word == GS_RULES_WORDS ? 0 : reader.bad_word;
}

GS_COLD gs_err_t gs_config_load(gs_config_t *config, const uint8_t *image, size_t len, uint32_t *bad_word)
{
    const size_t words_at = GS_IMAGE_HEADER_BYTES;
    memset(config, 0, sizeof *config);
    *bad_word = GS_CFG_WORDS;
    if (len < GS_IMAGE_HEADER_BYTES || gs_load_u32(image) != GS_IMAGE_MAGIC) {
        return GS_ERR_IMAGE_MAGIC;
    }
    config->spec_version = gs_load_u16(image + 4);
    const bool has_rules = config->spec_version == GS_SPEC_VERSION;
    if (!has_rules && config->spec_version != GS_SPEC_VERSION_PLAIN) {
        return GS_ERR_SPEC_VERSION;
    }
    const size_t rules_at = words_at + 4 * (size_t)GS_CFG_WORDS;
    const size_t further_at = rules_at + (has_rules ? 4 * (size_t)GS_RULES_WORDS : 0);
    if (gs_load_u16(image + 6) != GS_WIRE_VERSION) {
        return GS_ERR_WIRE_VERSION;
    }
    if (gs_load_u32(image + 8) != len || len < further_at) {
        return GS_ERR_IMAGE_LENGTH;
    }
    config->image_crc = gs_load_u32(image + 12);
    if (config->image_crc != gs_crc32(0, image + words_at, len - words_at)) {
        return GS_ERR_IMAGE_CRC;
    }

    gs_words_t reader = {image + words_at, GS_CFG_WORDS};
    CHECK(&reader, ranges);
    config->seed[0] = gs_words_at(&reader, GS_CFG_SEED_LO);
    config->seed[1] = gs_words_at(&reader, GS_CFG_SEED_HI);
    config->nodes = gs_words_at(&reader, GS_CFG_NODES);
    config->rounds = gs_words_at(&reader, GS_CFG_ROUNDS);
    const uint32_t layers = gs_words_at(&reader, GS_CFG_LAYERS);
    const size_t further_layers = layers > GS_LAYERS_MAX && layers <= GS_DEEP_LAYERS_MAX ? layers - GS_LAYERS_MAX : 0;
    const size_t given_at = further_at + 4 * GS_LAYER_WORDS * further_layers;
    read_model(&reader, given_at <= len ? image + further_at : NULL, config);
    read_optimizer(&reader, config);
    config->val_permille = gs_words_at(&reader, GS_CFG_VAL_PERMILLE);
    if (config->val_permille > 999 && config->val_permille <= 0x10000) { /* neither a share nor a count (SPEC.md 4.1) */
        gs_words_refuse(&reader, GS_CFG_VAL_PERMILLE);
    }
    config->eval_every = gs_words_at(&reader, GS_CFG_EVAL_EVERY);
    read_rates(&reader, config);
    read_policy(&reader, config);
    config->mtu = gs_words_at(&reader, GS_CFG_MTU);
    config->reassembly = gs_words_at(&reader, GS_CFG_REASSEMBLY);
    config->auth = gs_words_at(&reader, GS_CFG_AUTH);
    config->shard_max = gs_words_at(&reader, GS_CFG_SHARD_MAX);
    config->peers_max = gs_words_at(&reader, GS_CFG_PEERS_MAX);
    config->test.type = gs_words_at(&reader, GS_CFG_FEATURE_TYPE);
    config->test.scale = finite_word(&reader, GS_CFG_FEATURE_SCALE);
    config->test.offset = finite_word(&reader, GS_CFG_FEATURE_OFFSET);
    config->test_count = gs_words_at(&reader, GS_CFG_TEST_COUNT);
    config->pace = gs_words_at(&reader, GS_CFG_PACE);
    if (!has_rules && config->policy == GS_POLICY_RULES) {
        gs_words_refuse(&reader, GS_CFG_POLICY);
    }
    if (config->lr_policy > GS_LR_COSINE && (!has_rules || config->lr_policy != GS_LR_RULES)) {
        gs_words_refuse(&reader, GS_CFG_LR_POLICY);
    }
    if (reader.bad_word != GS_CFG_WORDS) {
        *bad_word = reader.bad_word;
        return GS_ERR_CONFIG;
    }
    const uint32_t bad_rule = has_rules ? read_rules(&config->rules, image + rules_at, config) : 0;
    if (bad_rule) {
        *bad_word = GS_CFG_WORDS + bad_rule;
        return GS_ERR_CONFIG;
    }

    gs_model_t *model = &config->model;
    config->row_bytes = model->inputs * (config->test.type == GS_FEATURE_U8 ? 1 : 4);
    const size_t labels_at = given_at + 4 * (size_t)model->given_count;
    const size_t features_at = labels_at + (config->test_count + 3) / 4 * (size_t)4;
    const uint64_t end = features_at + (uint64_t)config->test_count * config->row_bytes;
    config->test.labels = labels_at <= len ? image + labels_at : NULL;
    const gs_err_t err = len == end ? GS_OK : read_blocks(config, image, len, (end + 3) / 4 * 4);
    if (err != GS_OK) {
        return err;
    }
    if (!gs_task_of(model)->open(model)) { /* more classes than a label tells apart */
        *bad_word = GS_CFG_LAYERS;
        return GS_ERR_CONFIG;
    }
    model->given = (const float *)(const void *)(image + given_at);
    for (uint32_t i = 0; i < model->given_count; ++i) {
        if (!gs_is_finite(model->given[i])) {
            *bad_word = GS_CFG_INIT;
            return GS_ERR_CONFIG;
        }
    }
    size_t bytes;
    if (gs_config_block(config, GS_BLOCK_FINE, &bytes)) { /* Only a fleet with a numeric target takes it. */
        if (config->test_count > 0 || model->inputs <= GS_QUANTITY_BYTES) {
            *bad_word = GS_CFG_TEST_COUNT;
            return GS_ERR_CONFIG;
        }
        config->row_bytes += model->inputs - GS_QUANTITY_BYTES;
    }
    config->test.features = image + features_at;
    return gs_task_takes(model, config->test.labels, config->test_count) ? GS_OK : GS_ERR_SHARD;
}
