#include "gs_sparse.h"

#include "../gs_conv.h"
#include "../gs_panel.h"
#include "gs_conv_blocks.h"
#include "gs_conv_lists.h"
#include "gs_terms.h"

#if GS_TUNED

/* Densities are sixteenths of the factors that are not zero. Lists win over the panels of gs_conv.c up to these, and
   always over gs_dense.c. */
#define FORWARD_DENSITY_MOST 9u
#define BACKWARD_DENSITY_MOST 8u
#define LISTS_DENSITY_MOST 4u  /* above it, blocks (gs_blocks.h) win unless the layer's shape suits lists */
#define TESTS_DENSITY_MOST 12u /* above it, looking for zeros costs more than it saves */
#define LISTED_WEIGHTS_MOST 6144u

/* --- DENSE ------------------------------------------------------------------------------------------------------ */

GS_INLINE gs_terms_t list_inputs(gs_term_t *room, const float *x, uint32_t first, uint32_t inputs)
{
    return gs_terms_of(room, x, first, gs_panel_next(inputs, first, GS_LIST_INPUTS));
}

static void sparse_dense_forward(const gs_layer_t *layer, const float *w, const float *x, float *z)
{
    const uint32_t inputs = gs_layer_inputs(layer);
    gs_term_t room[GS_LIST_INPUTS];
    gs_terms_sums_t sums = {w + layer->weights, w, z, (size_t)inputs * GS_FLOAT_BYTES, layer->outputs, false, 0};
    for (uint32_t first = 0; first < inputs; first += GS_LIST_INPUTS, sums.start = z) {
        sums.relu = layer->relu && inputs - first <= GS_LIST_INPUTS;
        gs_terms_sum(&sums, list_inputs(room, x, first, inputs));
    }
}

static void sparse_dense_gradient(const gs_layer_t *layer, const float *dz, const float *x, float *g)
{
    const uint32_t inputs = gs_layer_inputs(layer);
    gs_term_t room[GS_LIST_INPUTS];
    gs_term_t slope_room[GS_LIST_SLOPES];
    for (uint32_t o = 0; o < layer->outputs; o += GS_LIST_SLOPES) {
        const gs_terms_t slopes = gs_terms_of(slope_room, dz, o, gs_panel_next(layer->outputs, o, GS_LIST_SLOPES));
        gs_loop_scatter(g + layer->weights, slopes.first, slopes.count);
        for (uint32_t first = 0; first < inputs; first += GS_LIST_INPUTS) {
            gs_terms_outer(g, inputs, slopes, list_inputs(room, x, first, inputs));
        }
    }
}

static void sparse_dense_down(const gs_layer_t *layer, const float *w, const float *dz, const gs_below_t *below)
{
    const uint32_t inputs = gs_layer_inputs(layer);
    const uint32_t row_bytes = inputs * GS_FLOAT_BYTES;
    gs_term_t room[GS_LIST_SLOPES];
    float dx[GS_LIST_BELOW];
    for (uint32_t first = 0; first < inputs; first += GS_LIST_BELOW) {
        const uint32_t columns = gs_panel_next(inputs, first, GS_LIST_BELOW);
        gs_loop_clear(dx, columns);
        for (uint32_t o = 0; o < layer->outputs; o += GS_LIST_SLOPES) {
            const uint32_t count = gs_panel_next(layer->outputs, o, GS_LIST_SLOPES);
            const gs_term_t *end = gs_loop_list(room, dz + o, count, o * row_bytes, row_bytes);
            gs_terms_add_rows(dx, columns, w + first, row_bytes, (gs_terms_t){room, (uint32_t)(end - room)});
        }
        gs_sparse_take(below, first, dx, columns);
    }
}

/* --- choosing --------------------------------------------------------------------------------------------------- */

enum { UNDECIDED, PLAIN, LISTS, LISTS_OF_X, BLOCKS, BLOCKS_WITHOUT_X, BLOCKS_WITHOUT_DZ };

#define DENSITY_FULL 16u

GS_COLD static uint8_t choose_forward(const gs_layer_t *layer, uint32_t density, bool may_skip)
{
    if (layer->kind != GS_KIND_CONV) {
        return may_skip && !layer->lacks_bias ? LISTS : PLAIN;
    }
    if (gs_conv_blocks_fit_outputs(layer)) {
        /* Blocks pay for each panel that a filter fills. Lists read all of W at each position, which a cache must hold. */
        const bool has_long_filters = layer->weights > GS_CONV_PANEL_ROWS * layer->outputs;
        const bool shares_rows = layer->y.kernel > layer->y.stride && layer->weights <= GS_LIST_INPUTS * layer->outputs;
        const bool suits_lists =
            has_long_filters && layer->outputs > GS_LOOP_SUMS && layer->weights <= LISTED_WEIGHTS_MOST;
        if (density <= (suits_lists ? (shares_rows ? TESTS_DENSITY_MOST : FORWARD_DENSITY_MOST) : LISTS_DENSITY_MOST)) {
            return LISTS;
        }
        return density <= TESTS_DENSITY_MOST ? BLOCKS_WITHOUT_X : BLOCKS;
    }
    const bool has_short_rows = layer->x.kernel * layer->channels < 8; /* too short to pay for a panel */
    return may_skip && (has_short_rows || density <= FORWARD_DENSITY_MOST) ? LISTS : PLAIN;
}

