/* A part of gs_picture.h: the fast ways to make a run of pixels, and the choice among them. */
#ifndef GS_PICTURE_ROWS_H
#define GS_PICTURE_ROWS_H

#include "gs_picture_sums.h"

/* --- RGB565 to colours, from at most 2 x 2 pixels --------------------------------------------------------------- */

/* A lone column or row counts twice, which leaves the mean as it is. Each sum is then of four pixels, and a table
   gives its element. The table has red, blue and green in this order, so that one register reaches all three. */
enum { GS_PICTURE_BLUES = 4 * 31 + 1, GS_PICTURE_GREENS = 2 * GS_PICTURE_BLUES, GS_PICTURE_ELEMENTS = 4 * 125 + 3 };

GS_PICTURE_TEMPLATE void gs_picture_tabulate(const gs_picture_run_t *run, uint8_t *elements)
{
    for (uint32_t c = 0; c < 3; ++c) {
        const uint32_t white = c == 1 ? 4 * 63 : 4 * 31;
        uint8_t *const of_sum = elements + (c == 0 ? 0 : c == 1 ? GS_PICTURE_GREENS : GS_PICTURE_BLUES);
        for (uint32_t sum = 0; sum <= white; ++sum) {
            const uint32_t value = (255 * sum + white / 2) / white;
            of_sum[sum] = run->table[c] ? run->table[c][value] : (uint8_t)value;
        }
    }
}

GS_PICTURE_TEMPLATE void gs_picture_look_up_as(const gs_picture_run_t *run, const uint8_t *elements, gs_fields_t fields,
                                               uint32_t rows, ptrdiff_t colour_bytes, size_t pixel_bytes)
{
    const uint32_t twice = gs_picture_hidden(0x10001);
    const uint32_t step = run->step;
    const uint32_t last = run->reach - GS_PICTURE_ONE;
    const uint8_t *const upper = run->pixels;
    const uint8_t *const lower = upper + (rows - 1) * run->row_bytes;
    const uint32_t end = run->position + run->count * step;
    uint32_t position = run->position;
    uint8_t *out = run->out;
    do {
        const uint32_t left = 2 * (position >> GS_PICTURE_POINT);
        const uint32_t right = 2 * ((position + last) >> GS_PICTURE_POINT);
        uint32_t sum = gs_picture_fields(fields, upper + left, false, twice);
        sum += gs_picture_fields(fields, upper + right, false, twice);
        if (rows == 2) {
            sum += gs_picture_fields(fields, lower + left, false, twice);
            sum += gs_picture_fields(fields, lower + right, false, twice);
        }
        const uint32_t weight = rows == 2 ? 1 : 2;
        const uint8_t red = elements[weight * (sum >> (fields == GS_FIELDS_565 ? 3 : 11) & 255)];
        const uint8_t green =
            (elements + weight * (sum >> (fields == GS_FIELDS_565 ? 13 : 21) & 255))[GS_PICTURE_GREENS];
        const uint8_t blue = (elements + weight * (sum >> (fields == GS_FIELDS_565 ? 24 : 0) & 255))[GS_PICTURE_BLUES];
        out[0] = red;
        out[colour_bytes] = green;
        out[2 * colour_bytes] = blue;
        out += pixel_bytes;
        position += step;
    } while (position != end);
}

GS_PICTURE_TEMPLATE void gs_picture_look_up_of(const gs_picture_run_t *run, const uint8_t *elements, gs_fields_t fields)
{
    const bool is_packed = run->colour_bytes == 1 && run->pixel_bytes == 3;
    if (is_packed && run->rows == 1) {
        gs_picture_look_up_as(run, elements, fields, 1, 1, 3);
    } else if (is_packed) {
        gs_picture_look_up_as(run, elements, fields, 2, 1, 3);
    } else if (run->rows == 1) {
        gs_picture_look_up_as(run, elements, fields, 1, run->colour_bytes, run->pixel_bytes);
    } else {
        gs_picture_look_up_as(run, elements, fields, 2, run->colour_bytes, run->pixel_bytes);
    }
}

