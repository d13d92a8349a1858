#include "gs_around.h"

#include "gs_bytes.h"
#include "gs_crc.h"

static gs_other_t *find(const gs_around_t *around, uint16_t id)
{
    for (uint32_t i = 0; i < around->count; ++i) {
        if (around->others[i].id == id) {
            return (gs_other_t *)&around->others[i];
        }
    }
    return NULL;
}

uint32_t gs_around_place_of(uint16_t id)
{
    uint8_t bytes[2];
    gs_store_u16(bytes, id);
    return gs_crc32(0, bytes, sizeof bytes);
}

/* Of the boards in a full table and a new one, find the one opposite to this board on the ring. Returns its place, which is
   `count` for the new one. */
static uint32_t find_farthest(const gs_around_t *around, uint16_t id)
{
    uint32_t ahead[GS_AROUND_MAX + 1]; /* how far each is along the ring; 0: it stays in any case */
    uint32_t candidates = 0;
    const uint32_t origin = gs_around_place_of(around->own);
    for (uint32_t i = 0; i <= around->count; ++i) {
        const uint16_t other = i < around->count ? around->others[i].id : id;
        ahead[i] = other < around->pinned ? 0 : gs_around_place_of(other) - origin;
        candidates += ahead[i] != 0;
    }
    for (uint32_t place = around->count;; --place) { /* the new one first: at rest, it is the one */
        uint32_t nearer = 0;
        for (uint32_t i = 0; i <= around->count; ++i) {
            nearer += ahead[i] != 0 && ahead[i] < ahead[place];
        }
        if (nearer == candidates / 2 || place == 0) {
            return place;
        }
    }
}

static void remove_at(gs_around_t *around, uint32_t place)
{
    --around->count;
    memmove(&around->others[place], &around->others[place + 1], (around->count - place) * sizeof *around->others);
}

static uint32_t choose_leaving(const gs_around_t *around, uint16_t id, uint32_t now_ms)
{
    const gs_other_t *oldest = NULL;
    for (const gs_other_t *other = around->others; other < around->others + around->count; ++other) {
        if (!other->is_here && (!oldest || now_ms - other->heard_ms > now_ms - oldest->heard_ms)) {
            oldest = other;
        }
    }
    return oldest ? (uint32_t)(oldest - around->others) : find_farthest(around, id);
}

/* Make a place for a board, in order of the ids; NULL: it gets none. */
static gs_other_t *add(gs_around_t *around, uint16_t id, uint32_t now_ms)
{
    if (around->count == GS_AROUND_MAX) {
        const uint32_t leaving = choose_leaving(around, id, now_ms);
        if (leaving == around->count) {
            return NULL;
        }
        remove_at(around, leaving);
    }
    uint32_t place = around->count++;
    for (; place > 0 && around->others[place - 1].id > id; --place) {
        around->others[place] = around->others[place - 1];
    }
    around->others[place] = (gs_other_t){.id = id};
    return &around->others[place];
}

bool gs_around_hear(gs_around_t *around, uint16_t id, uint32_t now_ms)
{
    gs_other_t *other = find(around, id);
    other = other ? other : add(around, id, now_ms);
    if (!other) {
        return false;
    }
    const bool is_new = !other->is_here;
    other->is_here = true;
    other->is_incompatible = false;
    other->heard_ms = now_ms;
    return is_new;
}

/* Return whether the table has a free place, after dropping a compatible board that has left if necessary. */
static bool make_room_for_incompatible(gs_around_t *around)
{
    for (uint32_t place = 0; around->count == GS_AROUND_MAX && place < around->count; ++place) {
        if (!around->others[place].is_here && !around->others[place].is_incompatible) {
            remove_at(around, place);
        }
    }
    return around->count < GS_AROUND_MAX;
}

bool gs_around_note_incompatible(gs_around_t *around, uint16_t id, uint32_t now_ms)
{
    gs_other_t *other = find(around, id);
    if (!other && make_room_for_incompatible(around)) {
        other = add(around, id, now_ms);
    }
    if (!other) {
        return false;
    }
    const bool is_news = !other->is_incompatible;
    other->is_incompatible = true;
    other->is_here = false;
    other->heard_ms = now_ms;
    return is_news;
}

