/* From a camera's frame to a small picture: crop, resize, convert colours, and map each byte to a model's input.

   Fleets use it for gossamer_feed_picture, and `gossamer codegen --camera` copies it beside a model
   (docs/models/camera.md). It is all in headers, compiles as C and as C++, computes with integers only, and
   needs about 1.2 KB of stack.

   gs_picture_read_plainly defines the result. gs_picture_rows.h gives the same bytes faster, for the usual sizes. */
#ifndef GS_PICTURE_H
#define GS_PICTURE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define GS_PICTURE_SIDE_MAX 16384u
#define GS_PICTURE_MEAN_MAX 131072u /* pixels of a frame in one of the picture, so that their sums fit 32 bits */
#define GS_PICTURE_BAR 114u         /* the grey of GS_LETTERBOX */

typedef enum {
    GS_GREY,      /* esp32-camera's PIXFORMAT_GRAYSCALE */
    GS_RGB565,    /* its PIXFORMAT_RGB565: the high byte first */
    GS_RGB565_LE, /* the low byte first, as in an array of uint16_t */
    GS_RGB888,    /* bytes red, green, blue */
    GS_BGR888,    /* bytes blue, green, red: esp32-camera's PIXFORMAT_RGB888 */
    GS_YUV422     /* its PIXFORMAT_YUV422: bytes Y, U, Y, V for two pixels, in JPEG's full range */
} gs_pixel_format_t;

/* Rows from the top, without gaps. */
typedef struct {
    const uint8_t *pixels;
    size_t bytes;
    size_t width;
    size_t height;
    gs_pixel_format_t format;
} gs_camera_frame_t;

typedef struct {
    uint32_t left;
    uint32_t top;
    uint32_t width;
    uint32_t height;
} gs_rectangle_t;

/* The part `from` of a frame fills the part `to` of the picture. Move `from` to look at another region. */
typedef struct {
    gs_rectangle_t from;
    gs_rectangle_t to;
} gs_view_t;

/* What to do when frame and picture differ in proportions. */
typedef enum {
    GS_CROP,      /* take the middle of the frame */
    GS_LETTERBOX, /* take all of it, and leave grey bars (114, as YOLO is trained with) */
    GS_STRETCH    /* take all of it, and distort it */
} gs_fit_t;

typedef struct {
    uint32_t width;
    uint32_t height;
    uint32_t channels;      /* 1 or 3 */
    uint32_t element_bytes; /* 1 without a table */
    const void *table;      /* [channels][256]: the element for each byte; NULL for the byte itself */
    bool is_planar;         /* channels first */
    bool is_bgr;
} gs_picture_t;

/* The largest rectangle of the proportions width : height in the middle of `outer`. */
static inline gs_rectangle_t gs_picture_middle(gs_rectangle_t outer, uint32_t width, uint32_t height)
{
    gs_rectangle_t inner = outer;
    if (outer.width * height > outer.height * width) {
        inner.width = (outer.height * width + height / 2) / height;
        inner.width += inner.width == 0;
    } else {
        inner.height = (outer.width * height + width / 2) / width;
        inner.height += inner.height == 0;
    }
    inner.left += (outer.width - inner.width) / 2;
    inner.top += (outer.height - inner.height) / 2;
    return inner;
}

/* The view that fits a region of a frame into a picture of width x height. A region without pixels, or with a side
   beyond GS_PICTURE_SIDE_MAX, gives a view that gs_picture_read refuses. */
static inline gs_view_t gs_picture_view_of(gs_rectangle_t region, uint32_t width, uint32_t height, gs_fit_t fit)
{
    gs_view_t view = {{0, 0, 0, 0}, {0, 0, width, height}};
    if (region.width - 1 < GS_PICTURE_SIDE_MAX && region.height - 1 < GS_PICTURE_SIDE_MAX &&
        region.left < GS_PICTURE_SIDE_MAX && region.top < GS_PICTURE_SIDE_MAX) {
        view.from = fit == GS_CROP ? gs_picture_middle(region, width, height) : region;
        if (fit == GS_LETTERBOX) {
            view.to = gs_picture_middle(view.to, region.width, region.height);
        }
    }
    return view;
}

/* The same for a whole frame. */
static inline gs_view_t gs_picture_view(const gs_camera_frame_t *frame, uint32_t width, uint32_t height, gs_fit_t fit)
{
    gs_rectangle_t whole = {0, 0, 0, 0};
    if (frame->width <= GS_PICTURE_SIDE_MAX && frame->height <= GS_PICTURE_SIDE_MAX) {
        whole.width = (uint32_t)frame->width;
        whole.height = (uint32_t)frame->height;
    }
    return gs_picture_view_of(whole, width, height, fit);
}

static inline bool gs_picture_holds(size_t width, size_t height, const gs_rectangle_t *part)
{
    return width <= GS_PICTURE_SIDE_MAX && height <= GS_PICTURE_SIDE_MAX && part->left < width && part->top < height &&
           part->width - 1 < width - part->left && part->height - 1 < height - part->top;
}