GS_PICTURE_LOOP void gs_picture_look_up(const gs_picture_run_t *run, const uint8_t *elements)
{
    if (run->format == GS_RGB565) {
        gs_picture_look_up_of(run, elements, GS_FIELDS_565);
    } else {
        gs_picture_look_up_of(run, elements, GS_FIELDS_565_LE);
    }
}

/* --- means ------------------------------------------------------------------------------------------------------ */

/* A sum becomes a byte by a factor of 255 * 2^24 / white, rounded up, where white is the largest sum. That gives the
   rounded quotient if the error, below white / 2^24, is less than the distance to the next half: 1 / (2 * white) for
   RGB565, and 1 / (2 * pixels) for bytes. That holds for so many pixels; the fields of RGB565 hold no more. */
#define GS_PICTURE_565_MAX 32u
#define GS_PICTURE_BYTES_MAX 181u

typedef struct {
    uint32_t middle; /* for green, and for all bytes */
    uint32_t outer;  /* for red and blue of RGB565 */
} gs_picture_factors_t;

/* The pixels of a row have two widths, so the index of their factors is the parity of the width. */
GS_PICTURE_TEMPLATE void gs_picture_find_factors(uint32_t width, uint32_t rows, bool is_565,
                                                 gs_picture_factors_t factors[2])
{
    const uint32_t middle = width * rows * (is_565 ? 63 : 255);
    const uint32_t outer = width * rows * 31;
    factors[width % 2].middle = (0xFF000000u + middle - 1) / middle;
    factors[width % 2].outer = (0xFF000000u + outer - 1) / outer;
}

GS_PICTURE_TEMPLATE uint32_t gs_picture_scaled(uint32_t sum, uint32_t factor)
{
    return (sum * factor + (UINT32_C(1) << 23)) >> 24;
}

/* Take a sum of RGB565 pixels apart. */
GS_PICTURE_TEMPLATE void gs_picture_unpack(uint32_t sum, gs_pixel_format_t format, uint32_t rgb[3])
{
    rgb[0] = format == GS_RGB565 ? sum & 1023 : sum >> 11 & 1023;
    rgb[1] = format == GS_RGB565 ? sum >> 10 & 2047 : sum >> 21;
    rgb[2] = format == GS_RGB565 ? sum >> 21 : sum & 2047;
}

GS_PICTURE_TEMPLATE void gs_picture_scale_565(uint32_t sum, gs_pixel_format_t format,
                                              const gs_picture_factors_t *factor, uint32_t rgb[3])
{
    gs_picture_unpack(sum, format, rgb);
    rgb[0] = gs_picture_scaled(rgb[0], factor->outer);
    rgb[1] = gs_picture_scaled(rgb[1], factor->middle);
    rgb[2] = gs_picture_scaled(rgb[2], factor->outer);
}

GS_PICTURE_TEMPLATE void gs_picture_store_grey(const uint8_t *table, uint32_t grey, uint8_t *out)
{
    *out = table ? table[grey] : (uint8_t)grey;
}

GS_PICTURE_TEMPLATE void gs_picture_store_colours(const gs_picture_run_t *run, uint32_t rgb[3], uint8_t *out)
{
    if (run->table[0]) {
        rgb[0] = run->table[0][rgb[0]];
        rgb[1] = run->table[1][rgb[1]];
        rgb[2] = run->table[2][rgb[2]];
    }
    out[0] = (uint8_t)rgb[0];
    out[run->colour_bytes] = (uint8_t)rgb[1];
    out[2 * run->colour_bytes] = (uint8_t)rgb[2];
}

