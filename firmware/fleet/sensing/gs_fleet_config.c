#include "gs_fleet_config.h"

#include "gs_bytes.h"
#include "gs_front.h"
#include "gs_hold.h"
#include "gs_quantity.h"
#include "gs_words.h"

#define WINDOW_MAX 1024u /* this and the next do not bind a front end that streams */
#define RATE_HZ_MAX 1000u
#define STREAM_MAX 65535u
#define PICTURE_BYTES_MAX 0x40000u
#define MEAN_OF_MAX 64u

static const struct {
    uint32_t word;
    uint32_t least;
    uint32_t greatest;
} ranges[] = {
    {GS_FLEET_FORMAT, 1, GS_FLEET_VERSION},  {GS_FLEET_CHANNELS, 1, PICTURE_BYTES_MAX},
    {GS_FLEET_RATE_HZ, 1, STREAM_MAX},       {GS_FLEET_WINDOW, 1, STREAM_MAX},
    {GS_FLEET_STEP, 1, STREAM_MAX},          {GS_FLEET_MEANING, 0, GS_MEANING_STATE},
    {GS_FLEET_ROUND_NEW, 1, UINT32_MAX},     {GS_FLEET_ROUND_EVERY_S, 1, 4000000},
    {GS_FLEET_PEERS, 0, GS_FLEET_PEERS_MAX}, {GS_FLEET_LINKS, 0, 65535},
    {GS_FLEET_TELLS_JOURNAL, 0, 1},          {GS_FLEET_HOME, 0, GS_HOME_TEACH},
};

/* Place what follows the words: mean, gain, tables, links. Returns false if there are too few `words` for them. */
static bool place_numbers(gs_fleet_config_t *fleet, const uint8_t *numbers, size_t words)
{
    const uint64_t others = 2 * (uint64_t)fleet->features + fleet->links;
    if (others > words) {
        return false;
    }
    fleet->mean = (const float *)(const void *)numbers;
    fleet->gain = fleet->mean + fleet->features;
    fleet->tables = fleet->gain + fleet->features;
    fleet->table_floats = (uint32_t)(words - others);
    fleet->linked = (const uint8_t *)(fleet->tables + fleet->table_floats);
    return true;
}

/* Read the block FRONT; returns whether it is absent or valid. */
static bool read_front(gs_fleet_config_t *fleet, const gs_config_t *config)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_FRONT, &bytes);
    const bool is_whole = block && bytes == 12;
    fleet->mean_of = is_whole ? gs_load_u32(block) : 1;
    fleet->backbone_crc = is_whole ? gs_load_u32(block + 4) : 0;
    fleet->options_crc = is_whole ? gs_load_u32(block + 8) : 0;
    fleet->span = fleet->window + (fleet->mean_of - 1) * fleet->step;
    return (!block || is_whole) && fleet->mean_of >= 1 && fleet->mean_of <= MEAN_OF_MAX;
}

/* Likewise for a block that holds a duration. */
static bool read_duration(const gs_config_t *config, uint32_t tag, uint32_t *ms)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, tag, &bytes);
    *ms = bytes == 4 ? gs_load_u32(block) : 0;
    return !block || (*ms >= 1 && *ms <= GS_HOLD_MS_MAX);
}

static void check_shape(const gs_fleet_config_t *fleet, const gs_front_plan_t *plan, gs_words_t *reader)
{
    const bool is_wide = fleet->front == GS_FRONT_RAW || plan->is_rows;
    const uint32_t channels_max = is_wide ? GS_FLEET_RAW_CHANNELS_MAX : GS_FLEET_CHANNELS_MAX;
    if ((plan->is_rows ? plan->features : fleet->channels) > channels_max && !plan->look) {
        gs_words_refuse(reader, GS_FLEET_CHANNELS);
    }
    if (fleet->rate_hz > RATE_HZ_MAX && !plan->streams) {
        gs_words_refuse(reader, GS_FLEET_RATE_HZ);
    }
    if (!plan->takes_window || (fleet->window > WINDOW_MAX && !plan->streams)) {
        gs_words_refuse(reader, GS_FLEET_WINDOW);
    }
    if (plan->streams ? fleet->step == 0 || fleet->window % fleet->step : fleet->step > WINDOW_MAX) {
        gs_words_refuse(reader, GS_FLEET_STEP);
    }
}

