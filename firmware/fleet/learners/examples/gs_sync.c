#include "gs_sync.h"

#include "../../board/gs_fleet_board.h"
#include "../../services/gs_seal.h"
#include "gs_crc.h"

#define RETRY_MS 600u /* before a board pulls from another neighbour */
#define LOOK_MS 250u
#define VOUCH_MS 10000u /* from the first voucher until the others count as absent */
#define HAS_ROOM 2u     /* the usual round of a frame */
#define LACKS_ROOM 3u   /* the round if its sender had no room for a copy, and needs the removals first */
#define BURST 8u        /* entries per answer, and their bytes: both fit a default inbox */
#define BURST_BYTES 3072u

/* Every message begins with its kind and its flags. */
enum { SUMMARY = 1, ENTRY, HELD };
enum { ASKS = 1, PULLS = 2 };    /* of SUMMARY: answer with yours; and send entries before */
enum { QUIET = 1, UNASKED = 2 }; /* of ENTRY */
#define SOURCE_BYTES 14u         /* in SUMMARY: u16 board, u32 life, u32 have, u32 digest */
#define RANGE_BYTES 16u          /* ENTRY and HELD begin with kind, flags, u16 board, u32 life, u32 after, u32 upto */
#define ENTRY_BYTES 21u          /* then u32 replaces, u8 label; the features follow. HELD goes on with u32 CRCs. */
#define NAME_BYTES 4u            /* behind the features of an entry that is set aside */
#define SUMMARY_BYTES (2u + SOURCE_BYTES * GS_SOURCES_MAX)
#define HELD_MAX ((SUMMARY_BYTES - RANGE_BYTES) / 4)

enum { HEARD, SAID, SEALED, PLACES, FRAGMENTS, SYNC_PARTS };

static size_t message_bytes(const gs_config_t *config)
{
    const size_t longest_entry = ENTRY_BYTES + config->row_bytes + NAME_BYTES;
    return longest_entry > SUMMARY_BYTES ? longest_entry : SUMMARY_BYTES;
}

static uint32_t fragment_places(const gs_config_t *config)
{
    return message_bytes(config) + GS_SEAL_BYTES > gs_wire_room(config->mtu, true) ? config->reassembly : 0;
}

static size_t list_sync_parts(const gs_config_t *config, size_t parts[SYNC_PARTS])
{
    parts[HEARD] = message_bytes(config);
    parts[SEALED] = parts[HEARD] + GS_SEAL_BYTES;
    parts[SAID] = GS_HEADER_BYTES + parts[SEALED] + GS_TAG_BYTES;
    parts[PLACES] = fragment_places(config) * sizeof(gs_place_t);
    parts[FRAGMENTS] = fragment_places(config) * parts[SEALED];
    return gs_parts_align(parts, SYNC_PARTS);
}

size_t gs_sync_bytes(const gs_config_t *config)
{
    size_t parts[SYNC_PARTS];
    return list_sync_parts(config, parts);
}

/* --- saying ----------------------------------------------------------------------------------------------------- */

/* Send so many bytes of `said`. Once they are sealed, the frames are packed in their place, so the message is gone afterwards. */
static void say(gs_sync_t *sync, uint16_t to, size_t len)
{
    const uint32_t round = sync->has_refused_copy ? LACKS_ROOM : HAS_ROOM;
    const gs_frame_t way = {.type = GS_MESSAGE_LEDGER, .src = sync->fleet->id, .dst = to, .round = round};
    const size_t bytes = gs_seal_close(sync->fleet, &sync->fleet->key, &way, sync->said, len, sync->sealed);
    gs_seal_send_fragments(sync->fleet, way, sync->sealed, bytes, sync->said);
}

/* Write the summary into `said`; returns its bytes. */
static size_t write_summary(gs_sync_t *sync, uint8_t flags)
{
    uint8_t *out = sync->said;
    *out++ = SUMMARY;
    *out++ = flags;
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        const gs_source_t *source = &sync->ledger->sources[slot];
        if (source->have) {
            gs_store_u16(out, source->board);
            gs_store_u32(out + 2, source->life);
            gs_store_u32(out + 6, source->have);
            gs_store_u32(out + 10, gs_ledger_digest(sync->ledger, slot, source->have));
            out += SOURCE_BYTES;
        }
    }
    return (size_t)(out - sync->said);
}

