#include "gs_tallies.h"

#include "../../sensing/gs_signature.h"
#include "gs_crc.h"
#include "gs_node_internal.h"

#define TALLY_CLAIMS_OF_TWIN 3u
#define TALLY_STORE_BYTES 0x40000u /* The partition of the samples; each takes 16 bytes besides its features. */

_Static_assert(sizeof(gs_tally_t) == GS_TALLY_HEAD_BYTES, "a tally has no padding");

static uint32_t tally_signatures_max(const gs_config_t *config, const gs_learning_t *learning)
{
    return config->bursts.has_means && learning->has_signatures ? GS_TALLY_SIGNATURES : 0;
}

size_t gs_tally_bytes(const gs_config_t *config, const gs_learning_t *learning)
{
    const size_t mean_bytes = config->bursts.has_means ? config->row_bytes : 0;
    return sizeof(gs_tally_t) + (mean_bytes + tally_signatures_max(config, learning) * GS_SIGNATURE_BYTES + 3) / 4 * 4;
}

size_t gs_tallies_bytes(const gs_config_t *config, const gs_learning_t *learning)
{
    const size_t classes = config->model.classes;
    return classes * (sizeof(uint32_t) + sizeof(gs_class_notes_t)) +
           (classes * config->bursts.teachers + 1) * gs_tally_bytes(config, learning);
}

void gs_tallies_open(gs_tallies_t *tallies, gs_fleet_t *fleet, void *memory)
{
    const gs_config_t *config = fleet->config;
    *tallies =
        (gs_tallies_t){.fleet = fleet, .tally_bytes = gs_tally_bytes(config, &fleet->learning), .digests = memory};
    /* Means outlive a change of the model, as samples do. Mere counts describe the weights, and go with them. */
    tallies->salt = config->bursts.has_means ? gs_update_front_crc(fleet) : fleet->fleet.model;
    tallies->notes = (gs_class_notes_t *)(void *)(tallies->digests + config->model.classes);
    tallies->draft = (gs_tally_t *)(void *)(tallies->notes + config->model.classes);
    tallies->slots = (uint8_t *)tallies->draft + tallies->tally_bytes;
}

gs_tally_t *gs_tallies_at(const gs_tallies_t *tallies, uint32_t label, uint32_t slot)
{
    const size_t number = label * tallies->fleet->config->bursts.teachers + slot;
    return (gs_tally_t *)(void *)(tallies->slots + number * tallies->tally_bytes);
}

gs_tally_t *gs_tallies_slot_for(const gs_tallies_t *tallies, uint32_t label, uint16_t board)
{
    gs_tally_t *highest = NULL;
    for (uint32_t slot = 0; slot < tallies->fleet->config->bursts.teachers; ++slot) {
        gs_tally_t *tally = gs_tallies_at(tallies, label, slot);
        if (tally->version == 0 || tally->board == board) { /* The free slots are the last ones. */
            return tally;
        }
        highest = tally->board > (highest ? highest->board : board) ? tally : highest;
    }
    return highest;
}

static uint32_t tally_key(const gs_tallies_t *tallies, uint32_t label)
{
    size_t bytes;
    return gs_load_u32(gs_config_block(tallies->fleet->config, GS_BLOCK_CLASSES, &bytes) + 4 * label) ^ tallies->salt;
}

uint32_t gs_tallies_label(const gs_tallies_t *tallies, uint32_t key)
{
    uint32_t label = 0;
    while (label < tallies->fleet->config->model.classes && tally_key(tallies, label) != key) {
        ++label;
    }
    return label;
}

uint32_t gs_tallies_draft_label(const gs_tallies_t *tallies)
{
    return gs_tallies_label(tallies, tallies->draft->key);
}

bool gs_tallies_has_room(const gs_tallies_t *tallies)
{
    return gs_tallies_slot_for(tallies, gs_tallies_draft_label(tallies), tallies->fleet->id) != NULL;
}

bool gs_tallies_have_room_for(const gs_tallies_t *tallies, uint16_t board)
{
    for (uint32_t label = 0; label < tallies->fleet->config->model.classes; ++label) {
        if (!gs_tallies_slot_for(tallies, label, board)) {
            return false;
        }
    }
    return true;
}

static uint32_t tally_draft_crc(const gs_tallies_t *tallies)
{
    const size_t from = offsetof(gs_tally_t, board);
    return gs_crc32(tallies->draft->key, (const uint8_t *)tallies->draft + from, tallies->tally_bytes - from);
}