GS_PICTURE_TEMPLATE void gs_picture_divide_as(const gs_picture_run_t *run, const uint32_t *sums,
                                              const gs_picture_factors_t factors[2], gs_pixel_format_t format,
                                              bool is_grey)
{
    const gs_picture_run_t local = *run; /* which the stores of bytes cannot change */
    const uint32_t end = local.position + local.count * local.step;
    uint32_t position = local.position;
    uint8_t *out = local.out;
    do {
        const uint32_t left = position >> GS_PICTURE_POINT;
        const uint32_t right = (position + local.reach) >> GS_PICTURE_POINT;
        const gs_picture_factors_t *const factor = &factors[(right - left) % 2];
        const uint32_t sum = sums[right] - sums[left];
        uint32_t rgb[3];
        if (gs_pixel_is_565(format)) {
            gs_picture_scale_565(sum, format, factor, rgb);
        } else if (format == GS_GREY) {
            rgb[0] = rgb[1] = rgb[2] = gs_picture_scaled(sum, factor->middle);
        } else {
            const uint32_t outer = sums[GS_PICTURE_LINE + right] - sums[GS_PICTURE_LINE + left];
            rgb[format == GS_BGR888 ? 2 : 0] = gs_picture_scaled(outer & 0xFFFF, factor->middle);
            rgb[1] = gs_picture_scaled(sum, factor->middle);
            rgb[format == GS_BGR888 ? 0 : 2] = gs_picture_scaled(outer >> 16, factor->middle);
            if (format == GS_YUV422) {
                gs_picture_from_yuv(rgb[1], rgb[0], rgb[2], rgb);
            }
        }
        if (is_grey) {
            gs_picture_store_grey(local.table[0], format == GS_GREY ? rgb[1] : gs_picture_luma(rgb), out);
        } else {
            gs_picture_store_colours(&local, rgb, out);
        }
        out += local.pixel_bytes;
        position += local.step;
    } while (position != end);
}

GS_PICTURE_TEMPLATE void gs_picture_divide_of(const gs_picture_run_t *run, const uint32_t *sums,
                                              const gs_picture_factors_t factors[2], gs_pixel_format_t format)
{
    if (run->is_grey) {
        gs_picture_divide_as(run, sums, factors, format, true);
    } else {
        gs_picture_divide_as(run, sums, factors, format, false);
    }
}

GS_PICTURE_LOOP void gs_picture_divide(const gs_picture_run_t *run, const uint32_t *sums,
                                       const gs_picture_factors_t factors[2])
{
    if (run->format == GS_RGB565) {
        gs_picture_divide_of(run, sums, factors, GS_RGB565);
    } else if (run->format == GS_RGB565_LE) {
        gs_picture_divide_of(run, sums, factors, GS_RGB565_LE);
    } else if (run->format == GS_GREY || (run->format == GS_YUV422 && run->is_grey)) {
        gs_picture_divide_of(run, sums, factors, GS_GREY);
    } else if (run->format == GS_YUV422) {
        gs_picture_divide_as(run, sums, factors, GS_YUV422, false);
    } else if (run->format == GS_BGR888) {
        gs_picture_divide_of(run, sums, factors, GS_BGR888);
    } else {
        gs_picture_divide_of(run, sums, factors, GS_RGB888);
    }
}

/* The same from GS_RGB565 to grey bytes, where each pixel begins at the end of the one before. */
GS_PICTURE_LOOP void gs_picture_divide_to_grey(const gs_picture_run_t *run, const uint32_t *sums,
                                               const gs_picture_factors_t factors[2])
{
    const uint8_t *const table = run->table[0];
    const uint32_t step = run->step;
    uint8_t *out = run->out;
    uint8_t *const end = out + run->count;
    uint32_t position = run->position;
    uint32_t left = position >> GS_PICTURE_POINT;
    uint32_t before = sums[left];
    do {
        position += step;
        const uint32_t right = position >> GS_PICTURE_POINT;
        uint32_t rgb[3];
        gs_picture_scale_565(sums[right] - before, GS_RGB565, &factors[(right - left) % 2], rgb);
        before = sums[right];
        left = right;
        gs_picture_store_grey(table, gs_picture_luma(rgb), out++);
    } while (out != end);
}

/* The rounded mean of the bytes `left` and `right` in one row or two. A lone column counts twice. */
GS_PICTURE_TEMPLATE uint32_t gs_picture_blend(const uint8_t *left, const uint8_t *right, uint32_t rows,
                                              size_t row_bytes)
{
    const uint32_t upper = (uint32_t)left[0] + right[0];
    return rows == 1 ? (upper + 1) >> 1 : (upper + left[row_bytes] + right[row_bytes] + 2) >> 2;
}

