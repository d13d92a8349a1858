/* From a camera's frame to a small picture: crop, resize, convert colours, and map each byte to a model's input.

   Fleets use it for gossamer_feed_picture, and `gossamer codegen --camera` copies it beside a model (docs/camera.md).
   It is all in this header, compiles as C and as C++, computes with integers only, and needs no memory of its own. */
#ifndef GS_PICTURE_H
#define GS_PICTURE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define GS_PICTURE_SIDE_MAX 16384u
#define GS_PICTURE_MEAN_MAX 131072u /* pixels of a frame in one of the picture, so that their sums fit 32 bits */

typedef enum {
    GS_GREY,      /* esp32-camera's PIXFORMAT_GRAYSCALE */
    GS_RGB565,    /* its PIXFORMAT_RGB565: the high byte first */
    GS_RGB565_LE, /* the low byte first, as in an array of uint16_t */
    GS_RGB888,    /* bytes red, green, blue */
    GS_BGR888     /* bytes blue, green, red: esp32-camera's PIXFORMAT_RGB888 */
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

static inline uint32_t gs_pixel_bytes(gs_pixel_format_t format)
{
    return format == GS_GREY ? 1 : format == GS_RGB565 || format == GS_RGB565_LE ? 2 : 3;
}

static inline bool gs_picture_holds(size_t width, size_t height, const gs_rectangle_t *part)
{
    return width <= GS_PICTURE_SIDE_MAX && height <= GS_PICTURE_SIDE_MAX && part->left < width && part->top < height &&
           part->width - 1 < width - part->left && part->height - 1 < height - part->top;
}

/* The pixels that make pixel `at` of `to`, out of `from`: those whose centres lie in it, or when enlarging the nearest.
   Returns their number. */
static inline uint32_t gs_picture_span(uint32_t at, uint32_t from, uint32_t to, uint32_t *first)
{
    if (from < to) {
        *first = (2 * at + 1) * from / (2 * to);
        return 1;
    }
    *first = (2 * at * from + to) / (2 * to);
    return (2 * (at + 1) * from + to) / (2 * to) - *first;
}

/* The rounded mean of a rectangle of the frame, as red, green and blue of 0..255. */
static inline void gs_picture_mean(const gs_camera_frame_t *frame, const gs_rectangle_t *part, uint32_t rgb[3])
{
    const gs_pixel_format_t format = frame->format;
    const uint32_t step = gs_pixel_bytes(format);
    const uint32_t high = format == GS_RGB565_LE;
    const uint32_t count = part->width * part->height;
    uint32_t first = 0, second = 0, third = 0;
    for (uint32_t y = part->top; y < part->top + part->height; ++y) {
        const uint8_t *at = frame->pixels + (y * frame->width + part->left) * step;
        const uint8_t *const end = at + part->width * step;
        if (step == 2) {
            for (; at < end; at += 2) {
                const uint32_t pixel = (uint32_t)at[high] << 8 | at[1 - high];
                first += pixel >> 11;
                second += pixel >> 5 & 63;
                third += pixel & 31;
            }
        } else {
            for (; at < end; at += step) {
                first += at[0];
                second += at[step / 2];
                third += at[step - 1];
            }
        }
    }
    const uint32_t gain = step == 2 ? 255 : 1;
    const uint32_t outer = count * (step == 2 ? 31 : 1);
    const uint32_t middle = count * (step == 2 ? 63 : 1);
    rgb[format == GS_BGR888 ? 2 : 0] = (gain * first + outer / 2) / outer;
    rgb[1] = (gain * second + middle / 2) / middle;
    rgb[format == GS_BGR888 ? 0 : 2] = (gain * third + outer / 2) / outer;
}

static inline void gs_picture_put(const gs_picture_t *picture, uint32_t pixel, const uint32_t rgb[3], uint8_t *out)
{
    const uint32_t bytes = picture->element_bytes;
    const uint8_t *const table = (const uint8_t *)picture->table;
    for (uint32_t c = 0; c < picture->channels; ++c) {
        const uint32_t value = picture->channels == 3 ? rgb[picture->is_bgr ? 2 - c : c]
                                                      : (19595 * rgb[0] + 38470 * rgb[1] + 7471 * rgb[2] + 32768) >> 16;
        const uint32_t at =
            picture->is_planar ? c * picture->width * picture->height + pixel : pixel * picture->channels + c;
        if (bytes == 1) {
            out[at] = table ? table[256 * c + value] : (uint8_t)value;
        } else {
            memcpy(out + at * bytes, table + (256 * c + value) * bytes, bytes);
        }
    }
}

/* Fill `out` with the picture. Each pixel is the mean of those that it covers; grey is the luma of ITU-R BT.601.
   Returns false, having written nothing, if the frame's bytes are not exactly width * height pixels (a JPEG, a cut frame,
   another format), or if the view leaves frame or picture. */
static inline bool gs_picture_read(const gs_picture_t *picture, const gs_camera_frame_t *frame, const gs_view_t *view,
                                   void *out)
{
    const gs_rectangle_t from = view->from;
    const gs_rectangle_t to = view->to;
    if (!frame->pixels || !gs_picture_holds(frame->width, frame->height, &from) ||
        !gs_picture_holds(picture->width, picture->height, &to) ||
        frame->bytes != frame->width * frame->height * gs_pixel_bytes(frame->format) ||
        (from.width / to.width + 1) * (from.height / to.height + 1) > GS_PICTURE_MEAN_MAX) {
        return false;
    }
    for (uint32_t y = 0; y < picture->height; ++y) {
        gs_rectangle_t part = {0, 0, 0, 0};
        if (y - to.top < to.height) {
            part.height = gs_picture_span(y - to.top, from.height, to.height, &part.top);
            part.top += from.top;
        }
        for (uint32_t x = 0; x < picture->width; ++x) {
            uint32_t rgb[3] = {114, 114, 114};
            if (part.height > 0 && x - to.left < to.width) {
                part.width = gs_picture_span(x - to.left, from.width, to.width, &part.left);
                part.left += from.left;
                gs_picture_mean(frame, &part, rgb);
            }
            gs_picture_put(picture, y * picture->width + x, rgb, (uint8_t *)out);
        }
    }
    return true;
}

#endif
