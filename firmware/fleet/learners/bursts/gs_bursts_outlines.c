/* How a board comes to hold the outlines of other boards' samples (SPEC.md 16.13). The tallies show which ones it lacks, and
   it asks for those wherever it last had a notice or a tally from. If that fails, it keeps probing other boards, ever more
   slowly. */
#include "gs_bursts.h"
#include "gs_node_internal.h"

#define OUTLINES_NEWS_MIN 4u /* An outline is renewed once a third of its samples are new, but within these limits. */
#define OUTLINES_NEWS_MAX 32u
#define OUTLINES_PROBES_PER_DOUBLING 8u /* of the pause */
#define OUTLINES_DOUBLINGS_MAX 9u       /* Then a probe comes every 13 minutes. */
#define OUTLINES_PAUSE_MS 1500u         /* between two requests, and after news, of which more may be coming */
#define OUTLINES_VISIT_PAUSE_MS 500u    /* likewise for a visitor, whose burst waits for them */
#define OUTLINES_TRIES 4u
#define OUTLINES_ITEMS_MAX 20u      /* in a request, which then fits one ESP-NOW packet */
#define OUTLINES_ANSWERS 3u         /* messages in answer to one request */
#define OUTLINES_MESSAGE_BYTES 420u /* unless a single outline is longer; this fills two such packets */

/* One outline that a request names. */
typedef struct {
    uint32_t version; /* of the one that its sender holds */
    uint16_t board;
    uint16_t label;
} outlines_item_t;

static const gs_rehearsal_t *outlines_rehearsal(const gs_fleet_t *fleet)
{
    return &gs_network_of(fleet)->coach.rehearsal;
}

static const gs_tally_t *outlines_tally(const gs_fleet_t *fleet, uint32_t label, uint16_t board)
{
    return gs_tallies_of(&gs_bursts_of(fleet)->tallies, label, board);
}

/* --- the table -------------------------------------------------------------------------------------------------- */

/* An outline ends with the first withdrawal from its tally, since it may describe those samples. */
static bool outlines_is_valid(const gs_fleet_t *fleet, uint32_t label, const gs_outline_t *outline)
{
    const gs_tally_t *tally = outlines_tally(fleet, label, outline->board);
    return outline->version > 0 && outline->version <= tally->version && tally->count > 0 &&
           outline->withdrawals == tally->withdrawals;
}

static gs_outline_t *outlines_find(const gs_fleet_t *fleet, uint32_t label, uint16_t board)
{
    const gs_rehearsal_t *rehearsal = outlines_rehearsal(fleet);
    for (uint32_t place = 0; place < rehearsal->places; ++place) {
        gs_outline_t *outline = gs_rehearsal_outline(rehearsal, label, place);
        if (outline->board == board && outlines_is_valid(fleet, label, outline)) {
            return outline;
        }
    }
    return NULL;
}

/* If most of an outline's samples were replaced and its teacher left before renewing it, it would bring old answers back. */
gs_outline_t *gs_outlines_of(const gs_fleet_t *fleet, uint32_t label, const gs_tally_t *tally)
{
    gs_outline_t *outline = tally->count > 0 ? outlines_find(fleet, label, tally->board) : NULL;
    if (!outline) {
        return NULL;
    }
    const uint32_t kept = tally->count - gs_min_u32(tally->version - outline->version, tally->count);
    return 2 * kept >= gs_min_u32(outline->count, tally->count) ? outline : NULL;
}

/* Return the first place of a class from `place` on that has no valid outline, or the number of places. */
static uint32_t outlines_find_free(const gs_fleet_t *fleet, uint32_t label, uint32_t place)
{
    const gs_rehearsal_t *rehearsal = outlines_rehearsal(fleet);
    while (place < rehearsal->places &&
           outlines_is_valid(fleet, label, gs_rehearsal_outline(rehearsal, label, place))) {
        ++place;
    }
    return place;
}

/* The journal has the outlines as they were when a round began, and rounds follow each other at once. */
static bool outlines_are_in_use(const gs_fleet_t *fleet)
{
    return gs_bursts_of(fleet)->phase == GS_BURST_TRAINING &&
           gs_plan_has(&gs_network_of(fleet)->coach.plan, GS_PLAN_REHEARSES);
}