bool gs_tallies_read(gs_tallies_t *tallies, const uint8_t *data, size_t len)
{
    const gs_fleet_t *fleet = tallies->fleet;
    if (len != tallies->tally_bytes) {
        return false;
    }
    const gs_tally_t *draft = memcpy(tallies->draft, data, len);
    return gs_tallies_label(tallies, draft->key) < fleet->config->model.classes &&
           draft->crc == tally_draft_crc(tallies) && draft->version > 0 && draft->version <= INT32_MAX &&
           draft->count <= TALLY_STORE_BYTES / (fleet->config->row_bytes + 16) &&
           draft->signatures <= tally_signatures_max(fleet->config, &fleet->learning);
}

bool gs_tallies_read_earlier(gs_tallies_t *tallies, const uint8_t *data, size_t len, uint32_t model)
{
    const uint32_t salt = tallies->salt;
    tallies->salt = model;
    const bool is_valid = gs_tallies_read(tallies, data, len);
    tallies->salt = salt;
    tallies->draft->key ^= model ^ salt;
    tallies->draft->crc = tally_draft_crc(tallies);
    return is_valid;
}

static void tally_store(const gs_tallies_t *tallies, const gs_tally_t *tally)
{
    (void)gs_keep_write_record(&tallies->fleet->keep, GS_RECORD_TALLY, tally, tallies->tally_bytes);
}

static uint32_t tally_item_of(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    const gs_tallies_t *tallies = ctx;
    (void)len;
    if (kind != GS_RECORD_TALLY) {
        return GS_LOG_NO_ITEM;
    }
    const uint32_t label = gs_tallies_label(tallies, gs_load_u32(data));
    const gs_tally_t *held = gs_tallies_slot_for(tallies, label, gs_load_u16(data + offsetof(gs_tally_t, board)));
    return (uint32_t)((size_t)((const uint8_t *)held - tallies->slots) / tallies->tally_bytes);
}

static void tally_store_item(void *ctx, uint32_t slot)
{
    const gs_tallies_t *tallies = ctx;
    if (gs_tallies_at(tallies, 0, slot)->version > 0) {
        tally_store(tallies, gs_tallies_at(tallies, 0, slot));
    }
}

void gs_tallies_add_missing(gs_tallies_t *tallies)
{
    const gs_config_t *config = tallies->fleet->config;
    const gs_log_items_t items = {tallies, config->model.classes * config->bursts.teachers, tally_item_of,
                                  tally_store_item};
    gs_log_add_missing(&tallies->fleet->keep.log, &items);
}

bool gs_tallies_has(const gs_tallies_t *tallies, const uint8_t *data, size_t len)
{
    const uint32_t label = len == tallies->tally_bytes ? gs_tallies_label(tallies, gs_load_u32(data)) : UINT32_MAX;
    if (label >= tallies->fleet->config->model.classes) {
        return false;
    }
    const gs_tally_t *held = gs_tallies_slot_for(tallies, label, gs_load_u16(data + offsetof(gs_tally_t, board)));
    return held && memcmp(held, data, len) == 0;
}

/* No board weighs more than one with a full store. */
uint32_t gs_tallies_weight(const gs_tallies_t *tallies, const gs_tally_t *tally)
{
    const uint32_t most = tallies->fleet->config->shard_max;
    return tally->count < most ? tally->count : most;
}

/* Return the board that has a tally's samples, as a roster. */
static uint64_t tally_holder(const gs_tally_t *tally)
{
    return tally->count > 0 && tally->mark != GS_TALLY_INHERITED ? gs_roster_of(tally->board) : 0;
}

uint32_t gs_tallies_samples(const gs_tallies_t *tallies, uint32_t label)
{
    uint32_t samples = 0;
    for (uint32_t slot = 0; slot < tallies->fleet->config->bursts.teachers; ++slot) {
        samples += gs_tallies_weight(tallies, gs_tallies_at(tallies, label, slot));
    }
    return samples;
}

bool gs_tallies_is_teacher(const gs_tallies_t *tallies, uint16_t board)
{
    for (uint32_t label = 0; label < tallies->fleet->config->model.classes; ++label) {
        if (tally_holder(gs_tallies_of(tallies, label, board))) {
            return true;
        }
    }
    return false;
}