bool gs_around_is_incompatible(const gs_around_t *around, uint16_t id)
{
    const gs_other_t *other = find(around, id);
    return other && other->is_incompatible;
}

bool gs_around_has(const gs_around_t *around, uint16_t id)
{
    const gs_other_t *other = find(around, id);
    return other && other->is_here;
}

uint32_t gs_around_count_present(const gs_around_t *around)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < around->count; ++i) {
        count += around->others[i].is_here;
    }
    return count;
}

bool gs_around_note_hearing(gs_around_t *around, uint16_t id, bool hears)
{
    const uint32_t conclusive = 6; /* The first may precede this board's own, and the second may cross it. */
    bool is_news = false;
    bool are_all_deaf = true;
    for (gs_other_t *other = around->others; other < around->others + around->count; ++other) {
        if (other->id == id && (hears || other->is_visitor)) { /* A visitor may leave before it greets again. */
            other->deaf_greetings = 0;
        } else if (other->id == id && other->deaf_greetings < conclusive &&
                   (other->deaf_greetings == 0 || other->was_greeted)) {
            other->was_greeted = false;
            is_news = ++other->deaf_greetings == conclusive;
        }
        are_all_deaf = are_all_deaf && (!other->is_here || other->deaf_greetings == conclusive);
    }
    return is_news && are_all_deaf;
}

void gs_around_note_own_greeting(gs_around_t *around)
{
    for (uint32_t i = 0; i < around->count; ++i) {
        around->others[i].was_greeted = true;
    }
}

uint64_t gs_around_roster(const gs_around_t *around)
{
    uint64_t roster = 0;
    for (uint32_t i = 0; i < around->count; ++i) {
        roster |= (uint64_t)around->others[i].is_here << around->others[i].id % 64;
    }
    return roster;
}

bool gs_around_note_start(gs_around_t *around, uint16_t id, uint8_t start)
{
    gs_other_t *other = find(around, id);
    if (!other || other->start == start) {
        return false;
    }
    const bool has_returned = around->restarted == id && around->former_start == start;
    around->returns = has_returned ? (uint8_t)(around->returns + (around->returns < UINT8_MAX)) : 0;
    around->restarted = id;
    around->former_start = other->start;
    other->start = start;
    other->deaf_greetings = 0; /* It has had no chance to hear this board yet. */
    return true;
}

void gs_around_lose(gs_around_t *around, uint16_t id)
{
    gs_other_t *other = find(around, id);
    if (other) {
        other->is_here = false;
    }
}

void gs_around_lose_silent(gs_around_t *around, uint32_t now_ms, uint32_t silent_ms)
{
    for (uint32_t i = 0; i < around->count; ++i) {
        gs_other_t *other = &around->others[i];
        other->is_here = other->is_here && now_ms - other->heard_ms <= silent_ms;
    }
}

void gs_around_note_visitor(gs_around_t *around, uint16_t id, bool is_visitor)
{
    gs_other_t *other = find(around, id);
    if (other) {
        other->is_visitor = is_visitor;
    }
}

bool gs_around_is_visitor_away(const gs_around_t *around, uint16_t id)
{
    const gs_other_t *other = find(around, id);
    return other && other->is_visitor && !other->is_here;
}

void gs_around_lose_silent_visitors(gs_around_t *around, uint32_t now_ms, uint32_t silent_ms)
{
    for (gs_other_t *other = around->others; other < around->others + around->count; ++other) {
        if (other->is_visitor && now_ms - other->heard_ms > silent_ms) {
            other->is_here = false;
        }
    }
}

uint32_t gs_around_count_hosts(const gs_around_t *around)
{
    uint32_t count = 0;
    for (const gs_other_t *other = around->others; other < around->others + around->count; ++other) {
        count += other->is_here && !other->is_visitor;
    }
    return count;
}

/* Write the others and `own` in the order of the ring; returns how many they are. */
static uint32_t list_ring(const uint16_t *others, uint32_t others_count, uint16_t own, uint16_t ring[GS_AROUND_MAX + 1])
{
    uint32_t count = 0;
    ring[count++] = own;
    for (uint32_t i = 0; i < others_count; ++i) {
        if (others[i] != own) {
            ring[count++] = others[i];
        }
    }
    for (uint32_t i = 1; i < count; ++i) {
        const uint16_t id = ring[i];
        uint32_t place = i;
        for (; place > 0 && gs_around_place_of(ring[place - 1]) > gs_around_place_of(id); --place) {
            ring[place] = ring[place - 1];
        }
        ring[place] = id;
    }
    return count;
}