static void say_summary(gs_sync_t *sync, uint16_t to, uint8_t flags)
{
    say(sync, to, write_summary(sync, flags));
}

static void put_range(gs_sync_t *sync, uint8_t kind, uint8_t slot, uint32_t after, uint32_t upto)
{
    sync->said[0] = kind;
    sync->said[1] = 0;
    gs_store_u16(sync->said + 2, sync->ledger->sources[slot].board);
    gs_store_u32(sync->said + 4, sync->ledger->sources[slot].life);
    gs_store_u32(sync->said + 8, after);
    gs_store_u32(sync->said + 12, upto);
}

static void say_entry(gs_sync_t *sync, uint16_t to, const gs_entry_t *entry, uint8_t flags)
{
    const gs_offer_t offer = gs_ledger_offer(sync->ledger, entry);
    const size_t row_bytes = sync->fleet->config->row_bytes;
    put_range(sync, ENTRY, entry->source, offer.after, offer.version);
    sync->said[1] = (uint8_t)(flags | (offer.quiet ? QUIET : 0));
    gs_store_u32(sync->said + RANGE_BYTES, offer.replaces);
    sync->said[RANGE_BYTES + 4] = offer.label;
    memcpy(sync->said + ENTRY_BYTES, offer.features, row_bytes);
    gs_store_u32(sync->said + ENTRY_BYTES + row_bytes, offer.name);
    say(sync, to, ENTRY_BYTES + row_bytes + (offer.label == GS_ASIDE ? NAME_BYTES : 0));
}

/* List a source's entries above `after` and up to `upto`, in as many messages as that takes. */
static void say_held(gs_sync_t *sync, uint16_t to, uint8_t slot, uint32_t after, uint32_t upto)
{
    while (after < upto) {
        uint32_t count = 0;
        uint32_t last = after;
        for (const gs_entry_t *entry;
             count < HELD_MAX && (entry = gs_ledger_next(sync->ledger, slot, last)) && entry->version <= upto;) {
            gs_store_u32(sync->said + RANGE_BYTES + 4 * count++, entry->crc);
            last = entry->version;
        }
        last = count == HELD_MAX ? last : upto;
        put_range(sync, HELD, slot, after, last);
        say(sync, to, RANGE_BYTES + 4 * count);
        after = last;
    }
}

/* --- hearing ---------------------------------------------------------------------------------------------------- */

/* How a neighbour's ledger compares with this one. */
typedef struct {
    uint32_t have[GS_SOURCES_MAX]; /* its own, by this ledger's slots; UINT32_MAX: it has no room for the source */
    uint64_t differs;              /* a bit per slot: it holds other entries up to there */
    bool has_more;
    bool may_have_copies; /* that this ledger lacks */
} compared_t;

static void compare(const gs_ledger_t *ledger, const uint8_t *sources, uint32_t count, compared_t *theirs)
{
    uint64_t admits_below = 0; /* as gs_ledger_room decides over there */
    memset(theirs, 0, sizeof *theirs);
    for (const uint8_t *at = sources; at < sources + SOURCE_BYTES * count; at += SOURCE_BYTES) {
        const uint16_t board = gs_load_u16(at);
        const uint32_t life = gs_load_u32(at + 2);
        const uint32_t have = gs_load_u32(at + 6);
        const uint32_t digest = gs_load_u32(at + 10);
        const uint64_t key = digest ? gs_source_key(board, life) : UINT64_MAX;
        const uint8_t slot = gs_ledger_find(ledger, board, life);
        admits_below = key > admits_below ? key : admits_below;
        const bool has_more = slot == GS_NO_SOURCE ? gs_ledger_room(ledger, board, life, digest != 0) != GS_NO_SOURCE
                                                   : have > ledger->sources[slot].have;
        theirs->has_more |= has_more;
        theirs->may_have_copies |= has_more && have > GS_COPIES_ABOVE;
        if (slot == GS_NO_SOURCE) {
            continue;
        }
        theirs->have[slot] = have;
        if (have <= ledger->sources[slot].have && gs_ledger_digest(ledger, slot, have) != digest) {
            theirs->differs |= (uint64_t)1 << slot;
        }
    }
    for (uint8_t slot = 0; count == GS_SOURCES_MAX && slot < GS_SOURCES_MAX; ++slot) {
        const gs_source_t *source = &ledger->sources[slot];
        if (!theirs->have[slot] &&
            (!gs_ledger_next(ledger, slot, 0) || gs_source_key(source->board, source->life) > admits_below)) {
            theirs->have[slot] = UINT32_MAX;
        }
    }
}

