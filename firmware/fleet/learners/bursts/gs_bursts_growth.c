/* What a board in bursts keeps when its fleet file gains classes (SPEC.md 16.12): its weights, and the tallies and outlines
   that say whom they stand for. Otherwise all that absent teachers taught would be lost. */
#include "gs_bursts.h"
#include "gs_node_internal.h"

#define GROWTH_MARGIN 4.0f /* by which a new class scores less than the mean of the others, so that it never wins */

/* The classes of the previous image, as the ids that the store has for them. */
typedef struct {
    gs_fleet_t *fleet;
    uint32_t count; /* 0: not known */
    uint8_t ids[GS_CLASSES_MAX];
    uint8_t taught[GS_CLASS_SET_BYTES]; /* the labels of this image that other boards were taught under that one */
    bool takes_tallies;
} growth_t;

/* --- classes that were added to given weights ------------------------------------------------------------------- */

/* An entry of the block ADDED has these u32. */
enum { GROWTH_ADDED_LABEL = 0, GROWTH_EARLIER_MODEL = 4, GROWTH_ENTRY_BYTES = 8 };

static bool growth_has_entry(const gs_fleet_t *fleet, size_t field, uint32_t value)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(fleet->config, GS_BLOCK_ADDED, &bytes);
    for (size_t at = 0; at + GROWTH_ENTRY_BYTES <= bytes; at += GROWTH_ENTRY_BYTES) {
        if (gs_load_u32(block + at + field) == value) {
            return true;
        }
    }
    return false;
}

bool gs_growth_is_given_class(const gs_fleet_t *fleet, uint32_t label)
{
    return fleet->config->init == GS_INIT_GIVEN && !growth_has_entry(fleet, GROWTH_ADDED_LABEL, label);
}

/* An owner who gives other weights wants boards to start from those. */
static bool growth_has_other_given_weights(const gs_fleet_t *fleet)
{
    return fleet->config->init == GS_INIT_GIVEN &&
           !growth_has_entry(fleet, GROWTH_EARLIER_MODEL, fleet->keep.stored.model);
}

/* --- the order of the classes ----------------------------------------------------------------------------------- */

/* The record ORDER has the u32 model, and each label's id. Without one, the ids are the labels. */
bool gs_growth_is_order(const gs_fleet_t *fleet, const uint8_t *data, size_t len)
{
    const bool is_wanted = len > 4 && gs_load_u32(data) == fleet->fleet.model;
    return is_wanted && len == 4 + fleet->config->model.classes && memcmp(data + 4, fleet->keep.ids, len - 4) == 0;
}

static void growth_on_order(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    growth_t *growth = ctx;
    if (kind == GS_RECORD_ORDER && len > 4 && len <= 4 + sizeof growth->ids &&
        gs_load_u32(data) == growth->fleet->keep.stored.model) {
        growth->count = (uint32_t)len - 4;
        memcpy(growth->ids, data + 4, growth->count);
    }
}

static void growth_store_order(gs_fleet_t *fleet)
{
    uint8_t record[4 + GS_CLASSES_MAX];
    const uint32_t classes = fleet->config->model.classes;
    gs_store_u32(record, fleet->fleet.model);
    memcpy(record + 4, fleet->keep.ids, classes);
    (void)gs_keep_write_record(&fleet->keep, GS_RECORD_ORDER, record, 4 + classes); /* The stamp reports a failure. */
}

/* --- the weights ------------------------------------------------------------------------------------------------ */

static gs_layer_t *growth_last_layer(gs_fleet_t *fleet)
{
    return &fleet->node.config.model.layer[fleet->node.config.model.layers - 1];
}

/* Return the bytes that a checkpoint would have if this image had fewer classes. A copy of the model would not fit the stack. */
static size_t growth_checkpoint_bytes(gs_fleet_t *fleet, uint32_t classes)
{
    gs_model_t *model = &fleet->node.config.model;
    gs_layer_t *last = growth_last_layer(fleet);
    const gs_layer_t kept = *last;
    const uint32_t parameters = model->parameters;
    last->outputs = classes;
    last->weights = kept.weights / kept.outputs * classes;
    model->parameters = last->at + last->weights + classes;
    const size_t bytes = gs_node_checkpoint_bytes(&fleet->node.config);
    model->parameters = parameters;
    *last = kept;
    return bytes;
}

/* Find out whether the previous image differed only in having fewer classes, all of which this one has. */
static bool growth_find_classes(growth_t *growth)
{
    gs_fleet_t *fleet = growth->fleet;
    const gs_keep_t *keep = &fleet->keep;
    const gs_layer_t *last = growth_last_layer(fleet);
    if (last->kind != GS_KIND_DENSE || !gs_layer_learns(last) || last->lacks_bias ||
        growth_has_other_given_weights(fleet) || keep->changes & GS_KEEP_BY_POSITION) {
        return false;
    }
    uint32_t count = last->outputs - 1;
    while (count > 0 && growth_checkpoint_bytes(fleet, count) != keep->stored.checkpoint_bytes) {
        --count;
    }
    if (gs_keep_has_moved_ids(&keep->stored)) {
        gs_log_read_with(&keep->log, growth_on_order, growth);
    } else {
        for (; growth->count < count; ++growth->count) {
            growth->ids[growth->count] = (uint8_t)growth->count;
        }
    }
    for (uint32_t i = 0; i < growth->count; ++i) {
        if (gs_keep_label_of(keep, growth->ids[i]) == last->outputs) {
            return false;
        }
    }
    return count > 0 && count == growth->count;
}