GS_PICTURE_TEMPLATE void gs_picture_blend_as(const gs_picture_run_t *run, gs_pixel_format_t format, uint32_t rows)
{
    const gs_picture_run_t local = *run; /* which the stores of bytes cannot change */
    const uint32_t last = local.reach - GS_PICTURE_ONE;
    const uint32_t end = local.position + local.count * local.step;
    uint32_t position = local.position;
    uint8_t *out = local.out;
    do {
        const uint32_t left = position >> GS_PICTURE_POINT;
        const uint32_t right = (position + last) >> GS_PICTURE_POINT;
        const uint8_t *const one = local.pixels + gs_pixel_bytes(format) * left;
        const uint8_t *const two = local.pixels + gs_pixel_bytes(format) * right;
        const uint32_t first = gs_picture_blend(one, two, rows, local.row_bytes);
        uint32_t rgb[3];
        if (format == GS_YUV422) {
            const uint8_t *const left_pair = local.pixels + 4 * (left / 2);
            const uint8_t *const right_pair = local.pixels + 4 * (right / 2);
            gs_picture_from_yuv(first, gs_picture_blend(left_pair + 1, right_pair + 1, rows, local.row_bytes),
                                gs_picture_blend(left_pair + 3, right_pair + 3, rows, local.row_bytes), rgb);
        } else {
            rgb[format == GS_BGR888 ? 2 : 0] = first;
            rgb[1] = gs_picture_blend(one + 1, two + 1, rows, local.row_bytes);
            rgb[format == GS_BGR888 ? 0 : 2] = gs_picture_blend(one + 2, two + 2, rows, local.row_bytes);
        }
        gs_picture_store_colours(&local, rgb, out);
        out += local.pixel_bytes;
        position += local.step;
    } while (position != end);
}

GS_PICTURE_TEMPLATE void gs_picture_blend_of(const gs_picture_run_t *run, gs_pixel_format_t format)
{
    if (run->rows == 1) {
        gs_picture_blend_as(run, format, 1);
    } else {
        gs_picture_blend_as(run, format, 2);
    }
}

/* Colours from at most 2 x 2 pixels of YUV422 or of three bytes need no running sums. */
GS_PICTURE_LOOP void gs_picture_blend_run(const gs_picture_run_t *run)
{
    if (run->format == GS_YUV422) {
        gs_picture_blend_of(run, GS_YUV422);
    } else if (run->format == GS_BGR888) {
        gs_picture_blend_of(run, GS_BGR888);
    } else {
        gs_picture_blend_of(run, GS_RGB888);
    }
}

/* A run of RGB565 whose means are of more than GS_PICTURE_565_MAX pixels is summed in slices of rows that are not. It
   takes one line of sums, and keeps three totals for each pixel in the other. */
#define GS_PICTURE_SLICED_RUN_MAX (GS_PICTURE_LINE / 3)

GS_PICTURE_LOOP void gs_picture_divide_slices(gs_picture_run_t *run, uint32_t slice_rows, uint32_t *sums)
{
    uint32_t *const totals = sums + GS_PICTURE_LINE;
    const uint8_t *const pixels = run->pixels;
    const uint32_t rows = run->rows;
    for (uint32_t y = 0; y < rows; y += slice_rows) {
        run->pixels = pixels + y * run->row_bytes;
        run->rows = rows - y < slice_rows ? rows - y : slice_rows;
        gs_picture_sum(run, sums);
        for (uint32_t x = 0; x < run->count; ++x) {
            const uint32_t position = run->position + x * run->step;
            const uint32_t left = position >> GS_PICTURE_POINT;
            const uint32_t right = (position + run->reach) >> GS_PICTURE_POINT;
            uint32_t *const total = totals + 3 * x;
            uint32_t rgb[3];
            gs_picture_unpack(sums[right] - sums[left], run->format, rgb);
            if (y > 0) {
                rgb[0] += total[0];
                rgb[1] += total[1];
                rgb[2] += total[2];
            }
            if (y + slice_rows < rows) {
                total[0] = rgb[0];
                total[1] = rgb[1];
                total[2] = rgb[2];
                continue;
            }
            gs_picture_round((right - left) * rows, true, rgb);
            if (run->is_grey) {
                gs_picture_store_grey(run->table[0], gs_picture_luma(rgb), run->out + x * run->pixel_bytes);
            } else {
                gs_picture_store_colours(run, rgb, run->out + x * run->pixel_bytes);
            }
        }
    }
    run->pixels = pixels;
    run->rows = rows;
}