/* Members balance in ordinary bursts, which must not hold outlines up: a teacher may be switched off right afterwards. */
static bool outlines_is_drawn_from(const gs_fleet_t *fleet, const gs_outline_t *outline)
{
    return outline->absent > 0 && fleet->node.phase == GS_PHASE_TRAIN &&
           gs_plan_has(&gs_network_of(fleet)->coach.plan, GS_PLAN_BALANCES);
}

static void outlines_store(gs_fleet_t *fleet, gs_outline_t *outline)
{
    gs_network_t *network = gs_network_of(fleet);
    outline->absent = 0;
    network->has_noted_absent = false;
    (void)gs_keep_write_record(&fleet->keep, GS_RECORD_OUTLINE, outline, gs_outline_bytes(fleet->config));
}

/* Return the place in the table for a record of the image with this `model`, or NULL if there is none. */
static gs_outline_t *outlines_place_of(const gs_fleet_t *fleet, const uint8_t *data, size_t len, uint32_t model,
                                       uint32_t *label)
{
    const gs_rehearsal_t *rehearsal = outlines_rehearsal(fleet);
    if (len != gs_outline_bytes(fleet->config)) {
        return NULL;
    }
    const uint32_t place = data[offsetof(gs_outline_t, place)];
    *label = gs_tallies_label(&gs_bursts_of(fleet)->tallies, gs_load_u32(data) ^ model ^ fleet->fleet.model);
    const bool has_place = *label < fleet->config->model.classes && place < rehearsal->places;
    return has_place ? gs_rehearsal_outline(rehearsal, *label, place) : NULL;
}

void gs_outlines_read_record(gs_fleet_t *fleet, const uint8_t *data, size_t len, uint32_t model)
{
    uint32_t label;
    gs_outline_t *outline = outlines_place_of(fleet, data, len, model, &label);
    if (outline) {
        memcpy(outline, data, len);
        outline->key ^= model ^ fleet->fleet.model;
        outline->absent = 0;
    }
}

bool gs_outlines_need_record(const gs_fleet_t *fleet, const uint8_t *data, size_t len)
{
    uint32_t label;
    const gs_outline_t *outline = outlines_place_of(fleet, data, len, fleet->fleet.model, &label);
    return outline && memcmp(outline, data, offsetof(gs_outline_t, absent)) == 0 &&
           outlines_is_valid(fleet, label, outline);
}

static uint32_t outlines_item_of(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    const gs_fleet_t *fleet = ctx;
    uint32_t label;
    if (kind != GS_RECORD_OUTLINE || !outlines_place_of(fleet, data, len, fleet->fleet.model, &label)) {
        return GS_LOG_NO_ITEM;
    }
    return label * outlines_rehearsal(fleet)->places + data[offsetof(gs_outline_t, place)];
}

static void outlines_store_item(void *ctx, uint32_t item)
{
    gs_fleet_t *fleet = ctx;
    const gs_rehearsal_t *rehearsal = outlines_rehearsal(fleet);
    const uint32_t label = item / rehearsal->places;
    const gs_outline_t *outline = gs_rehearsal_outline(rehearsal, label, item % rehearsal->places);
    if (outlines_is_valid(fleet, label, outline)) {
        (void)gs_keep_write_record(&fleet->keep, GS_RECORD_OUTLINE, outline, gs_outline_bytes(fleet->config));
    }
}

void gs_outlines_add_missing(gs_fleet_t *fleet)
{
    const uint32_t count = fleet->config->model.classes * outlines_rehearsal(fleet)->places;
    gs_log_add_missing(&fleet->keep.log, &(gs_log_items_t){fleet, count, outlines_item_of, outlines_store_item});
}

/* When a board is replaced, its tally moves to the number of its predecessors, and its outline has to follow. */
static void outlines_follow_heirs(gs_fleet_t *fleet, uint32_t label)
{
    const gs_rehearsal_t *rehearsal = outlines_rehearsal(fleet);
    for (uint32_t place = 0; place < rehearsal->places; ++place) {
        gs_outline_t *outline = gs_rehearsal_outline(rehearsal, label, place);
        const gs_tally_t *left = outlines_tally(fleet, label, gs_heirs_predecessors_of(outline->board));
        const gs_tally_t *heir = outlines_tally(fleet, label, outline->board);
        if (left->mark == GS_TALLY_INHERITED && outline->version > 0 && outline->count > heir->count &&
            outline->withdrawals == heir->withdrawals && !outlines_find(fleet, label, left->board)) {
            outline->board = left->board;
            outline->version = left->version;
            outline->withdrawals = left->withdrawals;
            outlines_store(fleet, outline);
        }
    }
}