/* Give the node the previous image's weights, with each class's row at its new label. A new class gets the mean row. */
static void growth_spread_rows(const growth_t *growth, const float *before)
{
    gs_fleet_t *fleet = growth->fleet;
    const gs_layer_t *last = growth_last_layer(fleet);
    const uint32_t width = last->weights / last->outputs;
    const float *old_rows = before + last->at;
    const float *old_biases = old_rows + growth->count * width;
    float *rows = fleet->node.w + last->at;
    float *biases = rows + last->weights;
    memcpy(fleet->node.w, before, sizeof(float) * last->at);
    for (uint32_t i = 0; i <= width; ++i) { /* The last column stands for the biases. */
        float sum = 0.0f;
        for (uint32_t old = 0; old < growth->count; ++old) {
            sum = sum + (i < width ? old_rows[old * width + i] : old_biases[old]);
        }
        const float mean = sum / (float)growth->count;
        for (uint32_t label = 0; label < last->outputs; ++label) {
            if (i < width) {
                rows[label * width + i] = mean;
            } else {
                biases[label] = mean - GROWTH_MARGIN;
            }
        }
    }
    for (uint32_t old = 0; old < growth->count; ++old) {
        const uint32_t label = gs_keep_label_of(&fleet->keep, growth->ids[old]);
        memcpy(rows + label * width, old_rows + old * width, sizeof(float) * width);
        biases[label] = old_biases[old];
    }
}

/* Returns whether the node now has the previous image's weights, perhaps from a start that lost its power. */
static bool growth_carry_weights(growth_t *growth)
{
    gs_fleet_t *fleet = growth->fleet;
    if (!growth_find_classes(growth)) {
        return false;
    }
    const gs_layer_t *last = growth_last_layer(fleet);
    const uint32_t parameters = last->at + growth->count * (last->weights / last->outputs + 1);
    gs_earlier_weights_t earlier;
    if (gs_update_read_weights(fleet, fleet->node.start, parameters, &earlier)) {
        growth_spread_rows(growth, fleet->node.start);
        gs_update_keep_weights(fleet, &earlier);
    }
    return fleet->round > 0;
}

/* --- the tallies ------------------------------------------------------------------------------------------------ */

static void growth_on_record(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    growth_t *growth = ctx;
    gs_fleet_t *fleet = growth->fleet;
    gs_tallies_t *tallies = &gs_bursts_of(fleet)->tallies;
    if (kind == GS_RECORD_OUTLINE && growth->takes_tallies) {
        gs_outlines_read_record(fleet, data, len, fleet->keep.stored.model);
    }
    if (kind != GS_RECORD_TALLY || !gs_tallies_read_earlier(tallies, data, len, fleet->keep.stored.model)) {
        return;
    }
    if (growth->takes_tallies) {
        (void)gs_tallies_accept(tallies, false);
    } else if (tallies->draft->count > 0 && !tallies->draft->is_local) {
        gs_set_add(growth->taught, gs_tallies_draft_label(tallies));
    }
}

static bool growth_has_sample(const gs_keep_t *keep, uint32_t label)
{
    for (uint32_t place = 0; place < keep->count; ++place) {
        if (keep->labels[place] == label) {
            return true;
        }
    }
    return false;
}

static void growth_name_lost_classes(const growth_t *growth)
{
    const gs_keep_t *keep = &growth->fleet->keep;
    for (uint32_t label = 0; label < keep->config->model.classes; ++label) {
        if (gs_set_has(growth->taught, label) && !growth_has_sample(keep, label)) {
            gs_owner_log(growth->fleet,
                         "new image: the @ class is lost until a board that was taught it joins, or it is taught again",
                         label + 1, 0);
        }
    }
}

void gs_growth_carry(gs_fleet_t *fleet)
{
    const gs_keep_t *keep = &fleet->keep;
    if (fleet->config->bursts.has_means || !keep->has_stamp || !keep->is_mounted ||
        keep->stored.model == fleet->fleet.model) {
        return;
    }
    if (keep->stored.front_crc == keep->image.stamp.front_crc) {
        growth_t growth = {.fleet = fleet};
        growth.takes_tallies = growth_carry_weights(&growth);
        gs_log_read_with(&keep->log, growth_on_record, &growth);
        if (growth.takes_tallies) {
            gs_tallies_add_missing(&gs_bursts_of(fleet)->tallies);
            gs_outlines_add_missing(fleet);
        }
        growth_name_lost_classes(&growth);
    }
    if (gs_keep_has_moved_ids(&keep->image.stamp)) {
        growth_store_order(fleet);
    }
}