/* --- rows ------------------------------------------------------------------------------------------------------- */

/* Fill `count` pixels with the grey of the bars. */
GS_PICTURE_LOOP void gs_picture_fill(const gs_picture_run_t *run, uint8_t *out, uint32_t count)
{
    const size_t pixel_bytes = run->pixel_bytes;
    const ptrdiff_t colour_bytes = run->colour_bytes;
    const uint8_t red = run->table[0] ? run->table[0][GS_PICTURE_BAR] : (uint8_t)GS_PICTURE_BAR;
    const uint8_t green = run->table[1] ? run->table[1][GS_PICTURE_BAR] : (uint8_t)GS_PICTURE_BAR;
    const uint8_t blue = run->table[2] ? run->table[2][GS_PICTURE_BAR] : (uint8_t)GS_PICTURE_BAR;
    for (size_t at = 0; at != count * pixel_bytes; at += pixel_bytes) {
        out[at] = red;
        (out + colour_bytes)[at] = green;
        (out + 2 * colour_bytes)[at] = blue;
    }
}

GS_PICTURE_TEMPLATE void gs_picture_widen_as(const gs_picture_t *picture, uint32_t y, size_t bytes, uint8_t *out)
{
    const size_t step = picture->is_planar ? bytes : picture->channels * bytes;
    const size_t channel_bytes = picture->is_planar ? (size_t)picture->width * picture->height * bytes : bytes;
    const size_t row_bytes = picture->width * step;
    for (uint32_t c = 0; c < picture->channels; ++c) {
        const uint8_t *const table = (const uint8_t *)picture->table + 256 * c * bytes;
        uint8_t *const row = out + c * channel_bytes + y * row_bytes;
        for (size_t at = 0; at != row_bytes; at += step) {
            gs_picture_copy(row + at, table + row[at] * bytes, bytes);
        }
    }
}

/* Elements of two or four bytes are made in two steps: their first byte is the index, until this replaces it. */
GS_PICTURE_LOOP void gs_picture_widen(const gs_picture_t *picture, uint32_t y, uint8_t *out)
{
    if (picture->element_bytes == 2) {
        gs_picture_widen_as(picture, y, 2, out);
    } else {
        gs_picture_widen_as(picture, y, 4, out);
    }
}

/* Fill in what is the same for all runs. */
GS_PICTURE_TEMPLATE void gs_picture_begin(const gs_picture_t *picture, const gs_camera_frame_t *frame,
                                          const gs_view_t *view, gs_picture_run_t *run)
{
    const size_t bytes = picture->element_bytes;
    const size_t channel_bytes = picture->is_planar ? (size_t)picture->width * picture->height * bytes : bytes;
    const uint8_t *const table = bytes == 1 ? (const uint8_t *)picture->table : NULL;
    run->format = frame->format;
    run->column_bytes = gs_pixel_bytes(frame->format);
    run->row_bytes = frame->width * run->column_bytes;
    run->is_aligned = GS_PICTURE_VECTORS && frame->format == GS_RGB565 && run->row_bytes % 16 == 0;
    run->step = gs_picture_fraction(view->from.width, view->to.width);
    run->reach = run->step > GS_PICTURE_ONE ? run->step : GS_PICTURE_ONE;
    run->is_grey = picture->channels == 1;
    run->pixel_bytes = picture->is_planar ? bytes : picture->channels * bytes;
    run->colour_bytes = run->is_grey ? 0 : picture->is_bgr ? -(ptrdiff_t)channel_bytes : (ptrdiff_t)channel_bytes;
    for (uint32_t c = 0; c < 3; ++c) {
        run->table[c] = table ? table + 256 * (run->is_grey ? 0 : picture->is_bgr ? 2 - c : c) : NULL;
    }
}