static uint32_t entries_per_answer(const gs_sync_t *sync)
{
    const uint32_t fit = BURST_BYTES / (ENTRY_BYTES + sync->fleet->config->row_bytes);
    return fit < BURST ? fit : BURST;
}

/* The next entry of a source that a neighbour lacks, if that is a copy. */
static const gs_entry_t *next_copy(const gs_ledger_t *ledger, uint8_t slot, uint32_t after)
{
    const gs_entry_t *next = gs_ledger_next(ledger, slot, after);
    return next && gs_ledger_is_copy(next) ? next : NULL;
}

static bool lacks_copies(const gs_ledger_t *ledger, const compared_t *theirs)
{
    uint8_t slot = 0;
    while (slot < GS_SOURCES_MAX && !next_copy(ledger, slot, theirs->have[slot])) {
        ++slot;
    }
    return slot < GS_SOURCES_MAX;
}

/* While removals are pending, copies count as unasked, so that they push nothing out of a store that only seems to be full. */
static void send_copies(gs_sync_t *sync, uint16_t to, const compared_t *theirs)
{
    uint32_t entries = entries_per_answer(sync);
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        const gs_entry_t *copy = next_copy(sync->ledger, slot, theirs->have[slot]);
        for (; copy && entries > 0; copy = next_copy(sync->ledger, slot, copy->version), --entries) {
            say_entry(sync, to, copy, theirs->differs ? UNASKED : 0);
        }
    }
}

/* Tell a neighbour of removals, and on request of new entries; returns whether it lacks either. Entries wait until both agree
   on removals, or they could push samples out of a store that only seems to be full. */
static bool help(gs_sync_t *sync, uint16_t to, const compared_t *theirs, bool pulls)
{
    const gs_ledger_t *ledger = sync->ledger;
    uint32_t entries = !pulls || theirs->differs ? 0 : entries_per_answer(sync);
    uint32_t lists = BURST;
    bool lacks = theirs->differs != 0;
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        const uint32_t have = ledger->sources[slot].have;
        const bool differs = theirs->differs >> slot & 1;
        const gs_entry_t *next = gs_ledger_next(ledger, slot, theirs->have[slot]);
        lacks |= theirs->have[slot] < have;
        if (lists > 0 && (differs || (!next && theirs->have[slot] < have))) {
            say_held(sync, to, slot, differs ? 0 : theirs->have[slot], next ? theirs->have[slot] : have);
            --lists;
        }
        for (; next && entries > 0; next = gs_ledger_next(ledger, slot, next->version), --entries) {
            say_entry(sync, to, next, 0);
        }
    }
    return lacks;
}

/* Answer a neighbour's summary; returns whether it lacks anything. Copies go before removals, or a board would drop the originals
   first, and lack those samples if the contact then broke off. */
static bool answer(gs_sync_t *sync, const gs_frame_t *frame, const compared_t *theirs, bool pulls)
{
    const bool are_copies_due = lacks_copies(sync->ledger, theirs);
    /* A board that pulls always gets an answer, or two boards could wait for each other. */
    if (frame->round >= LACKS_ROOM || !(are_copies_due || (theirs->may_have_copies && !pulls))) {
        return help(sync, frame->src, theirs, pulls);
    }
    if (pulls) {
        send_copies(sync, frame->src, theirs);
    }
    return true;
}

