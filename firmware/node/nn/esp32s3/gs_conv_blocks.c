#include "gs_conv_blocks.h"

#include "../gs_panel.h"
#include "gs_channels.h"

#if GS_TUNED

/* A picture is cut into rectangles of positions whose windows the padding clips alike: nine for a window of 3 x 3. Each is
   one product, so nothing is added for padding and no position pays for finding its taps. */

#define BAND_POSITIONS 24u /* at least, to pay for filling a panel */

static const float zeros[GS_LOOP_SUMS];

GS_INLINE int32_t bytes_of(uint32_t floats)
{
    return (int32_t)(floats * sizeof(float));
}

/* Positions along one axis that are computed alike. */
typedef struct {
    uint32_t count;
    uint32_t terms; /* that each of them has along this axis */
    uint32_t tap;   /* of the first term */
    uint32_t read;  /* the position that the first term of the first of them reads */
} run_t;

/* A part of a window along one axis, whose units are rows or numbers of a row. */
typedef struct {
    int32_t start; /* the unit that it begins with at output 0 */
    int32_t step;
    int32_t length;
    int32_t units; /* of the input */
} part_t;

/* The part whose first unit in the window is `first`, where a position has `depth` units. */
GS_INLINE part_t part_of(const gs_axis_t *axis, uint32_t depth, uint32_t first, uint32_t length)
{
    return (part_t){(int32_t)(first - axis->before * depth), (int32_t)(axis->stride * depth), (int32_t)length,
                    (int32_t)(axis->in * depth)};
}

/* The outputs from `out` on, before `end`. */
GS_INLINE run_t outputs_from(const part_t *part, uint32_t out, uint32_t end)
{
    const int32_t start = part->start + (int32_t)out * part->step;
    const int32_t spare = part->units - start - part->length;
    if (start >= 0 && spare >= 0) {
        return (run_t){gs_panel_next(end, out, (uint32_t)(spare / part->step) + 1), (uint32_t)part->length, 0,
                       (uint32_t)start};
    }
    const int32_t tap = start < 0 ? -start : 0;
    const int32_t terms = part->length - tap + (spare < 0 ? spare : 0);
    return terms > 0 ? (run_t){1, (uint32_t)terms, (uint32_t)tap, (uint32_t)(start + tap)} : (run_t){1, 0, 0, 0};
}

/* The inputs `in`, `in` + stride, ... before `end`. Their terms are the outputs that read them, so the tap descends. */
GS_INLINE run_t inputs_from(const gs_axis_t *axis, uint32_t in, uint32_t end)
{
    const uint32_t at = in + axis->before;
    const gs_range_t readers = gs_axis_readers(axis, in);
    const uint32_t terms = readers.end > readers.first ? readers.end - readers.first : 0;
    run_t run = {1, terms, terms ? at - readers.first * axis->stride : 0, terms ? readers.first : 0};
    if (at + axis->stride >= axis->kernel && at / axis->stride < axis->out) {
        run.count = gs_panel_next(axis->out, at / axis->stride, (end - 1 - in) / axis->stride + 1);
    }
    return run;
}

/* How many rows of a picture are taken through all blocks of channels at a time. Large activations usually lie
   in PSRAM, and should be read from the cache after the first block. */
static uint32_t band_rows(const gs_layer_t *layer, uint32_t height, uint32_t width)
{
    const uint32_t floats = gs_layer_inputs(layer) + gs_layer_outputs(layer);
    if (floats <= 2 * GS_CONV_CACHED_FLOATS) {
        return height;
    }
    const uint32_t fitting = GS_CONV_CACHED_FLOATS / (floats / height + 1);
    const uint32_t least = (BAND_POSITIONS + width - 1) / width;
    return fitting > least ? fitting : least;
}

GS_INLINE gs_range_t band_from(uint32_t first, uint32_t rows, uint32_t height)
{
    return (gs_range_t){first, first + gs_panel_next(height, first, rows)};
}

/* Copy `count` numbers of some filters, which are `filter` floats apart, into the columns of a panel. */
static void fill_panel(gs_loop_row_t *panel, const float *from, uint32_t filter, uint32_t count, uint32_t columns)
{
    if (columns == GS_LOOP_SUMS) {
        gs_loop_fill(panel, from, filter * sizeof *from, count);
        return;
    }
    for (uint32_t k = 0; k < count; ++k) {
        for (uint32_t i = 0; i < GS_LOOP_SUMS; ++i) {
            panel[k].column[i] = i < columns ? from[i * filter + k] : 0.0f;
        }
    }
}

