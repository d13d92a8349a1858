/* Both gradients are sums of rows, each times one number of dz, and a bit mask selects the numbers that are not 0:

   by W      a filter += dz * the window of x, for each position;
   by x      a window of dx += dz * the filter, for each output.

   So the lanes are numbers of a window. The input and its gradient are padded with zeros, which gives all positions whole
   windows. */
#include "gs_conv_sparse.h"

#include "gs_lanes.h"
#include "gs_masked_product.h"
#include "gs_windows.h"

#if GS_LANES > 1

#define CHUNK_VECTORS 12u         /* sums that the registers hold */
#define PIECE_FLOATS 0x8000u      /* of the values of the samples that are worked on together */
#define PART_FLOATS_MAX 0x100000u /* of a sample's picture, and of the padded filters */

/* --- the kernel ------------------------------------------------------------------------------------------------- */

typedef struct {
    size_t row;
    size_t factor;
} term_t;

/* out += factor * row for each of the terms whose bit is set, in their order. */
typedef struct {
    uint64_t mask;
    size_t out;
    size_t factor;    /* adds to that of each term */
    size_t first_row; /* the same, in rows of a chunk's width */
} job_t;

typedef struct {
    float *out;
    const float *rows;
    const float *factors;
    const term_t *terms; /* [GS_MASKED_TERMS] */
    const job_t *jobs;
    size_t job_count;
    float *totals;                 /* NULL, or a sum for each job, to which its factors are added */
    size_t from[CHUNK_VECTORS];    /* where each vector of a row is */
    size_t columns[CHUNK_VECTORS]; /* and where in `out` it goes */
} jobs_t;

GS_INLINE void run_jobs_with(const jobs_t *work, const uint32_t vectors)
{
    const term_t *terms = work->terms;
    size_t from[CHUNK_VECTORS];
    EACH_SUM(vectors)
    {
        from[v] = work->from[v];
    }
    for (size_t j = 0; j < work->job_count; ++j) {
        const job_t job = work->jobs[j];
        if (job.mask == 0) {
            continue;
        }
        const float *rows = work->rows + job.first_row * vectors * GS_LANES;
        const float *factors = work->factors + job.factor;
        float *out = work->out + job.out;
        gs_lanes_t total = gs_lanes_all(work->totals ? work->totals[j] : 0.0f); /* a scalar would cost a shuffle */
        gs_lanes_t sum[CHUNK_VECTORS];
        EACH_SUM(vectors)
        {
            sum[v] = gs_lanes_load(out + work->columns[v]);
        }
        for (uint64_t mask = job.mask; mask; mask &= mask - 1) {
            const term_t term = terms[__builtin_ctzll(mask)];
            const gs_lanes_t factor = gs_lanes_all(factors[term.factor]);
            const float *row = rows + term.row;
            __asm__("" : "+r"(row)); /* Otherwise gcc keeps an address for each vector, and runs out of registers. */
            total = total + factor;
            EACH_SUM(vectors)
            {
                sum[v] = sum[v] + gs_lanes_load(row + from[v]) * factor;
            }
        }
        EACH_SUM(vectors)
        {
            gs_lanes_put(out + work->columns[v], &sum[v], GS_LANES);
        }
        if (work->totals) {
            work->totals[j] = total[0];
        }
    }
}

static void run_jobs(const jobs_t *work, size_t vectors)
{
#define WIDTH(vectors) \
    case vectors: \
        run_jobs_with(work, vectors); \
        break
    switch (vectors) {
        WIDTH(1);
        WIDTH(2);
        WIDTH(3);
        WIDTH(4);
        WIDTH(5);
        WIDTH(6);
        WIDTH(7);
        WIDTH(8);
        WIDTH(9);
        WIDTH(10);
        WIDTH(11);
        WIDTH(12);
    }
#undef WIDTH
}

/* How many vectors the next chunk takes. The last two share evenly, since few sums wait for each other. */
static size_t next_chunk(size_t left)
{
    return left >= 2 * CHUNK_VECTORS ? CHUNK_VECTORS : left > CHUNK_VECTORS ? left / 2 : left;
}

/* --- the scratch ------------------------------------------------------------------------------------------------ */

typedef struct {
    const gs_layer_t *layer;
    size_t line;         /* floats of a line of taps */
    size_t line_vectors; /* that hold them */
    size_t vectors;      /* of a filter whose lines each begin a vector */
    size_t pitch;        /* floats of a row of the padded input */
    size_t picture;      /* and of all of them, with what the last vector reaches beyond */
    uint32_t piece;      /* samples that are worked on together */
    /* Offsets in the scratch, which begins with the jobs. */
    size_t terms_at;
    size_t g_at;
    size_t w_at;
    size_t pictures_at;
    size_t floats; /* 0 if the layer does not suit */
} sparse_t;