/* The digest is a sum, because boards keep the sources in different slots. */
static void report_changes(gs_sync_t *sync)
{
    if (sync->changes == sync->ledger->changes) {
        return;
    }
    sync->changes = sync->ledger->changes;
    const size_t len = write_summary(sync, 0);
    uint32_t digest = 0;
    for (size_t at = 2; at < len; at += SOURCE_BYTES) {
        digest += gs_crc32(0, sync->said + at, SOURCE_BYTES);
    }
    gs_topic_update(&sync->topic, digest);
}

/* A board pulls from one neighbour at a time, for as long as that brings something. In a crowd, the answer takes longer, and
   asking another one too early would fetch the same entries twice. */
static bool may_pull(const gs_sync_t *sync, uint16_t from)
{
    return gs_fleet_now(sync->fleet) - sync->pulled_ms >= gs_gossip_stretch(sync->fleet->gossip, RETRY_MS) ||
           (from == sync->pulled_from && sync->ledger->changes != sync->pulled_at);
}

/* The boards that are there, except `count` of them. */
static uint64_t present_boards(const gs_sync_t *sync, const uint16_t *except, uint32_t count)
{
    const gs_around_t *around = &sync->fleet->around;
    uint64_t boards = 0;
    for (const gs_other_t *other = around->others; other < around->others + around->count; ++other) {
        boards |= other->is_here ? gs_ledger_bit(other->id) : 0;
    }
    while (count > 0) {
        boards &= ~gs_ledger_bit(except[--count]);
    }
    return boards;
}

/* A neighbour also speaks for the boards farther away, whose entries come through the neighbours. */
static void add_voucher(gs_sync_t *sync, uint16_t board)
{
    uint16_t ids[GS_FLEET_PEERS_MAX];
    const uint32_t count = gs_fleet_neighbours(sync->fleet, ids);
    sync->vouched_ms = sync->vouchers ? sync->vouched_ms : gs_fleet_now(sync->fleet);
    sync->vouchers |= gs_ledger_bit(board) | present_boards(sync, ids, count);
}

void gs_sync_vouch(gs_sync_t *sync)
{
    if (!sync->ledger->is_vouched && sync->vouchers &&
        (gs_ledger_knows_only(sync->ledger, sync->vouchers) ||
         gs_fleet_now(sync->fleet) - sync->vouched_ms >= VOUCH_MS)) {
        gs_ledger_vouch(sync->ledger, sync->vouchers);
    }
}

bool gs_sync_has_caught_up(const gs_sync_t *sync)
{
    return sync->vouchers && gs_fleet_now(sync->fleet) - sync->vouched_ms >= VOUCH_MS &&
           sync->changes == sync->ledger->changes && gs_topic_is_settled(&sync->topic);
}

static void hear_summary(gs_sync_t *sync, const gs_frame_t *frame, uint32_t count)
{
    const uint16_t from = frame->src;
    const uint8_t flags = sync->heard[1];
    compared_t theirs;
    report_changes(sync);
    compare(sync->ledger, sync->heard + 2, count, &theirs);
    const bool agrees = !answer(sync, frame, &theirs, flags & PULLS) && !theirs.has_more;
    gs_topic_hear(&sync->topic, from, agrees);
    if (agrees && (!sync->ledger->is_vouched || !sync->vouchers)) {
        add_voucher(sync, from);
    }
    if (theirs.has_more && may_pull(sync, from)) {
        sync->pulled_ms = gs_fleet_now(sync->fleet);
        sync->pulled_at = sync->ledger->changes;
        sync->pulled_from = from;
        say_summary(sync, from, PULLS);
        sync->has_refused_copy = false;
    } else if (flags) {
        say_summary(sync, from, 0);
    }
}