/* Only a network that rehearses in bursts learns a quantity. Its last layer has a row of weights for each range. */
static bool can_learn_quantity(const gs_fleet_config_t *fleet, const gs_config_t *config)
{
    const gs_model_t *model = &config->model;
    return fleet->front == GS_FRONT_ROWS && fleet->features > GS_QUANTITY_BYTES &&
           model->classes == GS_QUANTITY_RANGES && model->layer[model->layers - 1].kind == GS_KIND_DENSE &&
           !model->batchwise && config->bursts.rounds && !config->bursts.has_means;
}

gs_err_t gs_fleet_config_load(gs_fleet_config_t *fleet, const gs_config_t *config, uint32_t *bad_word)
{
    *bad_word = GS_FLEET_WORDS;
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_FLEET, &bytes);
    if (bytes < 4 * GS_FLEET_WORDS) {
        return GS_ERR_CONFIG;
    }
    gs_words_t reader = {block, GS_FLEET_WORDS};
    for (size_t i = 0; i < sizeof ranges / sizeof *ranges; ++i) {
        const uint32_t value = gs_words_at(&reader, ranges[i].word);
        if (value < ranges[i].least || value > ranges[i].greatest) {
            gs_words_refuse(&reader, ranges[i].word);
        }
    }
    *fleet = (gs_fleet_config_t){
        .model = gs_words_at(&reader, GS_FLEET_MODEL),
        .front = gs_words_at(&reader, GS_FLEET_FRONT),
        .channels = gs_words_at(&reader, GS_FLEET_CHANNELS),
        .rate_hz = gs_words_at(&reader, GS_FLEET_RATE_HZ),
        .window = gs_words_at(&reader, GS_FLEET_WINDOW),
        .step = gs_words_at(&reader, GS_FLEET_STEP),
        .meaning = gs_words_at(&reader, GS_FLEET_MEANING),
        .background = gs_words_at(&reader, GS_FLEET_BACKGROUND),
        .has_background = gs_words_at(&reader, GS_FLEET_BACKGROUND) < config->model.classes,
        .has_quantity = gs_has_quantity(config),
        .fine_bytes = (uint16_t)gs_quantity_fine_bytes(config),
        .round_new = gs_words_at(&reader, GS_FLEET_ROUND_NEW),
        .round_every_s = gs_words_at(&reader, GS_FLEET_ROUND_EVERY_S),
        .peers = gs_words_at(&reader, GS_FLEET_PEERS),
        .links = gs_words_at(&reader, GS_FLEET_LINKS),
        .tells_journal = gs_words_at(&reader, GS_FLEET_TELLS_JOURNAL),
        .home = gs_words_at(&reader, GS_FLEET_HOME),
        .features = config->model.inputs,
    };
    const bool is_placed = place_numbers(fleet, block + 4 * (size_t)GS_FLEET_WORDS, bytes / 4 - GS_FLEET_WORDS);
    const gs_front_t *front = gs_front_get(fleet->front);
    if (!front) {
        gs_words_refuse(&reader, GS_FLEET_FRONT);
        *bad_word = reader.bad_word;
        return GS_ERR_CONFIG;
    }
    const bool has_options = read_front(fleet, config) && read_duration(config, GS_BLOCK_HOLD, &fleet->hold_ms) &&
                             read_duration(config, GS_BLOCK_SPACING, &fleet->spacing_ms);
    const gs_front_plan_t plan = front->plan(fleet);
    check_shape(fleet, &plan, &reader);
    if (fleet->background > config->model.classes) {
        gs_words_refuse(&reader, GS_FLEET_BACKGROUND);
    }
    if (fleet->has_quantity ? !can_learn_quantity(fleet, config) : fleet->fine_bytes > 0) {
        gs_words_refuse(&reader, GS_FLEET_FRONT);
    }
    if (fleet->peers > config->peers_max) {
        gs_words_refuse(&reader, GS_FLEET_PEERS);
    }
    if (plan.features != fleet->features || config->test.type != GS_FEATURE_U8) {
        gs_words_refuse(&reader, GS_FLEET_CHANNELS);
    }
    *bad_word = reader.bad_word;
    const bool has_its_length = is_placed && fleet->table_floats == plan.table_floats;
    return reader.bad_word == GS_FLEET_WORDS && has_its_length && has_options ? GS_OK : GS_ERR_CONFIG;
}

uint32_t gs_fleet_config_linked(const gs_fleet_config_t *fleet, uint16_t own, uint16_t *ids)
{
    uint32_t count = 0;
    for (size_t i = 0; i < fleet->links && count < fleet->peers; ++i) {
        const uint16_t low = gs_load_u16(fleet->linked + 4 * i);
        const uint16_t high = gs_load_u16(fleet->linked + 4 * i + 2);
        if (low == own || high == own) {
            ids[count++] = low == own ? high : low;
        }
    }
    return count;
}