bool gs_sparse_forward(const gs_layer_t *layer, const float *w, const float *x, float *z, gs_sparse_choice_t *choice)
{
    const bool is_conv = layer->kind == GS_KIND_CONV;
    if (choice->forward == UNDECIDED) {
        choice->may_skip = (is_conv ? layer->option == 1 : layer->kind == GS_KIND_DENSE) && gs_terms_may_skip(layer, w);
        const bool counts = is_conv && choice->may_skip;
        choice->density = (counts ? gs_terms_density(x, gs_layer_inputs(layer)) : DENSITY_FULL) & 0x1fu;
        choice->forward = choose_forward(layer, choice->density, choice->may_skip);
    }
    if (choice->forward == LISTS) {
        (is_conv ? gs_conv_lists_forward : sparse_dense_forward)(layer, w, x, z);
    } else if (choice->forward != PLAIN) {
        gs_conv_blocks_forward(layer, w, x, z, choice->forward == BLOCKS_WITHOUT_X);
    }
    return choice->forward != PLAIN;
}

/* On the way back, the faster way depends on the shape as much as on the zeros. These estimates are cycles per position of the
   output, counted from the loops' instructions. */

/* With lists that are made so many `times`, where a block of the window costs `per_block`, and each of its terms `per_term`. */
static uint32_t list_cycles(const gs_layer_t *layer, uint32_t density, uint32_t times, uint32_t per_block,
                            uint32_t per_term)
{
    const uint32_t blocks = layer->y.kernel * ((layer->x.kernel * layer->channels + GS_LOOP_SUMS - 1) / GS_LOOP_SUMS);
    const uint32_t listing = times * (130 + 3 * layer->outputs);
    return listing + blocks * per_block + layer->outputs * density * (6 * times + blocks * per_term) / DENSITY_FULL;
}

/* With blocks, where the loops around a term cost `around`. */
static uint32_t block_cycles(const gs_layer_t *layer, uint32_t density, uint32_t around)
{
    const uint32_t per_term = density <= TESTS_DENSITY_MOST ? 7 + density : 19;
    return layer->weights / GS_LOOP_SUMS * (per_term + around);
}

/* With lists of the inputs, in bands of so many rows. */
static uint32_t input_list_cycles(const gs_layer_t *layer, uint32_t density, uint32_t rows)
{
    const uint32_t blocks = layer->outputs / GS_LOOP_SUMS;
    const uint32_t positions = gs_panel_next(layer->y.out, 0, rows) * layer->x.out;
    const uint32_t listing = (7 + 16 / layer->x.out) * gs_panel_next(layer->y.kernel, 0, layer->y.stride);
    const uint32_t per_tap = (30 + 30 * blocks) / positions + 21 * blocks * density / DENSITY_FULL;
    return layer->x.kernel * layer->channels * (listing + layer->y.kernel * per_tap);
}

static bool may_list(const gs_layer_t *layer, uint32_t density)
{
    return density <= (layer->weights <= LISTED_WEIGHTS_MOST ? TESTS_DENSITY_MOST : LISTS_DENSITY_MOST);
}

/* Where no blocks fit. */
static uint8_t lists_or_plain(uint32_t of_dz)
{
    return of_dz <= BACKWARD_DENSITY_MOST ? LISTS : PLAIN;
}

static uint8_t choose_down(const gs_layer_t *layer, uint32_t of_dz)
{
    if (!gs_conv_blocks_fit_inputs(layer)) {
        return lists_or_plain(of_dz);
    }
    /* A window is listed again for each piece of the input that it meets. */
    const uint32_t pieces = layer->x.in * layer->channels > GS_LIST_BELOW / 2 ? layer->y.kernel : 1;
    if (may_list(layer, of_dz) && list_cycles(layer, of_dz, pieces, 30, 22) < block_cycles(layer, of_dz, 2)) {
        return LISTS;
    }
    return of_dz <= TESTS_DENSITY_MOST ? BLOCKS_WITHOUT_DZ : BLOCKS;
}

