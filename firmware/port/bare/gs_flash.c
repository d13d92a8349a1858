#include "gs_flash.h"

#include <stdbool.h>

#include "gs_bytes.h"
#include "gs_crc.h"

#define MAGIC 0x50434B47u /* "GKCP" */
#define PIECE_BYTES 256u  /* read at once; the stack is small */

/* In flash: eight words, little-endian; the last is the CRC of those before. */
typedef struct {
    uint32_t sequence;
    uint32_t slot;
    uint32_t len;
    uint32_t crc; /* of the contents */
    uint32_t place_bytes;
} head_t;

static uint32_t least(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

static void pack(const head_t *head, uint8_t bytes[GS_FLASH_HEAD_BYTES])
{
    const uint32_t words[] = {MAGIC, head->sequence, head->slot, head->len, head->crc, head->place_bytes, 0};
    for (size_t i = 0; i < sizeof words / sizeof words[0]; ++i) {
        gs_store_u32(bytes + 4 * i, words[i]);
    }
    gs_store_u32(bytes + 28, gs_crc32(0, bytes, 28));
}

/* Returns whether there is a head at the offset. */
static bool read_head(const gs_flash_driver_t *driver, uint32_t offset, head_t *head)
{
    uint8_t bytes[GS_FLASH_HEAD_BYTES];
    if (driver->read(driver->ctx, offset, bytes, sizeof bytes) || gs_load_u32(bytes) != MAGIC ||
        gs_load_u32(bytes + 28) != gs_crc32(0, bytes, 28)) {
        return false;
    }
    *head = (head_t){gs_load_u32(bytes + 4), gs_load_u32(bytes + 8), gs_load_u32(bytes + 12), gs_load_u32(bytes + 16),
                     gs_load_u32(bytes + 20)};
    return true;
}

/* Returns whether the contents behind a head are those that it was written for. */
static bool is_whole(const gs_flash_driver_t *driver, uint32_t offset, const head_t *head)
{
    uint8_t piece[PIECE_BYTES];
    uint32_t crc = 0;
    for (uint32_t at = 0; at < head->len; at += PIECE_BYTES) {
        const uint32_t count = least(PIECE_BYTES, head->len - at);
        if (driver->read(driver->ctx, offset + GS_FLASH_HEAD_BYTES + at, piece, count)) {
            return false;
        }
        crc = gs_crc32(crc, piece, count);
    }
    return crc == head->crc;
}

static bool belongs(const gs_flash_t *flash, const head_t *head)
{
    return head->place_bytes == flash->place_bytes && head->slot < GS_FLASH_SLOTS &&
           head->len <= flash->place_bytes - GS_FLASH_HEAD_BYTES;
}

/* Find each slot's newest head up to a sequence number, and set `where`, `sequence` and `next`. `heads` is zeroed. */
static void find_heads(gs_flash_t *flash, const uint32_t greatest[GS_FLASH_SLOTS], head_t heads[GS_FLASH_SLOTS])
{
    for (uint32_t slot = 0; slot < GS_FLASH_SLOTS; ++slot) {
        flash->where[slot] = flash->places;
    }
    /* Heads of other place sizes too: a sequence must not come again while an old head with it may be read. */
    for (uint32_t offset = 0; offset < flash->driver.bytes; offset += GS_FLASH_SECTOR_BYTES) {
        head_t head;
        if (!read_head(&flash->driver, offset, &head)) {
            continue;
        }
        const uint32_t place = offset / flash->place_bytes;
        const bool is_place = offset % flash->place_bytes == 0 && place < flash->places && belongs(flash, &head);
        if (head.sequence > flash->sequence) {
            flash->sequence = head.sequence;
            flash->next = is_place ? (place + 1) % flash->places : 0;
        }
        if (is_place && head.sequence > heads[head.slot].sequence && head.sequence <= greatest[head.slot]) {
            heads[head.slot] = head;
            flash->where[head.slot] = place;
        }
    }
}

gs_err_t gs_flash_mount(gs_flash_t *flash, const gs_flash_driver_t *driver, size_t capacity)
{
    if (driver->bytes % GS_FLASH_SECTOR_BYTES || capacity > driver->bytes) {
        return GS_ERR_CHECKPOINT;
    }
    const uint32_t wanted = (uint32_t)capacity + GS_FLASH_HEAD_BYTES;
    const uint32_t sectors = wanted / GS_FLASH_SECTOR_BYTES + (wanted % GS_FLASH_SECTOR_BYTES != 0);
    *flash = (gs_flash_t){.driver = *driver, .place_bytes = sectors * GS_FLASH_SECTOR_BYTES};
    flash->places = driver->bytes / flash->place_bytes;
    if (flash->places <= GS_FLASH_SLOTS) {
        return GS_ERR_CHECKPOINT;
    }
    uint32_t greatest[GS_FLASH_SLOTS] = {UINT32_MAX, UINT32_MAX};
    for (bool is_found = false; !is_found;) { /* Contents take long to check, so the newest go first. */
        head_t heads[GS_FLASH_SLOTS] = {{0}};
        find_heads(flash, greatest, heads);
        is_found = true;
        for (uint32_t slot = 0; slot < GS_FLASH_SLOTS; ++slot) {
            flash->lens[slot] = heads[slot].len;
            if (heads[slot].sequence > 0 && !is_whole(driver, flash->where[slot] * flash->place_bytes, &heads[slot])) {
                greatest[slot] = heads[slot].sequence - 1;
                is_found = false;
            }
        }
    }
    return GS_OK;
}

/* The size of places that the newest head in the region names; 0: there is none. */
static uint32_t newest_place_bytes(const gs_flash_driver_t *driver)
{
    head_t newest = {0};
    for (uint32_t offset = 0; offset < driver->bytes; offset += GS_FLASH_SECTOR_BYTES) {
        head_t head;
        if (read_head(driver, offset, &head) && head.sequence > newest.sequence) {
            newest = head;
        }
    }
    return newest.place_bytes;
}

gs_err_t gs_flash_mount_after(gs_flash_t *flash, const gs_flash_driver_t *driver, size_t capacity, size_t before)
{
    if (gs_flash_mount(flash, driver, before) == GS_OK && flash->place_bytes == newest_place_bytes(driver) &&
        (flash->lens[0] || flash->lens[1])) {
        return GS_OK;
    }
    return gs_flash_mount(flash, driver, capacity);
}

gs_err_t gs_flash_program(const gs_flash_driver_t *driver, uint32_t offset, const uint8_t *data, size_t len)
{
    while (len > 0) {
        const uint32_t room = GS_FLASH_PAGE_BYTES - offset % GS_FLASH_PAGE_BYTES;
        const size_t count = len < room ? len : room;
        const gs_err_t err = driver->program(driver->ctx, offset, data, count);
        if (err) {
            return err;
        }
        offset += (uint32_t)count;
        data += count;
        len -= count;
    }
    return GS_OK;
}

/* The sector with the old head goes first: a head must never stand before contents that are not its own. */
static gs_err_t write(const gs_flash_driver_t *driver, uint32_t offset, const head_t *head, const uint8_t *data)
{
    uint8_t bytes[GS_FLASH_HEAD_BYTES];
    for (uint32_t at = 0; at < GS_FLASH_HEAD_BYTES + head->len; at += GS_FLASH_SECTOR_BYTES) {
        const gs_err_t err = driver->erase(driver->ctx, offset + at);
        if (err) {
            return err;
        }
    }
    pack(head, bytes);
    const gs_err_t err = gs_flash_program(driver, offset + GS_FLASH_HEAD_BYTES, data, head->len);
    return err ? err : gs_flash_program(driver, offset, bytes, sizeof bytes);
}

gs_err_t gs_flash_put(gs_flash_t *flash, uint32_t slot, const uint8_t *data, size_t len)
{
    if (slot >= GS_FLASH_SLOTS || len > flash->place_bytes - GS_FLASH_HEAD_BYTES) {
        return GS_ERR_CHECKPOINT;
    }
    while (flash->next == flash->where[0] || flash->next == flash->where[1]) { /* ends: there are three places */
        flash->next = (flash->next + 1) % flash->places;
    }
    const uint32_t place = flash->next;
    const uint32_t offset = place * flash->place_bytes;
    const head_t head = {++flash->sequence, slot, (uint32_t)len, gs_crc32(0, data, len), flash->place_bytes};
    head_t found;
    flash->next = (place + 1) % flash->places;
    if (write(&flash->driver, offset, &head, data) || !read_head(&flash->driver, offset, &found) ||
        found.sequence != head.sequence || found.crc != head.crc || !is_whole(&flash->driver, offset, &head)) {
        return GS_ERR_CHECKPOINT;
    }
    flash->where[slot] = place;
    flash->lens[slot] = head.len;
    return GS_OK;
}

size_t gs_flash_get(const gs_flash_t *flash, uint32_t slot, uint8_t *data, size_t capacity)
{
    head_t head;
    if (slot >= GS_FLASH_SLOTS || flash->where[slot] == flash->places || flash->lens[slot] > capacity) {
        return 0;
    }
    const uint32_t offset = flash->where[slot] * flash->place_bytes;
    const gs_flash_driver_t *driver = &flash->driver;
    if (!read_head(driver, offset, &head) || head.slot != slot || head.len != flash->lens[slot] ||
        driver->read(driver->ctx, offset + GS_FLASH_HEAD_BYTES, data, head.len) ||
        gs_crc32(0, data, head.len) != head.crc) {
        return 0;
    }
    return head.len;
}