static void tallies_take_census(gs_tallies_t *tallies)
{
    const gs_config_t *config = tallies->fleet->config;
    gs_census_t census = {0};
    uint16_t holders[64] = {0}; /* the last board that had each bit of the roster */
    for (uint32_t label = 0; label < config->model.classes; ++label) {
        const uint32_t samples = gs_tallies_samples(tallies, label);
        tallies->digests[label] = 0;
        for (uint32_t slot = 0; slot < config->bursts.teachers; ++slot) {
            const gs_tally_t *tally = gs_tallies_at(tallies, label, slot);
            tallies->digests[label] += tally->crc;
            census.lessons += tally->lessons;
            census.basis += config->bursts.has_means ? tally->withdrawals : 0u;
            census.withdrawals += config->bursts.has_means ? 0u : tally->withdrawals;
            if (tally_holder(tally)) {
                census.shared |= holders[tally->board % 64] != tally->board ? census.boards & tally_holder(tally) : 0;
                census.boards |= tally_holder(tally);
                holders[tally->board % 64] = tally->board;
            }
        }
        census.digest += tallies->digests[label];
        census.basis += samples ? tally_key(tallies, label) : 0;
        census.samples += samples;
        census.classes += samples > 0;
    }
    tallies->census = census;
}

/* The draft is about to replace a tally. In a full store only the version shows new samples, and in a tally that was stored
   before 0.13.0 only the count. */
static void tally_count_changes(gs_tallies_t *tallies, const gs_tally_t *before, gs_class_notes_t *notes)
{
    const gs_tally_t *draft = tallies->draft;
    const uint32_t added = gs_min_u32(draft->version - before->version, draft->count);
    const uint32_t kept = gs_min_u32(draft->count - added, before->count);
    uint32_t changed = draft->count - kept;
    if (before->withdrawals != draft->withdrawals && before->count > draft->count) {
        changed = (uint32_t)before->count - draft->count;
        notes->withdrawn = (uint16_t)gs_min_u32(notes->withdrawn + changed, UINT16_MAX);
    }
    tallies->changed = gs_min_u32(tallies->changed + changed, UINT16_MAX);
}

/* A board that follows another one with its number has to take its own tally back once or twice. If that goes on, the other
   one is still running. */
static void tally_count_claims(const gs_tallies_t *tallies, const gs_tally_t *before, gs_class_notes_t *notes)
{
    gs_fleet_t *fleet = tallies->fleet;
    const gs_tally_t *draft = tallies->draft;
    if (before->is_local && !draft->is_local && draft->board == fleet->id && draft->mark == 0) {
        notes->claims = (uint8_t)(notes->claims + (notes->claims < TALLY_CLAIMS_OF_TWIN));
        if (notes->claims == TALLY_CLAIMS_OF_TWIN) {
            fleet->twin_ms = gs_fleet_now(fleet);
            gs_fleet_set_trouble(fleet, GS_TROUBLE_TWIN, true);
        }
    }
}

bool gs_tallies_accept(gs_tallies_t *tallies, bool stores)
{
    gs_fleet_t *fleet = tallies->fleet;
    const gs_tally_t *draft = tallies->draft;
    const uint32_t label = gs_tallies_draft_label(tallies);
    gs_tally_t *slot = gs_tallies_slot_for(tallies, label, draft->board);
    if (!slot || (slot->board == draft->board && !gs_tally_is_newer(draft, slot->version, slot->crc))) {
        return false;
    }
    const gs_tally_t *before = gs_tallies_of(tallies, label, draft->board);
    tally_count_changes(tallies, before, &tallies->notes[label]);
    if (stores) {
        tally_count_claims(tallies, before, &tallies->notes[label]);
        tally_store(tallies, draft);
    }
    gs_fleet_enter(fleet);
    memcpy(slot, draft, tallies->tally_bytes);
    gs_fleet_leave(fleet);
    tallies_take_census(tallies);
    return true;
}

const gs_tally_t *gs_tallies_of(const gs_tallies_t *tallies, uint32_t label, uint16_t board)
{
    static const gs_tally_t none = {0};
    const gs_tally_t *slot = gs_tallies_slot_for(tallies, label, board);
    return slot && slot->board == board ? slot : &none;
}

const gs_tally_t *gs_tallies_draft_next(gs_tallies_t *tallies, uint32_t label, uint16_t board)
{
    const gs_tally_t *before = gs_tallies_of(tallies, label, board);
    memset(tallies->draft, 0, tallies->tally_bytes);
    *tallies->draft = (gs_tally_t){.key = tally_key(tallies, label),
                                   .board = board,
                                   .version = before->version + 1,
                                   .withdrawals = before->withdrawals};
    return before;
}

void gs_tallies_publish(gs_tallies_t *tallies)
{
    tallies->draft->crc = tally_draft_crc(tallies);
    gs_set_add(tallies->published, gs_tallies_draft_label(tallies));
    (void)gs_tallies_accept(tallies, true);
}

/* --- this board's samples --------------------------------------------------------------------------------------- */