static bool hear_range(gs_sync_t *sync, uint16_t from, size_t len)
{
    const gs_config_t *config = sync->fleet->config;
    const uint8_t *heard = sync->heard;
    gs_offer_t offer = {.board = gs_load_u16(heard + 2),
                        .life = gs_load_u32(heard + 4),
                        .after = gs_load_u32(heard + 8),
                        .version = gs_load_u32(heard + 12)};
    if (offer.after >= offer.version) {
        return false;
    }
    if (heard[0] == HELD && len % 4 == 0 && heard[1] == 0) {
        const uint32_t count = (uint32_t)(len - RANGE_BYTES) / 4;
        const bool holds_all = gs_ledger_restrict(sync->ledger, offer.board, offer.life, offer.after, offer.version,
                                                  heard + RANGE_BYTES, count);
        const uint8_t slot = gs_ledger_find(sync->ledger, offer.board, offer.life);
        if (!holds_all && slot != GS_NO_SOURCE) { /* it has not heard of a removal */
            const uint32_t have = sync->ledger->sources[slot].have;
            say_held(sync, from, slot, offer.after, have < offer.version ? have : offer.version);
        }
        return true;
    }
    const size_t name_at = ENTRY_BYTES + config->row_bytes;
    const bool is_aside = len == name_at + NAME_BYTES;
    if (heard[0] != ENTRY || (len != name_at && !is_aside) || heard[1] > (QUIET | UNASKED)) {
        return false;
    }
    offer.replaces = gs_load_u32(heard + RANGE_BYTES);
    offer.label = heard[RANGE_BYTES + 4];
    offer.quiet = heard[1] & QUIET;
    offer.features = heard + ENTRY_BYTES;
    offer.name = is_aside ? gs_load_u32(heard + name_at) : 0;
    if ((is_aside ? offer.label != GS_ASIDE : offer.label >= config->model.classes) ||
        offer.replaces >= offer.version) {
        return false;
    }
    if (!(heard[1] & UNASKED) || sync->ledger->held < config->shard_max ||
        gs_ledger_has_twin(sync->ledger, &offer)) { /* see `help` */
        gs_ledger_take(sync->ledger, &offer);
    } else if (gs_ledger_is_copy(&(gs_entry_t){.version = offer.version, .replaces = offer.replaces})) {
        sync->has_refused_copy = true;
    }
    return true;
}

/* Returns whether the message makes sense. */
static bool hear_message(gs_sync_t *sync, const gs_frame_t *frame, size_t len)
{
    if (len < 2 || sync->heard[0] != SUMMARY) {
        return len >= RANGE_BYTES && hear_range(sync, frame->src, len);
    }
    if (len > SUMMARY_BYTES || (len - 2) % SOURCE_BYTES || sync->heard[1] > PULLS) {
        return false;
    }
    hear_summary(sync, frame, (uint32_t)(len - 2) / SOURCE_BYTES);
    return true;
}

/* A board whose number another one has, too, stays out of it. */
static bool is_silenced(const gs_sync_t *sync)
{
    return sync->fleet->shown.trouble & GS_TROUBLE_TWIN || !sync->fleet->port.aead;
}

bool gs_sync_hear(gs_sync_t *sync, const uint8_t *bytes, size_t len)
{
    gs_fleet_t *fleet = sync->fleet;
    gs_frame_t frame;
    const uint8_t *sealed;
    size_t sealed_len;
    if (is_silenced(sync) || gs_wire_parse(&frame, bytes, len, &fleet->key) || frame.dst != fleet->id ||
        frame.src == fleet->id || frame.src == GS_COORDINATOR ||
        (fleet->fleet.links && !gs_fleet_is_neighbour(fleet, frame.src))) {
        return false;
    }
    const gs_take_t taken = gs_reassembly_take(&sync->fragments, &frame, &sealed, &sealed_len);
    if (taken != GS_TAKE_COMPLETE) {
        return taken == GS_TAKE_MORE;
    }
    const size_t opened =
        gs_seal_open(sync->fleet, &sync->fleet->key, &frame, sealed, sealed_len, sync->heard, sync->message_bytes);
    if (frame.type != GS_MESSAGE_LEDGER || !hear_message(sync, &frame, opened)) {
        sync->nonsense_ms = gs_fleet_now(fleet);
        gs_fleet_set_trouble(fleet, GS_TROUBLE_NONSENSE, true);
        return false;
    }
    (void)gs_around_hear(&fleet->around, frame.src, gs_fleet_now(fleet));
    return true;
}

