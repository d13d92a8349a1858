/* A flash driver that serves small reads from a buffer. On a chip, every read stops both cores and their cache, which takes
   as long as fetching about 800 bytes. */
#ifndef GS_BUFFERED_H
#define GS_BUFFERED_H

#include <string.h>

#include "gs_flash.h"

#define GS_BUFFERED_BYTES 512u
#define GS_BUFFERED_NONE UINT32_MAX

typedef struct {
    gs_flash_driver_t flash;
    uint32_t at; /* the offset of `bytes`, or GS_BUFFERED_NONE */
    uint8_t bytes[GS_BUFFERED_BYTES];
} gs_buffered_t;

static inline gs_err_t gs_buffered_read(void *ctx, uint32_t offset, uint8_t *data, size_t len)
{
    gs_buffered_t *buffer = ctx;
    const gs_flash_driver_t *flash = &buffer->flash;
    while (len > 0) {
        const uint32_t within = offset % GS_BUFFERED_BYTES;
        const uint32_t count = len < GS_BUFFERED_BYTES - within ? (uint32_t)len : GS_BUFFERED_BYTES - within;
        if (buffer->at != offset - within) {
            buffer->at = offset - within;
            if (flash->read(flash->ctx, buffer->at, buffer->bytes, GS_BUFFERED_BYTES) != GS_OK) {
                buffer->at = GS_BUFFERED_NONE;
                return flash->read(flash->ctx, offset, data, len); /* The fault may lie beside the wanted bytes. */
            }
        }
        memcpy(data, buffer->bytes + within, count);
        offset += count;
        data += count;
        len -= count;
    }
    return GS_OK;
}

static inline gs_err_t gs_buffered_erase(void *ctx, uint32_t offset)
{
    gs_buffered_t *buffer = ctx;
    buffer->at = GS_BUFFERED_NONE;
    return buffer->flash.erase(buffer->flash.ctx, offset);
}

static inline gs_err_t gs_buffered_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    gs_buffered_t *buffer = ctx;
    buffer->at = GS_BUFFERED_NONE;
    return buffer->flash.program(buffer->flash.ctx, offset, data, len);
}

/* Return the driver. It is valid for as long as `buffer` is, and meanwhile all writes must go through it. */
static inline gs_flash_driver_t gs_buffered_open(gs_buffered_t *buffer, const gs_flash_driver_t *flash)
{
    buffer->flash = *flash;
    buffer->at = GS_BUFFERED_NONE;
    return (gs_flash_driver_t){buffer, gs_buffered_read, gs_buffered_erase, gs_buffered_program, flash->bytes};
}

#endif
