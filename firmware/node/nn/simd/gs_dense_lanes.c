#include "gs_dense_lanes.h"

#include "../../base/gs_bytes.h"
#include "gs_lanes.h"
#include "gs_turn.h"

#if GS_LANES > 1

#define STRIP GS_MASKED_TERMS
#define PANEL_FLOATS (STRIP * GS_MASKED_COLUMNS)
#define TRANSPOSED_INPUTS (PANEL_FLOATS / GS_PANEL_COLUMNS / 2) /* of a panel of samples */

size_t gs_dense_panel_floats(uint32_t width)
{
    const size_t rows = gs_perceptron_row(width);
    const size_t floats = rows * (rows > GS_PANEL_COLUMNS ? rows : GS_PANEL_COLUMNS);
    return floats < PANEL_FLOATS ? floats : PANEL_FLOATS;
}

size_t gs_dense_mask_count(uint32_t width, uint32_t samples)
{
    return (size_t)(width / STRIP + 1) * (samples / STRIP + 1) * STRIP;
}

static uint32_t at_most(uint32_t count, uint32_t most)
{
    return count < most ? count : most;
}

static uint32_t padded(uint32_t count)
{
    return (uint32_t)gs_perceptron_row(count);
}

/* The width of the next block of the columns that are left. Blocks are about equally wide, since narrow ones are slow. */
static uint32_t block_of(uint32_t left)
{
    if (left <= GS_MASKED_COLUMNS) {
        return left;
    }
    const uint32_t blocks = (left + GS_MASKED_COLUMNS - 1) / GS_MASKED_COLUMNS;
    return padded((left + blocks - 1) / blocks);
}

__attribute__((noinline)) static void transpose(const float *from, size_t from_row, uint32_t rows, uint32_t columns,
                                                float *to, size_t to_row)
{
    gs_turn(from, from_row, rows, columns, to, to_row);
}

/* Clear the padding of rows that are about to get `columns` numbers each. */
static void clear_padding(float *rows, uint32_t count, uint32_t columns)
{
    const size_t row = padded(columns);
    for (size_t r = 1; columns < row && r <= count; ++r) {
        gs_lanes_put(rows + r * row - GS_LANES, &(gs_lanes_t){0}, GS_LANES);
    }
}

/* --- estimates, in products of vectors -------------------------------------------------------------------------- */

/* In so small a layer, looking for zeros takes longer than multiplying by them. */
static bool is_tiny(const gs_dense_t *dense)
{
    return (size_t)dense->x.width * dense->outputs <= 512;
}

/* The share of nonzeros in a few samples. */
static float density_of(const gs_dense_rows_t *rows, uint32_t samples)
{
    const uint32_t seen = at_most(samples, GS_DENSE_PROBED);
    uint32_t nonzeros = 0;
    for (size_t i = 0; i < seen * gs_perceptron_row(rows->width); ++i) {
        nonzeros += rows->at[i] != 0.0f;
    }
    return (float)nonzeros / (float)(seen * rows->width);
}

/* Rows that go together have more terms than one alone, but share what each term costs beside its vectors. */
static float masked_cost(uint32_t rows, uint32_t terms, float density, uint32_t columns)
{
    const uint32_t vectors = padded(block_of(columns)) / GS_LANES;
    const float together = (float)gs_masked_rows_together(vectors);
    const float share = density * (2.0f + together) / 3.0f;
    const float steps = (share < 1.0f ? share : 1.0f) * (float)terms + 2.0f * (float)((terms + STRIP - 1) / STRIP);
    return (float)rows * steps * (float)(padded(columns) / GS_LANES) * (1.0f + 3.0f / (together * (float)vectors));
}

static float transposing_cost(uint32_t rows, uint32_t columns)
{
    return 4.0f / GS_LANES * (float)rows * (float)columns;
}

static float across_samples_cost(const gs_dense_t *dense)
{
    return (float)dense->x.width * (float)dense->outputs * (float)(padded(dense->samples) / GS_LANES) +
           transposing_cost(dense->samples, dense->x.width);
}

static float transposed_outputs_cost(const gs_dense_t *dense, float density)
{
    return masked_cost(dense->samples, dense->x.width, density, dense->outputs);
}

static float transposed_gradient_cost(const gs_dense_t *dense, float density)
{
    return masked_cost(dense->x.width, dense->samples, density, dense->outputs);
}