static sparse_t sparse_layout(const gs_layer_t *layer, uint32_t samples)
{
    const uint64_t width = gs_axis_padded(&layer->x);
    const uint64_t height = gs_axis_padded(&layer->y);
    const uint64_t line = (uint64_t)layer->x.kernel * layer->channels;
    sparse_t at = {.layer = layer};
    if (layer->kind != GS_KIND_CONV || layer->option != 1 ||
        height * (width * layer->channels + GS_LANES) > PART_FLOATS_MAX ||
        (line + GS_LANES) * layer->y.kernel * layer->outputs > PART_FLOATS_MAX) {
        return at;
    }
    at.line = (size_t)line;
    at.line_vectors = gs_lanes_count(at.line);
    at.vectors = layer->y.kernel * at.line_vectors;
    at.pitch = gs_lanes_count((size_t)width * layer->channels) * GS_LANES;
    at.picture = (size_t)height * at.pitch + GS_LANES;
    const size_t most = (PIECE_FLOATS + layer->weights / 4) / (at.picture + gs_layer_outputs(layer)) + 1;
    at.piece = most < samples ? (uint32_t)most : samples;
    const size_t words = (layer->outputs + GS_MASKED_TERMS - 1) / GS_MASKED_TERMS;
    const size_t jobs = at.piece * words * gs_output_positions(layer) + layer->outputs;
    const size_t terms = at.piece * (size_t)gs_output_positions(layer);
    at.terms_at = jobs * sizeof(job_t) / sizeof(float);
    at.g_at = gs_lanes_count(at.terms_at + terms * sizeof(term_t) / sizeof(float)) * GS_LANES;
    at.w_at = at.g_at + (at.vectors * GS_LANES > gs_filter_floats(layer) ? layer->outputs * at.vectors * GS_LANES : 0);
    at.pictures_at = at.w_at + layer->outputs * at.vectors * GS_LANES;
    at.floats =
        at.pictures_at + at.piece * at.picture + 4 * GS_LANES; /* for the alignment, and what the last row reads */
    return at;
}

size_t gs_conv_sparse_floats(const gs_layer_t *layer, uint32_t samples)
{
    return sparse_layout(layer, samples).floats;
}

/* Where the input begins in its padded picture. */
static size_t inside_at(const sparse_t *at)
{
    return at->layer->y.before * at->pitch + (size_t)at->layer->x.before * at->layer->channels;
}

/* Where a vector of a filter lies in a window of the picture. */
static size_t vector_at(const sparse_t *at, size_t vector)
{
    return vector / at->line_vectors * at->pitch + vector % at->line_vectors * GS_LANES;
}

/* --- the gradient by W and b ------------------------------------------------------------------------------------ */

/* Set the mask of each output's job to the terms at which its dz is not 0. */
static void mask_positions(const float *dz, const term_t *terms, uint32_t count, uint32_t outputs, job_t *jobs)
{
    typedef uint32_t bits_t __attribute__((vector_size(4 * GS_LANES)));
    for (uint32_t first = 0; first < outputs; first += GS_LANES) {
        bits_t halves[2];
        for (uint32_t half = 0; half < 2; ++half) {
            bits_t bits = {0};
            for (uint32_t t = count < 32 * half + 32 ? count : 32 * half + 32; t-- > 32 * half;) {
                bits = bits + bits - (bits_t)(gs_lanes_load(dz + terms[t].factor + first) != 0.0f);
            }
            halves[half] = bits;
        }
        for (uint32_t i = 0; i < GS_LANES && first + i < outputs; ++i) {
            jobs[first + i].mask = (uint64_t)halves[1][i] << 32 | halves[0][i];
        }
    }
}

/* List the window and the dz of each position of a piece. */
static void list_positions(const sparse_t *at, size_t stride, term_t *terms)
{
    const gs_layer_t layer = *at->layer;
    const size_t next = (size_t)layer.x.stride * layer.channels;
    for (size_t s = 0; s < at->piece; ++s) {
        size_t factor = s * stride;
        for (size_t v = 0; v < layer.y.out; ++v) {
            size_t row = s * at->picture + v * layer.y.stride * at->pitch;
            for (size_t u = 0; u < layer.x.out; ++u, row += next, factor += layer.outputs) {
                *terms++ = (term_t){row, factor};
            }
        }
    }
}