/* --- forward ---------------------------------------------------------------------------------------------------- */

/* Add the part of the filters that the panel holds to one block of channels, in some rows of the output. */
GS_INLINE void add_part(const gs_layer_t *layer, gs_blocks_t *p, const part_t *rows, const part_t *numbers,
                        const gs_loop_row_t *panel, gs_range_t band, const float *x, float *z)
{
    const bool begins_or_ends = p->start || p->finish != GS_BLOCKS_KEEP;
    p->lines.b = numbers->length * (int32_t)sizeof *panel;
    for (uint32_t v = band.first; v < band.end; v += p->rows.count) {
        const run_t ys = outputs_from(rows, v, band.end);
        const float *row = gs_loop_step(x, (int32_t)ys.read * p->lines.a);
        const gs_loop_row_t *taps = panel + ys.tap * (uint32_t)numbers->length;
        p->rows.count = ys.count;
        p->lines.count = ys.terms ? ys.terms : 1;
        p->c = z + v * layer->x.out * layer->outputs;
        for (uint32_t u = 0; (ys.terms || begins_or_ends) && u < layer->x.out;) {
            const run_t xs = outputs_from(numbers, u, layer->x.out);
            p->places.count = xs.count;
            p->terms.count = ys.terms ? xs.terms : 0;
            p->a = gs_loop_step(row, (int32_t)xs.read * p->terms.a);
            p->b = taps[xs.tap].column;
            gs_blocks_add(p);
            p->c += xs.count * layer->outputs;
            u += xs.count;
        }
    }
}

void gs_conv_blocks_forward(const gs_layer_t *layer, const float *w, const float *x, float *z, bool skips)
{
    const bool is_depthwise = gs_conv_blocks_are_depthwise(layer);
    const uint32_t depth = is_depthwise ? 1 : layer->channels;
    const uint32_t line = layer->x.kernel * depth;
    const uint32_t filter = layer->y.kernel * line;
    const uint32_t parts = (line + GS_CONV_PANEL_ROWS - 1) / GS_CONV_PANEL_ROWS;
    const uint32_t width = (line + parts - 1) / parts;
    const uint32_t height = parts > 1 ? 1 : GS_CONV_PANEL_ROWS / line;
    const uint32_t rows = band_rows(layer, layer->y.out, layer->x.out);
    const int32_t x_line = bytes_of(layer->x.in * layer->channels);
    gs_loop_row_t panel[GS_CONV_PANEL_ROWS];
    gs_blocks_t p = {
        .terms = {bytes_of(is_depthwise ? layer->channels : 1), sizeof *panel, 0},
        .lines = {x_line, 0, 0},
        .places = {bytes_of(layer->x.stride * layer->channels), bytes_of(layer->outputs), 0},
        .rows = {(int32_t)layer->y.stride * x_line, bytes_of(layer->x.out * layer->outputs), 0},
        .c_column = sizeof *z,
        .factor = is_depthwise ? GS_BLOCKS_ROW
                  : skips      ? GS_BLOCKS_NONZERO
                               : GS_BLOCKS_NUMBER,
    };
    for (uint32_t v = 0; v < layer->y.out; v += rows) {
        for (uint32_t o = 0; o < layer->outputs; o += GS_LOOP_SUMS) {
            p.columns = gs_panel_next(layer->outputs, o, GS_LOOP_SUMS);
            p.start = layer->lacks_bias ? zeros : w + layer->weights + o;
            for (uint32_t k = 0, count; k < filter; k += count, p.start = NULL) {
                const part_t ys = part_of(&layer->y, 1, k / line, gs_panel_next(layer->y.kernel, k / line, height));
                const part_t xs = part_of(&layer->x, depth, k % line, gs_panel_next(line, k % line, width));
                count = (uint32_t)(ys.length * xs.length);
                p.finish = layer->relu && k + count == filter ? GS_BLOCKS_RELU : GS_BLOCKS_KEEP;
                fill_panel(panel, w + o * filter + k, filter, count, p.columns);
                add_part(layer, &p, &ys, &xs, panel, band_from(v, rows, layer->y.out), is_depthwise ? x + o : x, z + o);
            }
        }
    }
}

/* --- the gradient by W and b ------------------------------------------------------------------------------------ */

/* The terms are positions, and each tap of all filters is a product. Its rows b are those of dz, and its numbers a those of
   x; to skip the zeros of dz, it is the other way round. */

