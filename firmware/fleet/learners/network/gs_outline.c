#include "gs_outline.h"

#include "../../sensing/gs_quantity.h"

typedef struct {
    const gs_keep_t *keep;
    uint32_t label;
    uint32_t width;
    uint32_t values; /* The bytes of a numeric target follow so many features. */
    uint8_t *rows;
    int32_t *rest; /* [width]: what the rows leave of one sample */
    int32_t *sums; /* [width] */
    int32_t count;
} outline_work_t;

static uint8_t *outline_row(const outline_work_t *work, uint32_t row)
{
    return work->rows + (size_t)row * work->width;
}

static int32_t outline_abs(int32_t value)
{
    return value < 0 ? -value : value;
}

/* Return 1 or -1, for the end of an axis that is nearer to the rest. */
static int32_t outline_side(const outline_work_t *work, uint32_t row)
{
    const uint8_t *axis = outline_row(work, row);
    int32_t product = 0;
    for (uint32_t i = 0; i < work->width; ++i) {
        product += work->rest[i] * (axis[i] - GS_OUTLINE_ZERO);
    }
    return product < 0 ? -1 : 1;
}

/* Subtract from a sample what the rows before `end` explain. */
static void outline_find_rest(const outline_work_t *work, uint32_t place, uint32_t end)
{
    const uint32_t width = work->width;
    const uint8_t *sample = work->keep->features + (size_t)place * work->keep->config->row_bytes;
    for (uint32_t i = 0; i < width; ++i) {
        const uint8_t value =
            i < work->values ? sample[i] : gs_quantity_outlined(sample + work->values, i - work->values);
        work->rest[i] = value - (end > GS_OUTLINE_MEAN ? work->rows[i] : 0);
    }
    for (uint32_t row = GS_OUTLINE_AXIS; row < end; ++row) {
        const int32_t side = outline_side(work, row);
        for (uint32_t i = 0; i < width; ++i) {
            work->rest[i] -= side * (outline_row(work, row)[i] - GS_OUTLINE_ZERO);
        }
    }
}

/* An axis starts as the longest rest. */
static void outline_start_axis(const outline_work_t *work, uint32_t row)
{
    int32_t longest = -1;
    for (uint32_t place = 0; place < work->keep->count; ++place) {
        if (!gs_keep_trains(work->keep, place, work->label)) {
            continue;
        }
        outline_find_rest(work, place, row);
        int32_t length = 0;
        for (uint32_t i = 0; i < work->width; ++i) {
            length += outline_abs(work->rest[i]);
        }
        for (uint32_t i = 0; length > longest && i < work->width; ++i) {
            outline_row(work, row)[i] = gs_outline_byte(GS_OUTLINE_ZERO + work->rest[i]);
        }
        longest = length > longest ? length : longest;
    }
}

/* Make a row the mean of the rests. For an axis, each is first turned to its side, and for the spread made positive. */
static void outline_average(const outline_work_t *work, uint32_t row)
{
    const uint32_t width = work->width;
    const bool is_axis = row != GS_OUTLINE_MEAN && row != GS_OUTLINE_SPREAD;
    for (uint32_t i = 0; i < width; ++i) {
        work->sums[i] = work->count / 2 + (is_axis ? GS_OUTLINE_ZERO * work->count : 0);
    }
    for (uint32_t place = 0; place < work->keep->count; ++place) {
        if (gs_keep_trains(work->keep, place, work->label)) {
            outline_find_rest(work, place, row);
            const int32_t side = is_axis ? outline_side(work, row) : 0;
            for (uint32_t i = 0; i < width; ++i) {
                work->sums[i] += is_axis ? side * work->rest[i] : outline_abs(work->rest[i]);
            }
        }
    }
    for (uint32_t i = 0; i < width; ++i) {
        outline_row(work, row)[i] = gs_outline_byte(work->sums[i] / work->count);
    }
}

uint32_t gs_outline_make(const gs_keep_t *keep, uint32_t label, int32_t *scratch, uint8_t *rows)
{
    const uint32_t width = keep->config->model.inputs;
    outline_work_t work = {.keep = keep,
                           .label = label,
                           .width = width,
                           .values = width - (gs_has_quantity(keep->config) ? GS_QUANTITY_BYTES : 0u),
                           .rows = rows,
                           .rest = scratch,
                           .sums = scratch + width};
    for (uint32_t place = 0; place < keep->count; ++place) {
        work.count += gs_keep_trains(keep, place, label);
    }
    if (work.count == 0) {
        return 0;
    }
    outline_average(&work, GS_OUTLINE_MEAN);
    for (uint32_t row = GS_OUTLINE_AXIS; row < GS_OUTLINE_SPREAD; ++row) {
        outline_start_axis(&work, row);
        for (uint32_t iteration = 0; iteration < GS_OUTLINE_ITERATIONS; ++iteration) {
            outline_average(&work, row);
        }
    }
    outline_average(&work, GS_OUTLINE_SPREAD);
    return (uint32_t)work.count;
}
