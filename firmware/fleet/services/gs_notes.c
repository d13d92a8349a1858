/* Notes: what a board writes into its journal and tells its owner, in numbered pieces (SPEC.md 15.7). Words are noted as
   they stand in memory: like checkpoints, notes are for little-endian processors. */
#include "gs_crc.h"
#include "gs_own_rules.h"
#include "gs_seal.h"
#include "gs_services.h"

#define PIECE_HEAD_BYTES \
    (11u + GS_NONCE_BYTES) /* u8 format, u8 kind, u8 marks, u32 number, u32 ms, the start's nonce */
#define ROOM_BYTES (GS_PIECE_BYTES - PIECE_HEAD_BYTES)
#define FIRST 1u
#define LAST 2u
#define CHAPTER_BYTES 0x20000u /* so that the ring in a board's flash always has the begin of one */

static void send_piece(gs_fleet_t *fleet, uint8_t type, const uint8_t *piece, size_t len)
{
    uint8_t packed[GS_SEALED_FRAME_BYTES(GS_PIECE_BYTES)];
    const gs_frame_t frame = gs_fleet_next_frame(fleet, type, GS_COORDINATOR, piece, len);
    (void)gs_seal_send_frame(fleet, &fleet->key, frame, packed);
}

static void put(gs_fleet_t *fleet, uint8_t type, uint8_t kind, const uint8_t *data, size_t len)
{
    const bool is_journal = type == GS_OWNER_JOURNAL;
    uint8_t piece[GS_PIECE_BYTES] = {GS_FLEET_VERSION, kind};
    size_t at = 0;
    if (fleet->port.is_visitor) {
        return; /* No owner listens, and a journal would cost many erases at every wake. */
    }
    gs_store_u32(piece + 7, gs_fleet_now(fleet));
    memcpy(piece + 11, fleet->port.nonce, GS_NONCE_BYTES);
    do {
        const size_t some = len - at < ROOM_BYTES ? len - at : ROOM_BYTES;
        piece[2] = (uint8_t)((at == 0 ? FIRST : 0) | (at + some == len ? LAST : 0));
        gs_store_u32(piece + 3, is_journal ? fleet->noted++ : fleet->told++);
        memcpy(piece + PIECE_HEAD_BYTES, data + at, some);
        if (is_journal && fleet->port.note) {
            fleet->port.note(fleet->port.ctx, piece, PIECE_HEAD_BYTES + some);
            fleet->journaled_bytes += GS_LOG_HEAD_BYTES + PIECE_HEAD_BYTES + (uint32_t)some;
        }
        if (!is_journal || fleet->fleet.tells_journal) {
            send_piece(fleet, type, piece, PIECE_HEAD_BYTES + some);
        }
        at += some;
    } while (at < len);
}

void gs_notes_add(gs_fleet_t *fleet, uint8_t kind, const void *data, size_t len)
{
    fleet->chapter_bytes += PIECE_HEAD_BYTES + (uint32_t)len;
    put(fleet, GS_OWNER_JOURNAL, kind, data, len);
}

void gs_notes_tell(gs_fleet_t *fleet, uint8_t kind, const void *data, size_t len)
{
    put(fleet, GS_OWNER_TELL, kind, data, len);
}

bool gs_notes_need_progress(const gs_fleet_t *fleet)
{
    return gs_config_is_frugal(fleet->config) ||
           (gs_rules_are_policy(fleet->config) && fleet->port.rules->policy.heard);
}

void gs_notes_add_sample(gs_fleet_t *fleet, uint32_t place)
{
    const gs_keep_t *keep = &fleet->keep;
    const size_t row_bytes = fleet->config->row_bytes;
    uint8_t *record = keep->record;
    gs_store_u16(record, (uint16_t)place);
    record[2] = keep->labels[place];
    record[3] = keep->held_out[place];
    memcpy(record + 4, keep->features + place * row_bytes, row_bytes);
    gs_notes_add(fleet, GS_NOTE_SAMPLE, record, place < keep->count ? 4 + row_bytes : 4);
}