static void tally_find_mean(gs_tally_t *tally, const gs_keep_t *keep, uint32_t label)
{
    const size_t width = keep->config->row_bytes;
    for (size_t i = 0; i < width; ++i) {
        uint32_t sum = tally->count / 2u;
        for (uint32_t place = 0; place < keep->count; ++place) {
            sum += gs_keep_trains(keep, place, label) ? keep->features[place * width + i] : 0u;
        }
        tally->mean[i] = (uint8_t)(sum / tally->count);
    }
}

/* First choose views that those before would reject, so that every taught light is there. Then fill up with other ones. */
static void tally_choose_signatures(gs_tally_t *tally, const gs_keep_t *keep, uint32_t label, uint32_t most)
{
    const size_t width = keep->config->row_bytes;
    uint8_t *chosen = tally->mean + width;
    for (uint32_t pass = 0; pass < 2; ++pass) {
        for (uint32_t place = keep->count; tally->signatures < most && place-- > 0;) {
            const uint8_t *signature = keep->features + (place + 1) * width - GS_SIGNATURE_BYTES;
            bool is_wanted =
                gs_keep_trains(keep, place, label) &&
                (pass == 1 || tally->signatures == 0 || gs_signature_judge(signature, chosen, tally->signatures));
            for (uint32_t i = 0; is_wanted && i < tally->signatures; ++i) {
                is_wanted = memcmp(chosen + i * GS_SIGNATURE_BYTES, signature, GS_SIGNATURE_BYTES) != 0;
            }
            if (is_wanted) {
                memcpy(chosen + tally->signatures++ * GS_SIGNATURE_BYTES, signature, GS_SIGNATURE_BYTES);
            }
        }
    }
}

const gs_tally_t *gs_tallies_count(gs_tallies_t *tallies, uint32_t label)
{
    const gs_fleet_t *fleet = tallies->fleet;
    const gs_keep_t *keep = &fleet->keep;
    const gs_tally_t *before = gs_tallies_draft_next(tallies, label, fleet->id);
    gs_tally_t *draft = tallies->draft;
    uint32_t added = 0;
    draft->is_local = 1;
    for (uint32_t place = 0; place < keep->count; ++place) {
        if (gs_keep_trains(keep, place, label)) {
            ++draft->count;
            added += keep->numbers[place] > tallies->notes[label].newest;
            draft->lessons += keep->quiet[place] == GS_BY_NOBODY ? 0 : gs_crc32(label, &keep->numbers[place], 4);
        }
    }
    /* After a start, all samples look new. Unless the store is full, the count tells how many are. */
    if (tallies->notes[label].newest == 0 && before->is_local && keep->count < keep->capacity) {
        added -= gs_min_u32(added, before->count);
    }
    draft->version = before->version + (added > 0 ? added : 1);
    if (draft->count < before->count && keep->count < keep->capacity) { /* A full store only makes room. */
        ++draft->withdrawals;
    }
    if (fleet->config->bursts.has_means && draft->count > 0) {
        tally_find_mean(draft, keep, label);
        tally_choose_signatures(draft, keep, label, tally_signatures_max(fleet->config, &fleet->learning));
    }
    return before;
}

/* --- answers ---------------------------------------------------------------------------------------------------- */

void gs_tallies_pool(const gs_tallies_t *tallies, gs_coach_t *coach)
{
    const gs_config_t *config = tallies->fleet->config;
    for (uint32_t label = 0; label < config->model.classes; ++label) {
        const uint32_t count = gs_tallies_samples(tallies, label);
        coach->counts[label] = count;
        for (uint32_t i = 0; i < config->row_bytes; ++i) {
            uint32_t sum = count / 2; /* It stays below 64 * 65,535 * 256. */
            for (uint32_t slot = 0; slot < config->bursts.teachers; ++slot) {
                const gs_tally_t *tally = gs_tallies_at(tallies, label, slot);
                sum += gs_tallies_weight(tallies, tally) * tally->mean[i];
            }
            coach->means[label * config->row_bytes + i] = (uint8_t)(count ? sum / count : 128);
        }
    }
}

uint32_t gs_tallies_judge(const gs_tallies_t *tallies, const uint8_t *signature)
{
    const gs_config_t *config = tallies->fleet->config;
    gs_view_t view = {0};
    for (uint32_t slot = 0; slot < config->model.classes * config->bursts.teachers; ++slot) {
        const gs_tally_t *tally = gs_tallies_at(tallies, 0, slot);
        gs_signature_compare(&view, signature, tally->mean + config->row_bytes, tally->signatures);
    }
    return gs_signature_verdict(&view);
}