bool gs_dense_gains_by_transposing(const gs_dense_t *dense, uint32_t batches, uint32_t arrays)
{
    if (is_tiny(dense)) {
        return false;
    }
    const float density = density_of(&dense->x, dense->samples);
    const float once = transposing_cost(dense->outputs, dense->x.width);
    const float across = across_samples_cost(dense);
    const float outputs = transposed_outputs_cost(dense, density);
    if (arrays == 0) {
        return outputs + once / (float)batches < across;
    }
    const float with =
        outputs + transposed_gradient_cost(dense, density) + 2.0f * (float)arrays * once / (float)batches;
    const float reading = 2.0f * transposing_cost(dense->samples, dense->x.width); /* to convert bytes to floats */
    const float gradient = masked_cost(dense->outputs, dense->samples, 0.5f, dense->x.width); /* behind a ReLU */
    return with < reading + (outputs + once < across ? outputs + once : across) + gradient;
}

/* --- the transposed weights ------------------------------------------------------------------------------------- */

/* Each block of outputs has its own padded rows, one per input. */
static size_t transposed_at(const gs_dense_t *dense, uint32_t output, uint32_t columns, uint32_t input)
{
    return (size_t)output * dense->x.width + (size_t)input * padded(columns);
}

/* Whether the weights of a block of outputs are moderate. This reads them in order, which is the fastest way into the cache. */
static bool is_moderate_block(const gs_dense_t *dense, uint32_t output, uint32_t columns)
{
    return gs_are_moderate(dense->w + (size_t)output * dense->x.width, (size_t)columns * dense->x.width);
}

/* Transpose a strip of inputs of a block of outputs. */
static void transpose_strip(const gs_dense_t *dense, uint32_t output, uint32_t columns, uint32_t input, float *to)
{
    const size_t inputs = dense->x.width;
    const uint32_t terms = at_most(dense->x.width - input, STRIP);
    clear_padding(to, terms, columns);
    transpose(dense->w + output * inputs + input, inputs, columns, terms, to, padded(columns));
}

void gs_dense_transpose(gs_dense_t *dense, float *room)
{
    dense->transposed = room;
    dense->is_finite = true;
    for (uint32_t o = 0, columns; o < dense->outputs; o += columns) {
        columns = block_of(dense->outputs - o);
        dense->is_finite &= is_moderate_block(dense, o, columns);
        for (uint32_t i = 0; i < dense->x.width; i += STRIP) {
            transpose_strip(dense, o, columns, i, room + transposed_at(dense, o, columns, i));
        }
    }
}

void gs_dense_transpose_back(const gs_dense_t *dense, float *w)
{
    const uint32_t inputs = dense->x.width;
    for (uint32_t o = 0, columns; o < dense->outputs; o += columns) {
        columns = block_of(dense->outputs - o);
        for (uint32_t i = 0; i < inputs; i += STRIP) {
            transpose(dense->transposed + transposed_at(dense, o, columns, i), padded(columns),
                      at_most(inputs - i, STRIP), columns, w + (size_t)o * inputs + i, inputs);
        }
    }
}

/* --- products with the weights ---------------------------------------------------------------------------------- */

/* Continue the sums of all samples by the strip of terms from `first` on, whose other factors are the rows product->b. */
static void add_strip(const gs_dense_t *dense, gs_masked_product_t *product, const gs_dense_rows_t *factors,
                      uint32_t first, bool skips)
{
    const uint32_t terms = at_most(factors->width - first, STRIP);
    uint64_t *masks = dense->masks;
    product->masks = masks;
    product->a = (gs_factors_t){factors->at, factors->table, first, padded(factors->width), 1};
    product->b_term = product->columns;
    product->rows = dense->samples;
    gs_write_masks(&product->a, product->rows, terms, skips, masks);
    gs_masked_product(product);
    product->start = product->c;
    product->start_row = product->c_row;
}

static bool has_negative_zero(const float *numbers, uint32_t count)
{
    uint32_t found = 0;
    for (uint32_t i = 0; i < count; ++i) {
        found += gs_bits_of(numbers[i]) == 0x80000000u;
    }
    return found != 0;
}

/* The lanes of a vector are outputs. */
static void outputs_by_transposed(gs_dense_t *dense, float *z)
{
    const float *biases = dense->w + (size_t)dense->outputs * dense->x.width;
    float start[GS_MASKED_COLUMNS];
    dense->is_finite = dense->is_finite || !dense->transposed; /* until a block shows otherwise */
    for (uint32_t o = 0, columns; o < dense->outputs; o += columns) {
        columns = block_of(dense->outputs - o);
        dense->is_finite &= dense->transposed || is_moderate_block(dense, o, columns);
        clear_padding(start, 1, columns);
        memcpy(start, biases + o, columns * sizeof *start);
        const bool may_skip = !has_negative_zero(start, padded(columns));
        gs_masked_product_t product = {
            .start = start, .c = z + o, .c_row = padded(dense->outputs), .columns = padded(columns)};
        for (uint32_t i = 0; i < dense->x.width; i += STRIP) {
            if (!dense->transposed) {
                transpose_strip(dense, o, columns, i, dense->panel);
            }
            product.b = dense->transposed ? dense->transposed + transposed_at(dense, o, columns, i) : dense->panel;
            add_strip(dense, &product, &dense->x, i, may_skip && dense->is_finite);
        }
    }
}

