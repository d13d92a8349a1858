/* Compare gs_picture_read with the reader of a release, which is released_read, on random frames, views and layouts.
   That release has no YUV422, for which gs_picture_read_plainly is the reference.

   The same cases run on the PC and on the chip. CASES, FRAME_SIDE and PICTURE_SIDE set their number and sizes, and
   TAKE(bytes, buffer) gives memory, which the sanitizer on the PC bounds exactly. */
#include "gs_picture.h"

bool released_read(const gs_picture_t *picture, const gs_camera_frame_t *frame, const gs_view_t *view, void *out);

#ifdef __XTENSA__
#include "gs_board.h"
static _Alignas(16) uint8_t memory[4][12 * FRAME_SIDE * FRAME_SIDE];
#define TAKE(bytes, buffer) memory[buffer]
#define free(pointer) ((void)(pointer))
#define putchar gs_board_put

_Noreturn void gs_board_on_fault(const gs_trap_t *trap)
{
    (void)trap;
    gs_board_stop();
}
#else
#include <stdio.h>
#include <stdlib.h>
#define TAKE(bytes, buffer) malloc(bytes)
#endif

static uint32_t state = 1;

static uint32_t below(uint32_t limit)
{
    state = state * 1664525u + 1013904223u;
    return (state >> 8) % limit;
}

/* A length of 1..most, more often a short one. */
static uint32_t length(uint32_t most)
{
    return 1 + below(below(3) ? most : 1 + below(most));
}

static gs_rectangle_t part_of(uint32_t width, uint32_t height)
{
    gs_rectangle_t part = {0, 0, 1 + below(width), 1 + below(height)};
    part.left = below(width - part.width + 1);
    part.top = below(height - part.height + 1);
    return part;
}

/* Noise, nearly white, where fields are fullest, or white. */
static void fill(uint8_t *bytes, size_t count, uint32_t kind)
{
    for (size_t i = 0; i < count; ++i) {
        bytes[i] = (uint8_t)(kind < 6 || (kind == 6 && below(16) == 0) ? below(256) : 255);
    }
}

static bool agrees(const uint8_t *table)
{
    /* Some frames and pictures are long and flat, for the limits of runs and of the fixed point. */
    const bool is_long = below(4) == 0;
    gs_camera_frame_t frame = {NULL, 0, 0, 0, GS_RGB565};
    frame.width = length(is_long ? 16 * FRAME_SIDE : FRAME_SIDE);
    frame.height = length(is_long ? FRAME_SIDE / 16 : FRAME_SIDE);
    frame.format = below(8) < RGB565_EIGHTHS ? GS_RGB565 : (gs_pixel_format_t)below(6);
    if (frame.format == GS_YUV422 || below(8) < RGB565_EIGHTHS) {
        const size_t multiple = frame.format == GS_YUV422 ? 2 : 8;
        frame.width = (frame.width + multiple - 1) / multiple * multiple;
    }
    frame.bytes = frame.width * frame.height * gs_pixel_bytes(frame.format);
    const uint32_t offset = below(16) ? 2 * below(8) : 1;
    uint8_t *const pixels = TAKE(offset + frame.bytes, 0);
    fill(pixels, offset + frame.bytes, below(8));
    frame.pixels = pixels + offset;

    gs_picture_t picture = {0, 0, 3, 1, table, false, false};
    picture.width = length(is_long ? 12 * PICTURE_SIDE : PICTURE_SIDE);
    picture.height = length(is_long ? PICTURE_SIDE / 16 : PICTURE_SIDE);
    picture.channels = below(2) ? 3 : 1;
    picture.element_bytes = below(4) ? 1 : 2u << below(2);
    picture.table = picture.element_bytes > 1 || below(3) ? table : NULL;
    picture.is_planar = below(4) == 0;
    picture.is_bgr = below(4) == 0;
    gs_view_t view = gs_picture_view(&frame, picture.width, picture.height, (gs_fit_t)below(3));
    if (below(3) == 0) {
        view.from = part_of((uint32_t)frame.width, (uint32_t)frame.height);
    }
    if (below(6) == 0) {
        view.to = part_of(picture.width, picture.height);
    }

    const size_t bytes = picture.width * picture.height * picture.channels * picture.element_bytes;
    const uint32_t shift = below(16) == 0;
    uint8_t *const found = TAKE(shift + bytes, 1);
    uint8_t *const expected = TAKE(bytes, 2);
    memset(found, 0x5A, shift + bytes);
    memset(expected, 0x5A, bytes);
    const bool is_read = gs_picture_read(&picture, &frame, &view, found + shift);
    bool is_expected = true;
    if (frame.format == GS_YUV422) {
        gs_picture_read_plainly(&picture, &frame, &view, expected);
    } else {
        is_expected = released_read(&picture, &frame, &view, expected);
    }
    const bool is_equal = is_read == is_expected && memcmp(found + shift, expected, bytes) == 0;
    free(pixels);
    free(found);
    free(expected);
    return is_equal;
}

/* Writes a dot for each case that agrees. */
int main(void)
{
#ifdef __XTENSA__
    gs_board_init();
#endif
    uint8_t *const table = TAKE(3 * 256 * 4, 3);
    fill(table, 3 * 256 * 4, 0);
    for (uint32_t i = 0; i < CASES; ++i) {
        putchar(agrees(table) ? '.' : 'x');
    }
    free(table);
    return 0;
}