/* ESP-IDF compiles with -Og by default and Arduino with -Os, which would make the loops below several times slower. */
#if defined(__GNUC__) && !defined(__clang__) && defined(__OPTIMIZE__) && __SIZEOF_POINTER__ < 8 && \
    !defined(GS_KEEP_OPTIMIZATION)
#define GS_PICTURE_OPTIMIZES
#pragma GCC push_options
#pragma GCC optimize("O2")
#endif

/* A template is copied into each caller, where its constant arguments remove the branches from its loops. A loop keeps
   a function to itself, because it needs all the registers. */
#if defined(__GNUC__) && defined(__OPTIMIZE__)
#define GS_PICTURE_TEMPLATE static inline __attribute__((always_inline))
#define GS_PICTURE_LOOP static __attribute__((noinline, unused))
#else
#define GS_PICTURE_TEMPLATE static inline
#define GS_PICTURE_LOOP static inline
#endif

GS_PICTURE_TEMPLATE bool gs_pixel_is_565(gs_pixel_format_t format)
{
    return format == GS_RGB565 || format == GS_RGB565_LE;
}

GS_PICTURE_TEMPLATE uint32_t gs_pixel_bytes(gs_pixel_format_t format)
{
    return format == GS_GREY ? 1 : gs_pixel_is_565(format) || format == GS_YUV422 ? 2 : 3;
}

/* The pixels that make pixel `at` of `to`, out of `from`: those whose centres lie in it, or when enlarging the nearest.
   Returns their number. */
GS_PICTURE_TEMPLATE uint32_t gs_picture_span(uint32_t at, uint32_t from, uint32_t to, uint32_t *first)
{
    if (from < to) {
        *first = (2 * at + 1) * from / (2 * to);
        return 1;
    }
    *first = (2 * at * from + to) / (2 * to);
    return (2 * (at + 1) * from + to) / (2 * to) - *first;
}

/* Turn the sums of `count` pixels into rounded means of 0..255. */
GS_PICTURE_TEMPLATE void gs_picture_round(uint32_t count, bool is_565, uint32_t rgb[3])
{
    const uint32_t gain = is_565 ? 255 : 1;
    const uint32_t outer = count * (is_565 ? 31 : 1);
    const uint32_t middle = count * (is_565 ? 63 : 1);
    rgb[0] = (gain * rgb[0] + outer / 2) / outer;
    rgb[1] = (gain * rgb[1] + middle / 2) / middle;
    rgb[2] = (gain * rgb[2] + outer / 2) / outer;
}

/* The rounded mean of a rectangle of the frame, as red, green and blue of 0..255; for GS_YUV422, as U, Y and V. */
static inline void gs_picture_mean(const gs_camera_frame_t *frame, const gs_rectangle_t *part, uint32_t rgb[3])
{
    const gs_pixel_format_t format = frame->format;
    const bool is_565 = gs_pixel_is_565(format);
    const uint32_t step = gs_pixel_bytes(format);
    const uint32_t high = format == GS_RGB565_LE;
    uint32_t first = 0, second = 0, third = 0;
    for (uint32_t y = part->top; y < part->top + part->height; ++y) {
        const uint8_t *const row = frame->pixels + y * frame->width * step;
        const uint8_t *at = row + part->left * step;
        const uint8_t *const end = at + part->width * step;
        if (is_565) {
            for (; at < end; at += 2) {
                const uint32_t pixel = (uint32_t)at[high] << 8 | at[1 - high];
                first += pixel >> 11;
                second += pixel >> 5 & 63;
                third += pixel & 31;
            }
        } else if (format == GS_YUV422) {
            for (; at < end; at += 2) {
                const uint8_t *const pair = at - ((at - row) & 2);
                first += pair[1];
                second += at[0];
                third += pair[3];
            }
        } else {
            for (; at < end; at += step) {
                first += at[0];
                second += at[step / 2];
                third += at[step - 1];
            }
        }
    }
    rgb[format == GS_BGR888 ? 2 : 0] = first;
    rgb[1] = second;
    rgb[format == GS_BGR888 ? 0 : 2] = third;
    gs_picture_round(part->width * part->height, is_565, rgb);
}

/* Hide a number's value, so that the compiler uses one instruction with a register instead of several without. */
GS_PICTURE_TEMPLATE uint32_t gs_picture_hidden(uint32_t number)
{
#ifdef __GNUC__
    __asm__("" : "+r"(number));
#endif
    return number;
}

/* Divide by 2^16, and clamp to a byte. */
GS_PICTURE_TEMPLATE uint32_t gs_picture_clamped(int32_t value)
{
    const uint32_t whole = (uint32_t)(value > 0 ? value : 0) >> 16;
    const uint32_t white = gs_picture_hidden(255);
    return whole < white ? whole : white;
}