/* The lanes of a vector are samples, so W is used as it is, and few outputs waste no lanes. */
static void outputs_across_samples(const gs_dense_t *dense)
{
    const uint32_t inputs = dense->x.width;
    const size_t row = padded(dense->samples);
    const float *biases = dense->w + (size_t)dense->outputs * inputs;
    for (uint32_t o = 0; o < dense->outputs; ++o) {
        const gs_lanes_t bias = gs_lanes_all(biases[o]);
        for (size_t s = 0; s < row; s += GS_LANES) {
            gs_lanes_put(dense->by_output + o * row + s, &bias, GS_LANES);
        }
    }
    for (uint32_t i = 0; i < inputs; i += TRANSPOSED_INPUTS) {
        const uint32_t terms = at_most(inputs - i, TRANSPOSED_INPUTS);
        for (uint32_t s = 0; s < dense->samples; s += GS_PANEL_COLUMNS) {
            const uint32_t columns = gs_panel_columns(dense->samples, s);
            clear_padding(dense->panel, terms, columns);
            transpose(dense->x.at + (size_t)s * padded(inputs) + i, padded(inputs), columns, padded(terms),
                      dense->panel, padded(columns));
            gs_product_add(&(gs_product_t){.c = dense->by_output + s,
                                           .a = dense->w + i,
                                           .b = dense->panel,
                                           .a_r = inputs,
                                           .b_k = padded(columns),
                                           .c_r = row,
                                           .rows = dense->outputs,
                                           .terms = terms,
                                           .width = padded(columns)});
        }
    }
}

void gs_dense_rows_of_outputs(const gs_dense_t *dense, float *z)
{
    const uint32_t row = padded(dense->samples);
    const uint32_t outputs = padded(dense->outputs);
    memset(dense->by_output + (size_t)dense->outputs * row, 0, (size_t)(outputs - dense->outputs) * row * sizeof *z);
    transpose(dense->by_output, row, outputs, row, z, outputs);
}

void gs_dense_outputs(gs_dense_t *dense, float *z, bool as_logits)
{
    if (dense->transposed || gs_dense_gains_by_transposing(dense, 1, 0)) {
        outputs_by_transposed(dense, z);
        if (as_logits) {
            const uint32_t row = padded(dense->outputs);
            clear_padding(dense->by_output, row, dense->samples);
            transpose(z, row, dense->samples, row, dense->by_output, padded(dense->samples));
        }
    } else {
        outputs_across_samples(dense);
        dense->is_finite = false;
        if (!as_logits) {
            gs_dense_rows_of_outputs(dense, z);
        }
    }
}

void gs_dense_input_slopes(const gs_dense_t *dense, const gs_dense_rows_t *dz, float *dx)
{
    const uint32_t inputs = dense->x.width;
    float *panel = dense->panel;
    for (uint32_t i = 0, columns; i < inputs; i += columns) {
        columns = block_of(inputs - i);
        gs_masked_product_t product = {.b = panel, .c = dx + i, .c_row = padded(inputs), .columns = padded(columns)};
        for (uint32_t o = 0; o < dense->outputs; o += STRIP) {
            const size_t terms = at_most(dense->outputs - o, STRIP);
            clear_padding(panel, (uint32_t)terms, columns);
            for (size_t k = 0; k < terms; ++k) {
                memcpy(panel + k * product.columns, dense->w + (o + k) * inputs + i, columns * sizeof *panel);
            }
            add_strip(dense, &product, dz, o, !is_tiny(dense) && gs_are_moderate(panel, terms * product.columns));
        }
    }
}

/* --- gradients -------------------------------------------------------------------------------------------------- */

/* Write the masks [strip of samples][column] for a product with one row for each column of `factors`. */
static void mask_columns(const gs_dense_t *dense, const gs_dense_rows_t *factors, bool skips)
{
    const uint32_t row = padded(factors->width);
    uint64_t *masks = dense->masks;
    for (uint32_t s = 0; s < dense->samples; s += STRIP, masks += row) {
        const gs_factors_t a = {factors->at, factors->table, (size_t)s * row, 1, row};
        gs_write_masks(&a, factors->width, at_most(dense->samples - s, STRIP), skips, masks);
    }
}