static void sort(uint16_t *ids, uint32_t count)
{
    for (uint32_t i = 1; i < count; ++i) {
        const uint16_t id = ids[i];
        uint32_t place = i;
        for (; place > 0 && ids[place - 1] > id; --place) {
            ids[place] = ids[place - 1];
        }
        ids[place] = id;
    }
}

uint32_t gs_around_choose(const gs_around_t *around, uint16_t own, uint32_t most, uint16_t *ids)
{
    uint16_t present[GS_AROUND_MAX] = {0};
    uint32_t count = 0;
    for (uint32_t i = 0; i < around->count; ++i) {
        if (around->others[i].is_here) {
            present[count++] = around->others[i].id;
        }
    }
    return gs_around_choose_among(present, count, own, most, ids);
}

uint32_t gs_around_choose_among(const uint16_t *others, uint32_t others_count, uint16_t own, uint32_t most,
                                uint16_t *ids)
{
    uint16_t ring[GS_AROUND_MAX + 1];
    const uint32_t count = list_ring(others, others_count, own, ring);
    const bool all = count <= GS_AROUND_ALL && count - 1 <= most;
    uint32_t place = 0;
    uint32_t chosen = 0;
    while (ring[place] != own) {
        ++place;
    }
    if (all || count - 1 <= most / 2 * 2) {
        for (uint32_t i = 1; i < count; ++i) {
            ids[chosen++] = ring[(place + i) % count];
        }
    } else {
        for (uint32_t i = 1; i <= most / 2; ++i) {
            ids[chosen++] = ring[(place + i) % count];
            ids[chosen++] = ring[(place + count - i) % count];
        }
    }
    sort(ids, chosen);
    return chosen;
}

static gs_window_t window_of(const gs_other_t *other)
{
    gs_window_t window = {.greatest = other->greatest};
    memcpy(&window.seen, other->seen, sizeof other->seen);
    return window;
}

bool gs_around_is_new(const gs_around_t *around, uint16_t id, uint32_t seq)
{
    const gs_other_t *other = find(around, id);
    if (!other) {
        return true;
    }
    const gs_window_t window = window_of(other);
    return gs_window_is_new(&window, seq);
}

void gs_around_note(gs_around_t *around, uint16_t id, uint32_t seq)
{
    gs_other_t *other = find(around, id);
    if (other) {
        gs_window_t window = window_of(other);
        gs_window_note(&window, seq);
        other->greatest = window.greatest;
        memcpy(other->seen, &window.seen, sizeof other->seen);
    }
}

uint32_t gs_around_greatest(const gs_around_t *around, uint16_t id)
{
    const gs_other_t *other = find(around, id);
    return other ? other->greatest : 0;
}

size_t gs_around_pack(const gs_around_t *around, uint8_t out[GS_AROUND_NOTE_BYTES])
{
    gs_store_u16(out, (uint16_t)around->count);
    for (uint32_t i = 0; i < around->count; ++i) {
        gs_store_u16(out + 2 + 6 * i, around->others[i].id);
        gs_store_u32(out + 4 + 6 * i, around->others[i].greatest);
    }
    return 2 + 6 * (size_t)around->count;
}

void gs_around_unpack(gs_around_t *around, const uint8_t *data, size_t len)
{
    around->count = 0;
    const uint32_t count = len < 2 ? 0 : gs_load_u16(data);
    for (uint32_t i = 0; i < count && i < GS_AROUND_MAX && 2 + 6 * (size_t)(i + 1) <= len; ++i) {
        gs_other_t *other = &around->others[around->count++];
        *other = (gs_other_t){.id = gs_load_u16(data + 2 + 6 * i), .greatest = gs_load_u32(data + 4 + 6 * i)};
        /* Which of the numbers before it had come is not known any more: all of them count as old. */
        memset(other->seen, 0xFF, sizeof other->seen);
    }
}