/* The conversion of JPEG (ITU-T T.871), with its factors times 2^16. */
GS_PICTURE_TEMPLATE void gs_picture_from_yuv(uint32_t y, uint32_t u, uint32_t v, uint32_t rgb[3])
{
    const int32_t level = (int32_t)(y << 16) + 32768;
    const int32_t blue = (int32_t)u - 128;
    const int32_t red = (int32_t)v - 128;
    rgb[0] = gs_picture_clamped(level + (int32_t)gs_picture_hidden(91881) * red);
    rgb[1] =
        gs_picture_clamped(level - (int32_t)gs_picture_hidden(22553) * blue - (int32_t)gs_picture_hidden(46802) * red);
    rgb[2] = gs_picture_clamped(level + (int32_t)gs_picture_hidden(116130) * blue);
}

/* The weights add up to 2^24, so that the luma is rounded with the same constant as the means. */
GS_PICTURE_TEMPLATE uint32_t gs_picture_luma(const uint32_t rgb[3])
{
    const uint32_t red = gs_picture_hidden(UINT32_C(19595) << 8) * rgb[0];
    const uint32_t green = gs_picture_hidden(UINT32_C(38470) << 8) * rgb[1];
    const uint32_t blue = gs_picture_hidden(UINT32_C(7471) << 8) * rgb[2];
    return (red + green + blue + (UINT32_C(1) << 23)) >> 24;
}

static inline void gs_picture_put(const gs_picture_t *picture, uint32_t pixel, const uint32_t rgb[3], uint8_t *out)
{
    const uint32_t bytes = picture->element_bytes;
    const uint8_t *const table = (const uint8_t *)picture->table;
    for (uint32_t c = 0; c < picture->channels; ++c) {
        const uint32_t value = picture->channels == 3 ? rgb[picture->is_bgr ? 2 - c : c] : gs_picture_luma(rgb);
        const uint32_t at =
            picture->is_planar ? c * picture->width * picture->height + pixel : pixel * picture->channels + c;
        if (bytes == 1) {
            out[at] = table ? table[256 * c + value] : (uint8_t)value;
        } else {
            memcpy(out + at * bytes, table + (256 * c + value) * bytes, bytes);
        }
    }
}

GS_PICTURE_LOOP void gs_picture_read_plainly(const gs_picture_t *picture, const gs_camera_frame_t *frame,
                                             const gs_view_t *view, uint8_t *out)
{
    const gs_rectangle_t from = view->from;
    const gs_rectangle_t to = view->to;
    const bool is_grey = picture->channels != 3;
    for (uint32_t y = 0; y < picture->height; ++y) {
        gs_rectangle_t part = {0, 0, 0, 0};
        if (y - to.top < to.height) {
            part.height = gs_picture_span(y - to.top, from.height, to.height, &part.top);
            part.top += from.top;
        }
        for (uint32_t x = 0; x < picture->width; ++x) {
            uint32_t rgb[3] = {GS_PICTURE_BAR, GS_PICTURE_BAR, GS_PICTURE_BAR};
            if (part.height > 0 && x - to.left < to.width) {
                part.width = gs_picture_span(x - to.left, from.width, to.width, &part.left);
                part.left += from.left;
                gs_picture_mean(frame, &part, rgb);
                if (frame->format == GS_YUV422) {
                    gs_picture_from_yuv(rgb[1], is_grey ? 128 : rgb[0], is_grey ? 128 : rgb[2], rgb);
                }
            }
            gs_picture_put(picture, y * picture->width + x, rgb, out);
        }
    }
}

#include "gs_picture_rows.h"

#ifdef GS_PICTURE_OPTIMIZES
#pragma GCC pop_options
#endif

/* Fill `out` with the picture. Each pixel is the mean of those that it covers; grey is the luma of ITU-R BT.601.
   Returns false, having written nothing, if the frame's bytes are not exactly width * height pixels (a JPEG, a cut frame,
   another format), if a YUV422 frame has an odd width, or if the view leaves frame or picture. */
static inline bool gs_picture_read(const gs_picture_t *picture, const gs_camera_frame_t *frame, const gs_view_t *view,
                                   void *out)
{
    const gs_rectangle_t from = view->from;
    const gs_rectangle_t to = view->to;
    if (!frame->pixels || !gs_picture_holds(frame->width, frame->height, &from) ||
        !gs_picture_holds(picture->width, picture->height, &to) ||
        frame->bytes != frame->width * frame->height * gs_pixel_bytes(frame->format) ||
        (frame->format == GS_YUV422 && frame->width % 2) ||
        (from.width / to.width + 1) * (from.height / to.height + 1) > GS_PICTURE_MEAN_MAX) {
        return false;
    }
    if (!gs_picture_read_in_runs(picture, frame, view, (uint8_t *)out)) {
        gs_picture_read_plainly(picture, frame, view, (uint8_t *)out);
    }
    return true;
}

#endif