/* Run a product of up to STRIP rows whose terms are all the samples. Sums that are not finished wait in the panel. */
static void sum_over_samples(const gs_dense_t *dense, const gs_masked_product_t *whole)
{
    gs_masked_product_t strip = *whole;
    for (uint32_t s = 0; s < dense->samples; s += STRIP) {
        const bool is_last = dense->samples - s <= STRIP;
        strip.masks = whole->masks + s / STRIP * whole->a.term;
        strip.a.first = whole->a.first + s * whole->a.term;
        strip.b = whole->b + s * whole->b_term;
        strip.c = is_last ? whole->c : dense->panel;
        strip.c_row = is_last ? whole->c_row : padded(whole->columns);
        strip.columns = is_last ? whole->columns : padded(whole->columns);
        strip.rate = is_last ? whole->rate : NULL;
        gs_masked_product(&strip);
        strip.start = dense->panel;
        strip.start_row = padded(whole->columns);
    }
}

/* The part of the sum of outer products of `factors` and `rows` that begins at a row and a column, without its target. */
static gs_masked_product_t outer_products(const gs_dense_t *dense, const gs_dense_rows_t *factors, uint32_t row,
                                          const gs_dense_rows_t *rows, uint32_t column, const float *rate)
{
    return (gs_masked_product_t){.masks = dense->masks + row,
                                 .a = {factors->at, factors->table, row, 1, padded(factors->width)},
                                 .b = rows->at + column,
                                 .b_term = padded(rows->width),
                                 .rows = at_most(factors->width - row, STRIP),
                                 .columns = block_of(rows->width - column),
                                 .rate = rate};
}

static void gradient_by_outputs(const gs_dense_t *dense, const gs_dense_rows_t *dz, float *target, const float *rate)
{
    const uint32_t inputs = dense->x.width;
    mask_columns(dense, dz, dense->x.is_moderate && !is_tiny(dense));
    for (uint32_t i = 0; i < inputs; i += block_of(inputs - i)) {
        for (uint32_t o = 0; o < dense->outputs; o += STRIP) {
            gs_masked_product_t product = outer_products(dense, dz, o, &dense->x, i, rate);
            product.c = target + (size_t)o * inputs + i;
            product.c_row = inputs;
            sum_over_samples(dense, &product);
        }
    }
}

static void gradient_by_inputs(const gs_dense_t *dense, const gs_dense_rows_t *dz, const gs_dense_update_t *update)
{
    const uint32_t inputs = dense->x.width;
    mask_columns(dense, &dense->x, dz->is_moderate);
    for (uint32_t o = 0, columns; o < dense->outputs; o += columns) {
        columns = block_of(dense->outputs - o);
        for (uint32_t i = 0; i < inputs; i += STRIP) {
            gs_masked_product_t product = outer_products(dense, &dense->x, i, dz, o, update->rate);
            const size_t at = transposed_at(dense, o, columns, i);
            product.c = update->rate ? dense->transposed + at : dense->panel;
            product.c_row = product.columns = padded(columns);
            sum_over_samples(dense, &product);
            if (!dense->transposed) {
                float *g = update->target + (size_t)o * inputs + i;
                transpose(product.c, product.c_row, product.rows, columns, g, inputs);
            } else if (!update->rate) {
                update->take(update->ctx, at, product.c, product.rows * product.columns);
            }
        }
    }
}

static void gradient_of_biases(const gs_dense_t *dense, const gs_dense_rows_t *dz, float *target, const float *rate)
{
    const size_t row = padded(dz->width);
    float *sums = dense->panel;
    for (uint32_t o = 0; o < dz->width; o += GS_LANES) {
        gs_lanes_t sum = {0};
        for (size_t s = 0; s < dense->samples; ++s) {
            sum = sum + gs_lanes_load(dz->at + s * row + o);
        }
        gs_lanes_put(sums, &sum, GS_LANES);
        gs_masked_finish(target + o, sums, at_most(dz->width - o, GS_LANES), rate);
    }
}

static bool gradient_gains_by_transposing(const gs_dense_t *dense, const gs_dense_rows_t *dz)
{
    const uint32_t inputs = dense->x.width;
    return transposed_gradient_cost(dense, density_of(&dense->x, dense->samples)) +
               transposing_cost(dense->outputs, inputs) <
           masked_cost(dense->outputs, dense->samples, density_of(dz, dense->samples), inputs);
}

void gs_dense_gradient(const gs_dense_t *dense, const gs_dense_rows_t *dz, const gs_dense_update_t *update)
{
    if (dense->transposed || (!update->rate && !is_tiny(dense) && gradient_gains_by_transposing(dense, dz))) {
        gradient_by_inputs(dense, dz, update);
    } else {
        gradient_by_outputs(dense, dz, update->target, update->rate);
    }
    gradient_of_biases(dense, dz, update->target + (size_t)dense->outputs * dense->x.width, update->rate);
}

#endif
