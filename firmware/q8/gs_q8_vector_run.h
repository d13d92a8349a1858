/* The body of gs_q8_vector, which gs_q8_vector16.h shares. */
#ifndef GS_Q8_VECTOR_RUN_H
#define GS_Q8_VECTOR_RUN_H

#include <stddef.h>
#include <string.h>

#include "gs_inline.h"
#include "gs_q8_vector.h"

/* Copy the input rows from `first` on that `count` output rows see; rows outside the image are the zero point. An
   image's first block is its largest and fills the whole band; what lies beside the rows stays for the other blocks. */
static void fill_band(const gs_q8_vector_t *p, const int8_t *in, int32_t first, int32_t count, int8_t *band)
{
    const int32_t rows = (count - 1) * p->stride_rows + p->reach_rows;
    const int32_t begin = first < 0 ? -first : 0;
    const int32_t end = p->rows - first < rows ? p->rows - first : rows;
    const int32_t kept = first == -p->pad_rows || end < 0 ? 0 : end; /* rows that need no fill */
    if (kept < rows) {
        p->fill(band + kept * p->band_row_bytes, p->zero_point, (rows - kept) * p->band_row_bytes / 16);
    }
    band += p->band_left;
    if (p->copy_rows != NULL && begin < end) {
        p->copy_rows(band + begin * p->band_row_bytes, in + (first + begin) * p->row_bytes, end - begin);
        return;
    }
    for (int32_t row = begin; row < end; ++row) {
        p->copy(band + row * p->band_row_bytes, in + (first + row) * p->row_bytes, p->row_bytes);
    }
}

/* Return a part's weights as its routine reads them. */
static const int8_t *weights_of(const gs_q8_vector_t *p, const gs_q8_vector_part_t *part, int8_t *scratch)
{
    if (part->packed == 0) {
        return part->weights;
    }
    int8_t *to = scratch + p->unpacked;
    const int32_t count = (part->packed + 31) / 32;
    const int8_t *from = part->weights + part->ahead;
    p->copy(to, part->weights, part->ahead);
    p->unpack(to + part->ahead, from, count);
    p->copy(to + part->ahead + part->packed, from + 16 * count, part->behind);
    return to;
}

/* Copy the runs of `rows` output rows from `row` on, and return where the next ones go. */
static int8_t *put_runs(const gs_q8_vector_runs_t *p, int32_t row, int32_t rows, const int8_t *scratch, int8_t *out)
{
    const int8_t *from = scratch + p->place + p->begin;
    if (p->narrow != NULL) {
        p->narrow(out, from, rows * p->count);
        return out + rows * p->count * p->bytes;
    }
    for (int32_t i = row * p->count; i < (row + rows) * p->count; ++i, from += p->step) {
        if (i >= p->first && i < p->end) {
            memcpy(out, from, (size_t)p->bytes);
            out += p->bytes;
        }
    }
    return out;
}

/* Compute `count` output rows from `row` on. */
static void run_parts(const gs_q8_vector_t *p, int32_t row, int32_t count, const int8_t *windows, int8_t *to,
                      int8_t *scratch)
{
    int8_t *columns = scratch + p->band_bytes;
    int32_t gathered = -1;
    for (int32_t i = 0; i < p->part_count; ++i) {
        const gs_q8_vector_part_t *part = &p->parts[i];
        if (part->to_row != 0 && (row < part->from_row || row >= part->to_row)) {
            continue;
        }
        const int8_t *seen = windows + part->in;
        if (p->gather != NULL) {
            if (gathered != part->in) {
                p->gather(columns, seen, count);
                gathered = part->in;
            }
            seen = columns;
        }
        part->multiply(weights_of(p, part, scratch), part->channels, seen, to + part->out, count);
    }
}

/* Do the same for a layer that `is_direct`; with blocks of one short row, the cycles per call matter. */
static void run_direct(const gs_q8_vector_t *p, int32_t count, const int8_t *windows, int8_t *to)
{
    for (const gs_q8_vector_part_t *part = p->parts, *end = part + p->part_count; part != end; ++part) {
        part->multiply(part->weights, part->channels, windows + part->in, to + part->out, count);
    }
}

GS_INLINE void gs_q8_vector_run(const gs_q8_vector_t *p, const int8_t *in, int8_t *out, int8_t *scratch)
{
    for (int32_t image = 0; image < p->images; ++image) {
        for (int32_t row = 0; row < p->out_rows; row += p->block_rows) {
            const int32_t left = p->out_rows - row;
            const int32_t count = left < p->block_rows ? left : p->block_rows;
            const int32_t first = row * p->stride_rows - p->pad_rows;
            const int8_t *windows = in + first * p->row_bytes;
            if (p->band_row_bytes != 0) {
                fill_band(p, in, first, count, scratch);
                windows = scratch + p->band_first;
            }
            int8_t *to = p->runs != NULL ? scratch + p->runs->place : out;
            if (p->is_direct != 0) {
                run_direct(p, count, windows, to);
            } else {
                run_parts(p, row, count, windows, to, scratch);
            }
            out = p->runs != NULL ? put_runs(p->runs, row, count, scratch, out) : out + count * p->out_row_bytes;
        }
        in += p->rows * p->row_bytes;
    }
}

#endif