void gs_notes_report_solution(gs_fleet_t *fleet, bool tells)
{
    const gs_model_t *model = &fleet->config->model;
    const float *weights = fleet->learned.weights;
    uint32_t words[GS_METRIC_WORDS + 2 + GS_PHASE_WORDS] = {0};
    words[GS_METRIC_ROUND] = fleet->round - 1;
    words[GS_METRIC_WEIGHTS_CRC] = gs_crc32(0, weights, sizeof(float) * model->parameters);
    words[GS_METRIC_TRAIN_LOSS] = words[GS_METRIC_VAL_LOSS] = words[GS_METRIC_TEST_LOSS] = GS_CANONICAL_NAN;
    words[GS_METRIC_LR] = GS_CANONICAL_NAN;
    words[GS_METRIC_WORDS] = gs_crc32(0, weights, sizeof(float) * model->layer[0].weights);
    words[GS_METRIC_WORDS + 1] = gs_crc32(0, weights + model->layer[0].weights, sizeof(float) * model->classes);
    gs_notes_add(fleet, GS_NOTE_REPORT, words, sizeof words);
    if (tells) {
        gs_notes_tell(fleet, GS_NOTE_REPORT, words, sizeof words);
    }
}

bool gs_notes_begin_chapter(gs_fleet_t *fleet)
{
    if (fleet->port.is_visitor || (!(fleet->asked_for & GS_ASK_CHAPTER) && fleet->chapter_bytes < CHAPTER_BYTES)) {
        return false;
    }
    const uint32_t words[] = {fleet->id, fleet->config->image_crc, fleet->round, fleet->control_seq,
                              fleet->node.reassembly.age};
    gs_notes_add(fleet, GS_NOTE_CHAPTER, words, sizeof words);
    fleet->asked_for &= (uint8_t)~GS_ASK_CHAPTER;
    return true;
}

/* All that a frame can change is noted at once; the samples stand still, and follow one by one. */
static void note_node(gs_fleet_t *fleet)
{
    const gs_node_t *node = &fleet->node;
    const gs_reassembly_t *held = &node->reassembly;
    gs_notes_add(fleet, GS_NOTE_STATE, node->arena, node->checkpoint_bytes);
    gs_notes_add(fleet, GS_NOTE_FRAGMENTS, held->places, gs_notes_fragments_bytes(held));
    if (fleet->peers_count != UINT32_MAX) {
        gs_notes_add(fleet, GS_NOTE_PEERS, fleet->peers, 2 + 2 * (size_t)fleet->peers_count);
    }
    fleet->unnoted = fleet->keep.count;
}

/* Return the bytes of the journal that a note takes. */
static uint32_t notes_journal_bytes(size_t len)
{
    return (uint32_t)(len + (len + ROOM_BYTES - 1) / ROOM_BYTES * (GS_LOG_HEAD_BYTES + PIECE_HEAD_BYTES));
}

/* Likewise for the state and the samples with which a network's chapter begins. */
static uint32_t notes_opening_bytes(const gs_fleet_t *fleet, uint32_t samples)
{
    return notes_journal_bytes(fleet->node.checkpoint_bytes) +
           samples * notes_journal_bytes(4 + fleet->config->row_bytes);
}

uint64_t gs_notes_wear_bytes(const gs_fleet_t *fleet)
{
    const uint64_t bytes = fleet->journaled_bytes;
    return bytes + bytes * notes_opening_bytes(fleet, fleet->config->shard_max) / CHAPTER_BYTES;
}

bool gs_notes_work(gs_fleet_t *fleet)
{
    uint32_t journaled_bytes = fleet->journaled_bytes;
    const bool is_early = fleet->chapter_bytes < CHAPTER_BYTES;
    if (fleet->unnoted > 0) {
        gs_notes_add_sample(fleet, --fleet->unnoted);
    } else if (gs_notes_begin_chapter(fleet)) {
        note_node(fleet);
        journaled_bytes += is_early && fleet->port.note ? notes_opening_bytes(fleet, fleet->keep.count) : 0;
    } else {
        return false;
    }
    fleet->journaled_bytes =
        journaled_bytes; /* gs_notes_wear_bytes allows for the chapters that are due by their size. */
    fleet->chapter_bytes = 0;
    return true;
}