static uint8_t choose_gradient(const gs_layer_t *layer, uint32_t of_dz, uint32_t of_x, const float *g)
{
    const bool skips_x = of_x <= TESTS_DENSITY_MOST && gs_conv_blocks_fit_outputs(layer);
    const bool skips_dz = of_dz <= TESTS_DENSITY_MOST && gs_conv_blocks_fit_inputs(layer) && (!skips_x || of_dz < of_x);
    if (!skips_dz && !gs_conv_blocks_fit_outputs(layer)) {
        return lists_or_plain(of_dz);
    }
    const uint32_t around = (50 + 9 * layer->y.out) / (layer->y.out * layer->x.out);
    const uint32_t in_blocks = block_cycles(layer, skips_dz ? of_dz : of_x, around);
    const uint32_t per_term = (uintptr_t)g % 16 == 0 && layer->channels % 4 == 0 ? 25 : 32;
    const uint32_t over_dz = may_list(layer, of_dz) ? list_cycles(layer, of_dz, 1, 18, per_term) : UINT32_MAX;
    const uint32_t rows = skips_x && layer->weights <= LISTED_WEIGHTS_MOST ? gs_conv_lists_rows(layer) : 0;
    const uint32_t over_x = rows > 0 ? input_list_cycles(layer, of_x, rows) : UINT32_MAX;
    if (over_dz < in_blocks || over_x < in_blocks) {
        return over_dz < over_x ? LISTS : LISTS_OF_X;
    }
    return skips_dz ? BLOCKS_WITHOUT_DZ : skips_x ? BLOCKS_WITHOUT_X : BLOCKS;
}

GS_COLD __attribute__((noinline)) static void choose_backward(const gs_layer_t *layer, const float *dz, const float *g,
                                                              gs_sparse_choice_t *choice)
{
    if (layer->kind != GS_KIND_CONV) {
        choice->gradient = choice->down = choice->may_skip && !layer->lacks_bias ? LISTS : PLAIN;
        return;
    }
    const uint32_t of_dz = choice->may_skip ? gs_terms_density(dz, gs_layer_outputs(layer)) : DENSITY_FULL;
    choice->gradient = choose_gradient(layer, of_dz, choice->density, g) & 0xfu;
    choice->down = choose_down(layer, of_dz) & 0xfu;
}

/* Add to the gradient by W and b of a CONV. Zeros of one factor are skipped only if the other factor is finite. */
static void conv_gradient(const gs_layer_t *layer, const float *dz, const float *x, float *g, uint8_t way)
{
    if (way == LISTS_OF_X && GS_LOOPS_LOAD_WIDE && (uintptr_t)dz % 16 != 0) {
        way = BLOCKS_WITHOUT_X;
    }
    if (way == BLOCKS_WITHOUT_X || way == LISTS_OF_X) {
        way = gs_loop_are_finite(dz, gs_layer_outputs(layer)) ? way : BLOCKS;
    } else if (way == LISTS || way == BLOCKS_WITHOUT_DZ) {
        way = gs_loop_are_finite(x, gs_layer_inputs(layer)) ? way : PLAIN;
    }
    if (way == PLAIN) {
        gs_conv_backward(layer, NULL, dz, x, g, NULL, NULL);
    } else if (way == LISTS) {
        gs_conv_lists_gradient(layer, dz, x, g);
    } else if (way == LISTS_OF_X) {
        gs_conv_lists_gradient_over_x(layer, dz, x, g);
    } else {
        gs_conv_blocks_gradient(layer, dz, x, g,
                                way == BLOCKS             ? GS_CONV_SKIPS_NOTHING
                                : way == BLOCKS_WITHOUT_X ? GS_CONV_SKIPS_X
                                                          : GS_CONV_SKIPS_DZ);
    }
}

bool gs_sparse_backward(const gs_layer_t *layer, const float *w, const float *dz, const float *x, float *g,
                        const gs_below_t *below, float *scratch, gs_sparse_choice_t *choice)
{
    if (choice->down == UNDECIDED) {
        choose_backward(layer, dz, g, choice);
    }
    if (choice->gradient == PLAIN && choice->down == PLAIN) {
        return false;
    }
    if (layer->kind == GS_KIND_DENSE) {
        if (g) {
            /* A DENSE layer skips the zeros of both factors. */
            if (!gs_loop_are_finite(x, gs_layer_inputs(layer)) || !gs_loop_are_finite(dz, layer->outputs)) {
                return false;
            }
            sparse_dense_gradient(layer, dz, x, g);
        }
        if (below) {
            sparse_dense_down(layer, w, dz, below);
        }
        return true;
    }
    if (g) {
        conv_gradient(layer, dz, x, g, choice->gradient);
    }
    if (below && choice->down == PLAIN) {
        gs_conv_backward(layer, w, dz, x, NULL, below, scratch);
    } else if (below && choice->down == LISTS) {
        gs_conv_lists_down(layer, w, dz, below);
    } else if (below) {
        gs_conv_blocks_down(layer, w, dz, below, choice->down == BLOCKS_WITHOUT_DZ);
    }
    return true;
}

#endif