/* Add some samples' share to the gradient by W, whose filters have vectors each, and to g_bias unless that is NULL. */
static void add_sparse_filters(const sparse_t *at, gs_spacing_t samples, const float *dz, const float *x,
                               float *filters, float *g_bias, float *scratch)
{
    const gs_layer_t *layer = at->layer;
    const size_t row = (size_t)layer->x.in * layer->channels;
    float *pictures = scratch + at->pictures_at;
    job_t *jobs = (job_t *)(void *)scratch;
    const size_t positions = samples.count * (size_t)gs_output_positions(layer);
    jobs_t work = {.rows = pictures, .factors = dz, .jobs = jobs, .job_count = layer->outputs};
    memset(pictures, 0, samples.count * at->picture * sizeof *pictures);
    for (size_t s = 0; s < samples.count; ++s) {
        float *inside = pictures + s * at->picture + inside_at(at);
        for (size_t y = 0; y < layer->y.in; ++y) {
            memcpy(inside + y * at->pitch, x + s * samples.stride + y * row, row * sizeof *x);
        }
    }
    for (size_t o = 0; o < layer->outputs; ++o) {
        jobs[o] = (job_t){.out = o * at->vectors * GS_LANES, .factor = o};
    }
    for (size_t v = 0; v < CHUNK_VECTORS; ++v) {
        work.columns[v] = v * GS_LANES;
    }
    for (size_t done = 0; done < positions; done += GS_MASKED_TERMS) {
        const size_t count = positions - done < GS_MASKED_TERMS ? positions - done : GS_MASKED_TERMS;
        work.terms = (const term_t *)(const void *)(scratch + at->terms_at) + done;
        mask_positions(dz, work.terms, (uint32_t)count, layer->outputs, jobs);
        for (size_t first = 0, vectors; first < at->vectors; first += vectors) {
            vectors = next_chunk(at->vectors - first);
            work.out = filters + first * GS_LANES;
            for (size_t v = 0; v < vectors; ++v) {
                work.from[v] = vector_at(at, first + v);
            }
            work.totals = first == 0 ? g_bias : NULL;
            run_jobs(&work, vectors);
        }
    }
}

/* --- the gradient by the input ---------------------------------------------------------------------------------- */

/* Copy W as [chunk][output][vector], with the last chunk of a filter first. Each line of taps is padded with zeros. */
static void pack_filters(const sparse_t *at, const float *w, float *packed)
{
    const gs_layer_t *layer = at->layer;
    const size_t size = gs_filter_floats(layer);
    for (size_t end = at->vectors, vectors; end > 0; end -= vectors) {
        vectors = next_chunk(end);
        for (size_t v = 0; v < vectors; ++v) {
            const size_t k_y = (end - vectors + v) / at->line_vectors;
            const size_t i = (end - vectors + v) % at->line_vectors * GS_LANES;
            const float *from = w + k_y * at->line + i;
            for (size_t o = 0; o < layer->outputs; ++o) {
                const gs_lanes_t lanes = gs_lanes_load_some(from + o * size, (uint32_t)(at->line - i));
                gs_lanes_put(packed + (o * vectors + v) * GS_LANES, &lanes, GS_LANES);
            }
        }
        packed += layer->outputs * vectors * GS_LANES;
    }
}

/* List a job for each position and each GS_MASKED_TERMS outputs, and return how many.
   The samples alternate, because the windows of one sample overlap, and a load of a recent store's part is slow. */
static size_t list_windows(const sparse_t *at, gs_spacing_t samples, const float *dz, job_t *jobs)
{
    const gs_layer_t layer = *at->layer;
    size_t count = 0;
    for (size_t v = 0, position = 0; v < layer.y.out; ++v) {
        for (size_t u = 0; u < layer.x.out; ++u, position += layer.outputs) {
            const size_t window = v * layer.y.stride * at->pitch + u * layer.x.stride * layer.channels;
            for (uint32_t first = 0; first < layer.outputs; first += GS_MASKED_TERMS) {
                const uint32_t bits = layer.outputs - first < GS_MASKED_TERMS ? layer.outputs - first : GS_MASKED_TERMS;
                for (size_t s = 0; s < samples.count; ++s) {
                    const size_t factor = s * samples.stride + position + first;
                    uint64_t mask = 0;
                    for (uint32_t i = 0; i < bits; i += GS_LANES) {
                        const gs_lanes_mask_t nonzero = gs_lanes_load(dz + factor + i) != 0.0f;
                        mask |= (uint64_t)gs_lanes_bits(&nonzero) << i;
                    }
                    mask &= UINT64_MAX >> (GS_MASKED_TERMS - bits);
                    jobs[count++] = (job_t){mask, s * at->picture + window, factor, first};
                }
            }
        }
    }
    return count;
}