/* Find the columns of the run that begins at pixel x of the view; `row` is the first row of the frame that it covers.
   It takes earlier columns with it where it must begin with a YUV pair or with a vector. */
GS_PICTURE_TEMPLATE void gs_picture_place(const gs_view_t *view, const uint8_t *row, uint32_t x, gs_picture_run_t *run)
{
    const uint32_t from = view->from.width;
    const uint32_t to = view->to.width;
    const uint32_t dividend = 2 * x * from + (from < to ? from : to); /* as in gs_picture_span */
    const uint32_t column = view->from.left + dividend / (2 * to);
    const uint8_t *const first = row + column * run->column_bytes;
    const uint32_t earlier = run->is_aligned            ? (uint32_t)((uintptr_t)first % 16 / 2)
                             : run->format == GS_YUV422 ? column % 2
                                                        : 0;
    run->pixels = first - 2 * earlier;
    run->position = gs_picture_fraction(dividend % (2 * to), 2 * to) + earlier * GS_PICTURE_ONE;
    run->columns = (run->position + (run->count - 1) * run->step + run->reach) >> GS_PICTURE_POINT;
}

typedef enum {
    GS_PICTURE_PLAINLY,
    GS_PICTURE_LOOK_UP,
    GS_PICTURE_BLEND,
    GS_PICTURE_DIVIDE,
    GS_PICTURE_DIVIDE_TO_GREY,
    GS_PICTURE_DIVIDE_SLICES
} gs_picture_way_t;

typedef struct {
    gs_picture_way_t way;
    uint32_t widest;  /* the most columns in a mean */
    uint32_t longest; /* the most pixels in a run */
} gs_picture_plan_t;

GS_PICTURE_TEMPLATE gs_picture_plan_t gs_picture_plan(const gs_picture_t *picture, const gs_camera_frame_t *frame,
                                                      const gs_view_t *view, const uint8_t *out)
{
    const gs_rectangle_t from = view->from;
    const gs_rectangle_t to = view->to;
    const uint32_t bytes = picture->element_bytes;
    const uint32_t tallest = (from.height - 1) / to.height + 1;
    const bool is_565 = gs_pixel_is_565(frame->format);
    const bool is_grey = picture->channels == 1;
    const bool is_usual = (is_grey || picture->channels == 3) && (bytes == 1 || bytes == 2 || bytes == 4);
    gs_picture_plan_t plan = {GS_PICTURE_PLAINLY, (from.width - 1) / to.width + 1, GS_PICTURE_RUN_MAX};
    if (!is_usual || ((uintptr_t)out | (uintptr_t)picture->table) % bytes != 0 || to.width > GS_PICTURE_RUN_WIDTH_MAX ||
        (is_565 && ((uintptr_t)frame->pixels % 2 != 0 || plan.widest > GS_PICTURE_565_MAX)) ||
        (!is_565 && (plan.widest * tallest > GS_PICTURE_BYTES_MAX || plan.widest > GS_PICTURE_COLUMNS / 2))) {
        return plan;
    }
    if (frame->format != GS_GREY && !is_grey && plan.widest <= 2 && tallest <= 2) {
        plan.way = is_565 ? GS_PICTURE_LOOK_UP : GS_PICTURE_BLEND;
        return plan;
    }
    uint32_t columns = GS_PICTURE_COLUMNS;
    plan.way = GS_PICTURE_DIVIDE;
    if (is_565 && plan.widest * tallest > GS_PICTURE_565_MAX) {
        plan.way = GS_PICTURE_DIVIDE_SLICES;
        plan.longest = GS_PICTURE_SLICED_RUN_MAX;
        columns = GS_PICTURE_COLUMNS / 2 - 8;
    } else if (frame->format == GS_RGB565 && is_grey && bytes == 1 && from.width >= to.width) {
        plan.way = GS_PICTURE_DIVIDE_TO_GREY;
    } else if (gs_pixel_bytes(frame->format) == 3 || (frame->format == GS_YUV422 && !is_grey)) {
        columns = GS_PICTURE_COLUMNS / 2;
    }
    const uint32_t fitting = columns * to.width / from.width;
    plan.longest = fitting < plan.longest ? fitting : plan.longest;
    return plan;
}