/* How a factor moves from term to term, and from line to line. */
typedef struct {
    int32_t term;
    int32_t line;
} steps_t;

GS_INLINE gs_blocks_t gradient_product(const gs_layer_t *layer, gs_conv_skips_t skips, steps_t a, steps_t b)
{
    const int32_t filter = bytes_of(layer->weights / layer->outputs);
    gs_blocks_t p = {
        .terms = {a.term, b.term, 0},
        .lines = {a.line, b.line, 0},
        .places = {sizeof(float), sizeof(float), layer->channels},
        .rows = {0, 0, 1},
        .c_column = filter,
        .factor = skips == GS_CONV_SKIPS_NOTHING ? GS_BLOCKS_NUMBER : GS_BLOCKS_NONZERO,
    };
    if (gs_conv_blocks_are_depthwise(layer)) {
        p.places = p.rows;
        p.factor = GS_BLOCKS_ROW;
    } else if (skips == GS_CONV_SKIPS_DZ) {
        p.places = (gs_blocks_places_t){sizeof(float), filter, layer->outputs};
        p.c_column = sizeof(float);
    }
    return p;
}

/* Compute a product for all `columns`, a block after the other. */
GS_INLINE void add_columns(gs_blocks_t *p, uint32_t columns)
{
    for (;; columns -= GS_LOOP_SUMS) {
        p->columns = gs_panel_next(columns, 0, GS_LOOP_SUMS);
        gs_blocks_add(p);
        if (columns <= GS_LOOP_SUMS) {
            return;
        }
        p->a += p->factor == GS_BLOCKS_ROW ? GS_LOOP_SUMS : 0;
        p->b += GS_LOOP_SUMS;
        p->c = gs_loop_to(p->c, GS_LOOP_SUMS * (size_t)p->c_column);
    }
}

void gs_conv_blocks_gradient(const gs_layer_t *layer, const float *dz, const float *x, float *g, gs_conv_skips_t skips)
{
    const gs_axis_t *across = &layer->x;
    const gs_axis_t *down = &layer->y;
    const uint32_t depth = gs_conv_blocks_are_depthwise(layer) ? 1 : layer->channels;
    const uint32_t rows = band_rows(layer, down->out, across->out);
    const uint32_t dz_line = across->out * layer->outputs;
    const bool is_turned = skips == GS_CONV_SKIPS_DZ;
    const steps_t of_x = {bytes_of(across->stride * layer->channels),
                          bytes_of(down->stride * across->in * layer->channels)};
    const steps_t of_dz = {bytes_of(layer->outputs), bytes_of(dz_line)};
    const bool has_gaps = of_x.line != (int32_t)across->out * of_x.term;
    gs_blocks_t p = gradient_product(layer, skips, is_turned ? of_dz : of_x, is_turned ? of_x : of_dz);
    for (uint32_t v = 0; v < down->out; v += rows) {
        const gs_range_t band = band_from(v, rows, down->out);
        for (uint32_t k_y = 0; k_y < down->kernel; ++k_y) {
            const gs_range_t ys = gs_axis_outputs(down, k_y);
            const uint32_t top = ys.first > band.first ? ys.first : band.first;
            const uint32_t end = ys.end < band.end ? ys.end : band.end;
            for (uint32_t k_x = 0; end > top && k_x < across->kernel; ++k_x) {
                const gs_range_t xs = gs_axis_outputs(across, k_x);
                if (xs.end <= xs.first) {
                    continue;
                }
                const uint32_t y_in = top * down->stride + k_y - down->before;
                const uint32_t x_in = xs.first * across->stride + k_x - across->before;
                const float *inputs = x + (y_in * across->in + x_in) * layer->channels;
                const float *slopes = dz + top * dz_line + xs.first * layer->outputs;
                const bool is_one_line = !has_gaps && xs.end - xs.first == across->out;
                p.a = is_turned ? slopes : inputs;
                p.b = is_turned ? inputs : slopes;
                p.c = g + (k_y * across->kernel + k_x) * depth;
                p.terms.count = (xs.end - xs.first) * (is_one_line ? end - top : 1);
                p.lines.count = is_one_line ? 1 : end - top;
                add_columns(&p, is_turned ? layer->channels : layer->outputs);
            }
        }
        if (!layer->lacks_bias) {
            gs_channels_sum(g + layer->weights, dz + v * dz_line, NULL, layer->outputs, (band.end - v) * across->out);
        }
    }
}