/* For one input, the positions that read it ascend as its taps descend. So the last chunk of the filters comes first. */
static void pass_sparse_down(const sparse_t *at, gs_spacing_t samples, const float *dz, const gs_below_t *below,
                             size_t first_value, float *scratch)
{
    const gs_layer_t *layer = at->layer;
    const size_t row = (size_t)layer->x.in * layer->channels;
    float *dx = scratch + at->pictures_at;
    job_t *jobs = (job_t *)(void *)scratch;
    term_t terms[GS_MASKED_TERMS];
    jobs_t work = {.out = dx, .rows = scratch + at->w_at, .factors = dz, .terms = terms, .jobs = jobs};
    work.job_count = list_windows(at, samples, dz, jobs);
    memset(dx, 0, samples.count * at->picture * sizeof *dx);
    for (size_t end = at->vectors, vectors; end > 0; end -= vectors) {
        vectors = next_chunk(end);
        for (size_t t = 0; t < GS_MASKED_TERMS; ++t) {
            terms[t] = (term_t){t * vectors * GS_LANES, t};
        }
        for (size_t v = 0, own = end - vectors; v < vectors; ++v, ++own) {
            work.columns[v] = vector_at(at, own);
            work.from[v] = v * GS_LANES;
        }
        run_jobs(&work, vectors);
        work.rows += layer->outputs * vectors * GS_LANES;
    }
    for (size_t s = 0; s < samples.count; ++s, dx += at->picture) {
        for (size_t y = 0; y < layer->y.in; ++y) {
            gs_lanes_take_all(below, first_value + s * samples.stride + y * row, dx + inside_at(at) + y * at->pitch,
                              row);
        }
    }
}

/* --- both ------------------------------------------------------------------------------------------------------- */

/* Compare estimates of the operations on vectors for one sample, with the zeros of the first. */
static bool skipping_pays(const sparse_t *at, uint32_t samples, const float *dz)
{
    const gs_layer_t *layer = at->layer;
    const uint32_t count = gs_layer_outputs(layer);
    const uint64_t positions = gs_output_positions(layer);
    uint32_t nonzero = 0;
    for (size_t i = 0; i < count; ++i) {
        nonzero += dz[i] != 0.0f;
    }
    const uint64_t sparse = 2 * (uint64_t)nonzero * (at->vectors + 1) + 2 * layer->weights / GS_LANES / samples;
    return sparse < positions * gs_lanes_count(layer->outputs) * (gs_filter_floats(layer) + 8);
}

/* Copy filters between two layouts, given the distances of their filters and of their lines. */
static void copy_lines(const sparse_t *at, float *to, size_t to_filter, size_t to_line, const float *from,
                       size_t from_filter, size_t from_line)
{
    for (size_t o = 0; o < at->layer->outputs; ++o, to += to_filter, from += from_filter) {
        for (size_t k_y = 0; k_y < at->layer->y.kernel; ++k_y) {
            memcpy(to + k_y * to_line, from + k_y * from_line, at->line * sizeof *to);
        }
    }
}

bool gs_conv_sparse_backward(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *dz,
                             const float *x, float *g, const gs_below_t *below, float *scratch)
{
    const sparse_t at = sparse_layout(layer, samples.count);
    if (at.floats == 0 || !skipping_pays(&at, samples.count, dz) ||
        !gs_samples_are_moderate(samples, dz, gs_layer_outputs(layer)) ||
        (g && !gs_samples_are_moderate(samples, x, gs_layer_inputs(layer))) ||
        (below && !gs_are_moderate(w, layer->weights))) {
        return false;
    }
    scratch = gs_lanes_aligned(scratch);
    const size_t size = gs_filter_floats(layer);
    const size_t padded = at.vectors * GS_LANES;
    const size_t padded_line = at.line_vectors * GS_LANES;
    float *filters = g && padded > size ? scratch + at.g_at : g;
    if (filters != g) {
        memset(filters, 0, layer->outputs * padded * sizeof *g);
        copy_lines(&at, filters, padded, padded_line, g, size, at.line);
    }
    if (g) {
        list_positions(&at, samples.stride, (term_t *)(void *)(scratch + at.terms_at));
    }
    if (below) {
        pack_filters(&at, w, scratch + at.w_at);
    }
    for (uint32_t s = 0; s < samples.count; s += at.piece) {
        const gs_spacing_t piece = {samples.count - s < at.piece ? samples.count - s : at.piece, samples.stride};
        const size_t first = s * samples.stride;
        if (g) {
            add_sparse_filters(&at, piece, dz + first, x + first, filters,
                               layer->lacks_bias ? NULL : g + layer->weights, scratch);
        }
        if (below) {
            pass_sparse_down(&at, piece, dz + first, below, first, scratch);
        }
    }
    if (filters != g) {
        copy_lines(&at, g, size, at.line, filters, padded, padded_line);
    }
    return true;
}

#endif