/* --- asking ----------------------------------------------------------------------------------------------------- */

/* Whether this board should fetch a tally's outline, because it has room for one, or holds one that is outdated. */
static bool outlines_is_lacking(const gs_fleet_t *fleet, uint32_t label, const gs_tally_t *tally)
{
    if (tally->count < GS_OUTLINE_SAMPLES_MIN || tally->is_local) {
        return false;
    }
    const gs_outline_t *held = outlines_find(fleet, label, tally->board);
    if (!held) {
        return outlines_find_free(fleet, label, 0) < outlines_rehearsal(fleet)->places;
    }
    const uint32_t news = tally->version - held->version;
    const bool has_news = news >= OUTLINES_NEWS_MIN && news >= gs_min_u32(held->count / 3u, OUTLINES_NEWS_MAX);
    const bool has_other_size = 2u * tally->count >= 3u * held->count || 3u * tally->count <= 2u * held->count;
    return tally->mark != GS_TALLY_INHERITED && (has_news || has_other_size);
}

/* Add the outlines that a class lacks and has room for to the request in `message`. Returns its new number of items. */
static uint32_t outlines_list_lacking(gs_fleet_t *fleet, uint32_t label, uint32_t items, uint32_t items_max)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t teachers = fleet->config->bursts.teachers;
    uint32_t place = outlines_find_free(fleet, label, 0);
    uint32_t first = bursts->outlines.requests;
    for (uint32_t slot = 0; slot < teachers; ++slot) { /* Among many teachers, the asked one must not be left out. */
        const gs_tally_t *tally = gs_tallies_at(&bursts->tallies, label, slot);
        first = tally->board == bursts->outlines.source && outlines_is_lacking(fleet, label, tally) ? slot : first;
    }
    for (uint32_t i = 0; i < teachers && items < items_max; ++i) {
        const gs_tally_t *tally = gs_tallies_at(&bursts->tallies, label, (first + i) % teachers);
        const gs_outline_t *held = outlines_find(fleet, label, tally->board);
        if (outlines_is_lacking(fleet, label, tally) && (held || place < outlines_rehearsal(fleet)->places)) {
            const outlines_item_t item = {held ? held->version : 0, tally->board, (uint16_t)label};
            memcpy(bursts->radio.message + GS_BURST_HEAD_BYTES + sizeof item * items++, &item, sizeof item);
            place = held ? place : outlines_find_free(fleet, label, place + 1);
        }
    }
    return items;
}

/* Each request begins with another class and teacher, so that outlines which nobody has cannot block the others. */
static void outlines_ask(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_outlines_t *outlines = &bursts->outlines;
    const uint32_t classes = fleet->config->model.classes;
    const uint32_t fitting = (gs_bursts_room(fleet->config) - GS_BURST_HEAD_BYTES) / sizeof(outlines_item_t);
    uint32_t items = 0;
    for (uint32_t i = 0; i < classes; ++i) {
        const uint32_t label = (i + outlines->requests) % classes;
        items = outlines_list_lacking(fleet, label, items, gs_min_u32(fitting, OUTLINES_ITEMS_MAX));
    }
    outlines->tries = items ? (uint8_t)(outlines->tries - 1) : 0;
    if (items) {
        ++outlines->requests;
        outlines->asked_ms = gs_fleet_now(fleet);
        gs_store_u16(bursts->radio.message, GS_BURST_ASK_OUTLINES);
        gs_bursts_send_paid(fleet, outlines->source, GS_BURST_HEAD_BYTES + sizeof(outlines_item_t) * items);
    }
}

void gs_outlines_meet(gs_fleet_t *fleet, const gs_frame_t *frame)
{
    gs_outlines_t *outlines = &gs_bursts_of(fleet)->outlines;
    if (outlines_rehearsal(fleet)->places > 0 && gs_bursts_is_addressee(fleet, frame)) {
        outlines->source = frame->src;
        outlines->tries = frame->payload[0] != GS_BURST_NOTICE ? OUTLINES_TRIES : outlines->tries ? outlines->tries : 1;
    }
}

