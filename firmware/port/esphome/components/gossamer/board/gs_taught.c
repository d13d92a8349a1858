#include "gs_taught.h"

#include <stddef.h>

#include "gs_bytes.h"
#include "store/gs_keep_internal.h"
#include "store/gs_ledger_internal.h"

static void read_record(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    gs_taught_t *taught = ctx;
    if (kind == RECORD_SAMPLE || kind == RECORD_ENTRY || kind == RECORD_RESCUED_ENTRY) {
        taught->has_examples = true;
    } else if (kind == RECORD_START && len == sizeof(gs_ledger_stamp_t)) {
        taught->has_meaning = true;
        taught->meaning = gs_load_u32(data + offsetof(gs_ledger_stamp_t, front_crc));
    } else if (kind == RECORD_STAMP && len == sizeof(gs_stamp_t)) {
        taught->has_meaning = true;
        taught->meaning = gs_load_u32(data + offsetof(gs_stamp_t, front_crc)) ^ 1u;
    }
}

gs_taught_t gs_taught_read(const gs_flash_driver_t *samples, uint8_t *room)
{
    gs_taught_t taught = {0};
    const gs_log_owner_t owner = {.ctx = &taught, .room = room, .room_bytes = GS_FLASH_SECTOR_BYTES};
    gs_log_peek(samples, &owner, read_record);
    return taught;
}