/* --- the gradient by the input ---------------------------------------------------------------------------------- */

/* Pass the gradient of one block of channels down to some rows of the input. A tap of the filters has `tap_bytes` in b, and
   `across` and `down` are the levels of `p` that go through the outputs that read an input. */
static void pass_block(const gs_layer_t *layer, gs_blocks_t *p, gs_blocks_terms_t *across, gs_blocks_terms_t *down,
                       gs_range_t band, const float *dz, const float *b, int32_t tap_bytes, const gs_below_t *below)
{
    const gs_axis_t *y = &layer->y;
    const gs_axis_t *x = &layer->x;
    const gs_blocks_terms_t terms = p->terms;
    for (uint32_t top = band.first; top < band.end && top < band.first + y->stride; ++top) {
        for (uint32_t v = top; v < band.end; v += p->rows.count * y->stride) {
            const run_t ys = inputs_from(y, v, band.end);
            p->rows.count = ys.count;
            for (uint32_t left = 0; left < x->in && left < x->stride; ++left) {
                for (uint32_t u = left; u < x->in; u += p->places.count * x->stride) {
                    const run_t xs = inputs_from(x, u, x->in);
                    const uint32_t at = (v * x->in + u) * layer->channels;
                    p->places.count = xs.count;
                    p->a = dz + (ys.read * x->out + xs.read) * layer->outputs;
                    p->b = gs_loop_step(b, (int32_t)(ys.tap * x->kernel + xs.tap) * tap_bytes);
                    p->c = below->values + at;
                    p->others = below->others ? below->others + at : NULL;
                    p->terms.count = terms.count;
                    across->count = xs.terms;
                    down->count = ys.terms;
                    if (xs.terms == 0 || ys.terms == 0) { /* nothing reads these inputs */
                        p->terms.count = p->planes.count = 0;
                        p->lines.count = 1;
                    }
                    gs_blocks_add(p);
                }
            }
        }
    }
    p->terms = terms;
}

void gs_conv_blocks_down(const gs_layer_t *layer, const float *w, const float *dz, const gs_below_t *below, bool skips)
{
    const bool is_depthwise = gs_conv_blocks_are_depthwise(layer);
    const uint32_t filter = layer->weights / layer->outputs;
    const uint32_t rows = band_rows(layer, layer->y.in, layer->x.in);
    gs_loop_row_t panel[GS_CONV_PANEL_ROWS];
    const int32_t tap_bytes = is_depthwise ? (int32_t)sizeof *panel : bytes_of(layer->channels);
    gs_blocks_t p = {
        .start = zeros,
        .terms = {sizeof *dz, bytes_of(filter), layer->outputs},
        .places = {bytes_of(layer->outputs), bytes_of(layer->x.stride * layer->channels), 0},
        .rows = {bytes_of(layer->x.out * layer->outputs), bytes_of(layer->y.stride * layer->x.in * layer->channels), 0},
        .c_column = sizeof *dz,
        .factor = is_depthwise ? GS_BLOCKS_ROW
                  : skips      ? GS_BLOCKS_NONZERO
                               : GS_BLOCKS_NUMBER,
        .finish = below->relu ? GS_BLOCKS_GATE : GS_BLOCKS_KEEP,
    };
    /* The terms of an input are in the order (y, x, o). A depthwise layer has no o. */
    gs_blocks_terms_t *across = is_depthwise ? &p.terms : &p.lines;
    gs_blocks_terms_t *down = is_depthwise ? &p.lines : &p.planes;
    *across = (gs_blocks_terms_t){p.places.a, -(int32_t)layer->x.stride * tap_bytes, 0};
    *down = (gs_blocks_terms_t){p.rows.a, -(int32_t)(layer->y.stride * layer->x.kernel) * tap_bytes, 0};
    for (uint32_t v = 0; v < layer->y.in; v += rows) {
        for (uint32_t c = 0; c < layer->channels; c += GS_LOOP_SUMS) {
            const gs_below_t block = {below->values + c, below->others ? below->others + c : NULL, below->relu};
            p.columns = gs_panel_next(layer->channels, c, GS_LOOP_SUMS);
            if (is_depthwise) {
                fill_panel(panel, w + c * filter, filter, filter, p.columns);
            }
            pass_block(layer, &p, across, down, band_from(v, rows, layer->y.in), is_depthwise ? dz + c : dz,
                       is_depthwise ? panel->column : w + c, tap_bytes, &block);
        }
    }
}

#endif
