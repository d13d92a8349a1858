/* Undoing a board's lessons, newest first (SPEC.md 15.19).

   Entries do not say which lesson they belong to, and copies can change their order. So the ledger keeps a list of this board's
   latest lessons, with one record each. The list is only a guide: entries that it does not cover are undone window by window. */
#include "gs_crc.h"
#include "gs_ledger_internal.h"

#include <string.h>

/* --- the list of lessons ---------------------------------------------------------------------------------------- */

void gs_ledger_list_lesson(gs_ledger_t *ledger, gs_ledger_lesson_t lesson)
{
    gs_ledger_lesson_t *lessons = ledger->lessons;
    uint32_t count = 0;
    for (uint32_t at = 0; at < ledger->lesson_count; ++at) {
        const uint32_t samples_ago = lesson.number - lessons[at].number;
        if (samples_ago > 0 && samples_ago >= lesson.samples) { /* It is no earlier state of the same lesson. */
            lessons[count++] = lessons[at];
        }
    }
    uint32_t newer = 0;
    while (newer < count && lessons[newer].number > lesson.number) {
        ++newer;
    }
    if (lesson.samples > 0 && newer < GS_LESSONS_LISTED) {
        count = count < GS_LESSONS_LISTED ? count + 1 : count;
        memmove(lessons + newer + 1, lessons + newer, (count - 1 - newer) * sizeof lesson);
        lessons[newer] = lesson;
    }
    ledger->lesson_count = count;
    ledger->lesson_number = lesson.number > ledger->lesson_number ? lesson.number : ledger->lesson_number;
}

/* The record of an undo is never needed, because the log drops the lesson's own records before it. */
uint32_t gs_ledger_find_lesson(const gs_ledger_t *ledger, const uint8_t *data, size_t len)
{
    for (uint32_t at = 0; at < ledger->lesson_count && len == sizeof(gs_ledger_lesson_t); ++at) {
        if (memcmp(data, &ledger->lessons[at], len) == 0) {
            return at;
        }
    }
    return ledger->lesson_count;
}

static uint32_t features_crc(const gs_ledger_t *ledger, const gs_entry_t *entry)
{
    const uint8_t *features = gs_ledger_features(ledger, (uint32_t)(entry - ledger->entries));
    return gs_crc32(0, features, ledger->owner.config->row_bytes);
}

void gs_ledger_extend_lesson(gs_ledger_t *ledger, const gs_entry_t *entry)
{
    const uint32_t samples = ledger->is_lesson_open ? ledger->lessons[0].samples + 1 : 1;
    gs_ledger_list_lesson(ledger,
                          (gs_ledger_lesson_t){ledger->lesson_number + 1, samples, features_crc(ledger, entry)});
    ledger->is_lesson_open = true;
    ledger->is_lesson_unsaved = true;
}

void gs_ledger_save_lesson(gs_ledger_t *ledger)
{
    if (ledger->is_lesson_unsaved) {
        ledger->is_lesson_unsaved = false;
        gs_ledger_store_record(ledger, RECORD_LESSON, &ledger->lessons[0], sizeof ledger->lessons[0]);
    }
}

void gs_ledger_end_lesson(gs_ledger_t *ledger)
{
    gs_ledger_save_lesson(ledger);
    ledger->is_lesson_open = false;
}

/* --- undoing ---------------------------------------------------------------------------------------------------- */

/* The last entry of a lesson, and the lesson's place in the list, which is `lesson_count` if it has none. */
typedef struct {
    const gs_entry_t *entry;
    uint32_t listed_at;
} lesson_end_t;

static bool was_taught_here(const gs_ledger_t *ledger, const gs_entry_t *entry)
{
    return !entry->quiet && ledger->sources[entry->source].board == ledger->owner.board;
}

/* Find the newest listed lesson whose last entry is in use, or else this board's newest entry. */
static lesson_end_t find_listed_end(const gs_ledger_t *ledger)
{
    lesson_end_t end = {NULL, ledger->lesson_count};
    for (uint32_t rank = 0; rank < ledger->count; ++rank) {
        const gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
        if (!was_taught_here(ledger, entry)) {
            continue;
        }
        const uint32_t crc = features_crc(ledger, entry);
        uint32_t at = 0;
        while (at < ledger->lesson_count && ledger->lessons[at].crc != crc) {
            ++at;
        }
        if (!end.entry || at < end.listed_at || (at == end.listed_at && gs_ledger_is_older(ledger, end.entry, entry))) {
            end = (lesson_end_t){entry, at};
        }
    }
    return end;
}

/* A power cut can keep a lesson out of the list, so an entry that is certainly newer comes first. The age of copies is not
   certain, nor is that of sources from before an erasure. */
static lesson_end_t find_last_end(const gs_ledger_t *ledger)
{
    lesson_end_t end = find_listed_end(ledger);
    for (uint32_t rank = 0; rank < ledger->count; ++rank) {
        const gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
        const bool began_here = entry->source == GS_DRAFTS || ledger->sources[entry->source].marks & GS_SOURCE_BEGUN;
        if (was_taught_here(ledger, entry) && began_here && !gs_ledger_is_copy(entry) &&
            gs_ledger_is_older(ledger, end.entry, entry)) {
            end = (lesson_end_t){entry, ledger->lesson_count};
        }
    }
    return end;
}

/* The entry before another one in its source, without regard to quiet ones; or NULL. */
static const gs_entry_t *taught_before(const gs_ledger_t *ledger, const gs_entry_t *later)
{
    const gs_entry_t *newest = NULL;
    for (uint32_t rank = 0; rank < ledger->held; ++rank) {
        const gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
        if (entry->source == later->source && !entry->quiet && entry->version < later->version &&
            (!newest || entry->version > newest->version)) {
            newest = entry;
        }
    }
    return newest;
}

/* A lesson has one class, and a full store drops the oldest of a class first. So if some of the lesson's samples are gone, the
   entry before the others is of another class. Quiet samples between them go with them. */
static void remove_lesson(gs_ledger_t *ledger, const gs_entry_t *last, uint32_t samples)
{
    const gs_entry_t *first = last;
    for (uint32_t found = 1; found < samples; ++found) {
        const gs_entry_t *before = taught_before(ledger, first);
        first = before && before->label == last->label ? before : first;
    }
    ledger->sources[last->source].marks |= GS_SOURCE_UNDONE;
    gs_ledger_remove_range(ledger, last->source, first->version - 1, last->version);
}

bool gs_ledger_undo(gs_ledger_t *ledger, uint32_t window_samples, uint8_t *label)
{
    gs_ledger_end_lesson(ledger);
    const lesson_end_t end = find_last_end(ledger);
    if (!end.entry) {
        return false;
    }
    const bool has_record = end.listed_at < ledger->lesson_count;
    const bool may_return = end.entry->source >= GS_RESCUED;
    *label = end.entry->label;
    remove_lesson(ledger, end.entry, has_record ? ledger->lessons[end.listed_at].samples : window_samples);
    /* A rescued lesson can come back from a neighbour, and must then be there to undo again. */
    if (has_record && !may_return) {
        const gs_ledger_lesson_t undone = {.number = ledger->lessons[end.listed_at].number};
        gs_ledger_list_lesson(ledger, undone);
        gs_ledger_store_record(ledger, RECORD_LESSON, &undone, sizeof undone);
    }
    return true;
}