/* --- work ------------------------------------------------------------------------------------------------------- */

void gs_sync_announce(gs_sync_t *sync, const gs_entry_t *entry)
{
    uint16_t ids[GS_FLEET_PEERS_MAX];
    const uint32_t count = entry->source == GS_DRAFTS || is_silenced(sync) ? 0 : gs_fleet_neighbours(sync->fleet, ids);
    for (uint32_t i = 0; i < count; ++i) {
        say_entry(sync, ids[i], entry, UNASKED);
    }
}

void gs_sync_announce_forgotten(gs_sync_t *sync, uint16_t board)
{
    uint16_t ids[GS_FLEET_PEERS_MAX];
    const uint32_t count = is_silenced(sync) ? 0 : gs_fleet_neighbours(sync->fleet, ids);
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        const gs_source_t *source = &sync->ledger->sources[slot];
        for (uint32_t i = 0; source->board == board && i < count; ++i) {
            say_held(sync, ids[i], slot, 0, source->have);
        }
    }
}

void gs_sync_work(gs_sync_t *sync)
{
    const uint32_t now_ms = gs_fleet_now(sync->fleet);
    if (now_ms - sync->looked_ms >= LOOK_MS) {
        sync->looked_ms = now_ms;
        gs_ledger_meet(sync->ledger, present_boards(sync, NULL, 0));
    }
    if (sync->fleet->shown.trouble & GS_TROUBLE_NONSENSE && now_ms - sync->nonsense_ms > GS_GONE_MS) {
        gs_fleet_set_trouble(sync->fleet, GS_TROUBLE_NONSENSE, false);
    }
    report_changes(sync);
    if (sync->topic.has_agreement) {
        sync->topic.has_agreement = false;
        gs_ledger_expose(sync->ledger);
    }
}

static size_t ask_for_summary(void *owner, uint16_t to)
{
    gs_sync_t *sync = owner;
    if (is_silenced(sync)) {
        return 0;
    }
    const size_t len = write_summary(sync, ASKS);
    say(sync, to, len);
    return GS_SEALED_FRAME_BYTES(len);
}

static const gs_topic_kind_t ledger_topic = {.tell = ask_for_summary,
                                             .lead_ms = 100,
                                             .pace = {.first_ms = RETRY_MS, .longest_ms = GS_HERE_MS, .repeats = 6},
                                             .check_ms = 600000,
                                             .greeting_ms = GS_HERE_MS};

void gs_sync_open(gs_sync_t *sync, gs_fleet_t *fleet, gs_ledger_t *ledger, void *memory)
{
    const uint32_t now_ms = gs_fleet_now(fleet);
    size_t parts[SYNC_PARTS];
    void *at[SYNC_PARTS];
    (void)list_sync_parts(fleet->config, parts);
    gs_parts_place(parts, SYNC_PARTS, memory, at);
    sync->fleet = fleet;
    sync->ledger = ledger;
    sync->changes = ledger->changes - 1;
    sync->looked_ms = now_ms - LOOK_MS;
    sync->pulled_ms = now_ms - GS_HERE_MS;
    sync->message_bytes = message_bytes(fleet->config);
    sync->heard = at[HEARD];
    sync->said = at[SAID];
    sync->sealed = at[SEALED];
    gs_reassembly_init(&sync->fragments, at[PLACES], at[FRAGMENTS], sync->message_bytes + GS_SEAL_BYTES,
                       fragment_places(fleet->config));
    gs_topic_open(&sync->topic, fleet->gossip, GS_TOPIC_LEARNER, &ledger_topic, sync);
    report_changes(sync);
}