typedef union {
    uint32_t sums[2 * GS_PICTURE_LINE];
    uint8_t elements[GS_PICTURE_ELEMENTS];
} gs_picture_room_t;

/* Make row y of the view, whose first red or grey byte goes to `out`. */
GS_PICTURE_TEMPLATE void gs_picture_read_row(const gs_picture_plan_t *plan, const gs_camera_frame_t *frame,
                                             const gs_view_t *view, uint32_t y, gs_picture_run_t *run,
                                             gs_picture_room_t *room, uint8_t *out)
{
    uint32_t top;
    run->rows = gs_picture_span(y, view->from.height, view->to.height, &top);
    const uint8_t *const row = frame->pixels + (view->from.top + top) * run->row_bytes;
    gs_picture_factors_t factors[2];
    if (plan->way != GS_PICTURE_LOOK_UP) {
        gs_picture_find_factors(plan->widest, run->rows, gs_pixel_is_565(run->format), factors);
        gs_picture_find_factors(plan->widest > 1 ? plan->widest - 1 : 2, run->rows, gs_pixel_is_565(run->format),
                                factors);
    }
    for (uint32_t x = 0; x < view->to.width; x += run->count) {
        run->count = view->to.width - x < plan->longest ? view->to.width - x : plan->longest;
        run->out = out + x * run->pixel_bytes;
        gs_picture_place(view, row, x, run);
        if (plan->way == GS_PICTURE_LOOK_UP) {
            gs_picture_look_up(run, room->elements);
        } else if (plan->way == GS_PICTURE_BLEND) {
            gs_picture_blend_run(run);
        } else if (plan->way == GS_PICTURE_DIVIDE_SLICES) {
            gs_picture_divide_slices(run, GS_PICTURE_565_MAX / plan->widest, room->sums);
        } else if (plan->way == GS_PICTURE_DIVIDE_TO_GREY) {
            gs_picture_sum(run, room->sums);
            gs_picture_divide_to_grey(run, room->sums, factors);
        } else {
            gs_picture_sum(run, room->sums);
            gs_picture_divide(run, room->sums, factors);
        }
    }
}

/* Returns false, having written nothing, for what is left to gs_picture_read_plainly. */
GS_PICTURE_LOOP bool gs_picture_read_in_runs(const gs_picture_t *picture, const gs_camera_frame_t *frame,
                                             const gs_view_t *view, uint8_t *out)
{
    const gs_picture_plan_t plan = gs_picture_plan(picture, frame, view, out);
    if (plan.way == GS_PICTURE_PLAINLY) {
        return false;
    }
    gs_picture_room_t room;
    gs_picture_run_t run;
    gs_picture_begin(picture, frame, view, &run);
    if (plan.way == GS_PICTURE_LOOK_UP) {
        gs_picture_tabulate(&run, room.elements);
    }
    const gs_rectangle_t to = view->to;
    const uint32_t right = to.left + to.width;
    uint8_t *const first_red = run.colour_bytes < 0 ? out - 2 * run.colour_bytes : out;
    for (uint32_t y = 0; y < picture->height; ++y) {
        uint8_t *const row = first_red + (size_t)y * picture->width * run.pixel_bytes;
        if (y - to.top >= to.height) {
            gs_picture_fill(&run, row, picture->width);
        } else {
            gs_picture_read_row(&plan, frame, view, y - to.top, &run, &room, row + to.left * run.pixel_bytes);
            if (to.left > 0) {
                gs_picture_fill(&run, row, to.left);
            }
            if (right < picture->width) {
                gs_picture_fill(&run, row + right * run.pixel_bytes, picture->width - right);
            }
        }
        if (picture->element_bytes > 1) {
            gs_picture_widen(picture, y, out);
        }
    }
    return true;
}

#endif