/* Note which outlines are lacking, and return one of their teachers at random. */
static uint16_t outlines_survey(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_outlines_t *outlines = &bursts->outlines;
    const uint32_t teachers = fleet->config->bursts.teachers;
    uint32_t lacking = 0;
    uint32_t greatest = 0;
    uint16_t teacher = 0;
    for (uint32_t slot = 0; slot < fleet->config->model.classes * teachers; ++slot) {
        const gs_tally_t *tally = gs_tallies_at(&bursts->tallies, 0, slot);
        if (outlines_is_lacking(fleet, slot / teachers, tally)) {
            const uint32_t hash = gs_around_place_of((uint16_t)(tally->board + outlines->probes));
            teacher = hash >= greatest ? tally->board : teacher;
            greatest = hash >= greatest ? hash : greatest;
            lacking += tally->crc;
        }
    }
    outlines->probes = lacking == outlines->lacking ? outlines->probes : 0;
    outlines->lacking = lacking;
    return teacher;
}

/* A probe asks a board for its notice, and the request for outlines follows once that has come.
   Every second probe goes towards a teacher, and the others to all boards in turn, which may hold copies. */
static void outlines_probe(gs_fleet_t *fleet)
{
    gs_outlines_t *outlines = &gs_bursts_of(fleet)->outlines;
    const gs_around_t *around = &fleet->around;
    uint16_t board = gs_routes_next_hop(fleet, outlines_survey(fleet));
    if (outlines->probes % 2 == 1 && around->count > 0) {
        board = around->others[(fleet->id + outlines->probes / 2) % around->count].id;
    }
    ++outlines->probes;
    outlines->probed_ms = gs_fleet_now(fleet);
    if (outlines->lacking && gs_around_has(around, board) && fleet->config->policy != GS_POLICY_LOCAL &&
        (!fleet->gossip->host.is_confined || gs_fleet_is_neighbour(fleet, board))) {
        gs_gossip_pay(fleet->gossip, gs_bursts_ask_for_notice(fleet, board));
    }
}

void gs_outlines_search_again(gs_fleet_t *fleet, uint16_t board)
{
    (void)board;
    gs_bursts_of(fleet)->outlines.probes = 0;
}

void gs_outlines_work(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_outlines_t *outlines = &bursts->outlines;
    if (outlines->followed != bursts->tallies.census.digest) {
        outlines->followed = bursts->tallies.census.digest;
        for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
            outlines_follow_heirs(fleet, label);
        }
        (void)outlines_survey(fleet);
    }
    const uint32_t least_ms = fleet->visit.is_on && !bursts->call.is_on ? OUTLINES_VISIT_PAUSE_MS : OUTLINES_PAUSE_MS;
    const bool is_calm = bursts->call.is_on || gs_fleet_since(fleet, bursts->news_ms) >= least_ms;
    const uint32_t pause_ms = gs_gossip_stretch(fleet->gossip, least_ms);
    if (!is_calm || outlines_are_in_use(fleet) || gs_fleet_since(fleet, outlines->asked_ms) < pause_ms) {
        return;
    }
    const uint32_t doublings = gs_min_u32(outlines->probes / OUTLINES_PROBES_PER_DOUBLING, OUTLINES_DOUBLINGS_MAX);
    if (outlines->tries > 0) {
        outlines_ask(fleet);
    } else if (outlines->lacking && !bursts->call.is_on &&
               gs_fleet_since(fleet, outlines->probed_ms) >= pause_ms << doublings) {
        outlines_probe(fleet);
    }
}

/* --- answering -------------------------------------------------------------------------------------------------- */

bool gs_outlines_may_be_asked(const gs_fleet_t *fleet, uint32_t lost)
{
    const uint32_t wait_ms = (1 + lost) * (OUTLINES_PAUSE_MS + GS_BURST_TRIP_MS);
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return bursts->samples > 0 && outlines_rehearsal(fleet)->places > 0 && bursts->radio.has_served &&
           gs_fleet_since(fleet, bursts->radio.served_ms) < gs_gossip_stretch(fleet->gossip, wait_ms);
}

/* A lesson that is not yet in the tally could be undone without a withdrawal, and would then stay in an outline. */
static bool outlines_is_published(gs_tallies_t *tallies, uint32_t label)
{
    const gs_tally_t *published = gs_tallies_count(tallies, label);
    return published->lessons == tallies->draft->lessons;
}

/* Write an outline for a message, and return whether this board has a newer one than the item. It makes its own afresh. */
static bool outlines_write(const gs_fleet_t *fleet, const outlines_item_t *item, uint8_t *out)
{
    const gs_tally_t *tally = outlines_tally(fleet, item->label, item->board);
    const gs_outline_t *held = outlines_find(fleet, item->label, item->board);
    if (tally->is_local && tally->version > item->version &&
        outlines_is_published(&gs_bursts_of(fleet)->tallies, item->label)) {
        const gs_outline_t head = {tally->key, tally->version, tally->board, tally->count, tally->withdrawals, 0, 0};
        memcpy(out, &head, sizeof head);
        return gs_outline_make(&fleet->keep, item->label, gs_bursts_of(fleet)->outlines.scratch, out + sizeof head) >=
               GS_OUTLINE_SAMPLES_MIN;
    }
    if (!held || held->version <= item->version) {
        return false;
    }
    memcpy(out, held, gs_outline_bytes(fleet->config));
    memset(out + offsetof(gs_outline_t, place), 0, sizeof *held - offsetof(gs_outline_t, place));
    return true;
}

bool gs_outlines_answer(gs_fleet_t *fleet, const gs_frame_t *frame)
{
    uint8_t *message = gs_bursts_of(fleet)->radio.message;
    const size_t outline_bytes = gs_outline_bytes(fleet->config);
    const size_t room = gs_min_u32(gs_bursts_room(fleet->config), OUTLINES_MESSAGE_BYTES);
    outlines_item_t item;
    if ((frame->len - GS_BURST_HEAD_BYTES) % sizeof item) {
        return false;
    }
    uint32_t messages_left = outlines_rehearsal(fleet)->places ? OUTLINES_ANSWERS : 0;
    size_t len = GS_BURST_HEAD_BYTES;
    for (size_t at = GS_BURST_HEAD_BYTES; at < frame->len && messages_left > 0; at += sizeof item) {
        memcpy(&item, frame->payload + at, sizeof item);
        if (item.label >= fleet->config->model.classes) {
            return false;
        }
        len += outlines_write(fleet, &item, message + len) ? outline_bytes : 0;
        if (len > GS_BURST_HEAD_BYTES && (len + outline_bytes > room || at + sizeof item == frame->len)) {
            gs_store_u16(message, GS_BURST_OUTLINES);
            gs_bursts_send_paid(fleet, frame->src, len);
            len = GS_BURST_HEAD_BYTES;
            --messages_left;
        }
    }
    return true;
}

/* --- taking the answer ------------------------------------------------------------------------------------------ */

static bool outlines_take_one(gs_fleet_t *fleet, const gs_frame_t *frame, const uint8_t *data)
{
    const gs_rehearsal_t *rehearsal = outlines_rehearsal(fleet);
    gs_outline_t head;
    memcpy(&head, data, sizeof head);
    const uint32_t label = gs_tallies_label(&gs_bursts_of(fleet)->tallies, head.key);
    if (label >= fleet->config->model.classes) {
        return false;
    }
    const gs_outline_t *held = outlines_find(fleet, label, head.board);
    const uint32_t place = held ? held->place : outlines_find_free(fleet, label, 0);
    if (place < rehearsal->places && head.version > (held ? held->version : 0) &&
        outlines_is_valid(fleet, label, &head) && !outlines_tally(fleet, label, head.board)->is_local &&
        !outlines_are_in_use(fleet) && !outlines_is_drawn_from(fleet, gs_rehearsal_outline(rehearsal, label, place))) {
        gs_outline_t *outline = memcpy(gs_rehearsal_outline(rehearsal, label, place), data, rehearsal->outline_bytes);
        outline->place = (uint8_t)place;
        outlines_store(fleet, outline);
        gs_outlines_meet(fleet, frame);
    }
    return true;
}

bool gs_outlines_take(gs_fleet_t *fleet, const gs_frame_t *frame)
{
    const size_t outline_bytes = gs_outline_bytes(fleet->config);
    bool is_valid = (frame->len - GS_BURST_HEAD_BYTES) % outline_bytes == 0;
    for (size_t at = GS_BURST_HEAD_BYTES; is_valid && at < frame->len; at += outline_bytes) {
        is_valid = outlines_take_one(fleet, frame, frame->payload + at);
    }
    return is_valid;
}
