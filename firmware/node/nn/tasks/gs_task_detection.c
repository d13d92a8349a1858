/* The centres of objects on a grid: a weighted cross-entropy for each cell, scored by F1 (SPEC.md 3.5).
   The constants are the options `object_weight` and `tolerance`. */
#include "../gs_loss.h"
#include "gs_task.h"

/* One sample's grid while it is scored. Its outputs serve as scratch memory: every cell has at least two, and all
   whole numbers that are kept in them are exact as floats. */
typedef struct {
    float *z;
    size_t stride;      /* from a cell's first output to its second */
    size_t cell_stride; /* from one cell to the next */
    uint32_t rows;
    uint32_t columns;
} detection_grid_t;

/* A cell's first output holds its predicted class, until a detection takes it, plus DETECTION_OBJECT times the class of
   its object, until a detection finds it. */
#define DETECTION_OBJECT GS_CLASSES_MAX

static const gs_layer_t *detection_layer(const gs_model_t *model)
{
    return &model->layer[model->layers - 1];
}

static bool detection_open(gs_model_t *model)
{
    const gs_layer_t *last = detection_layer(model);
    model->target_bytes = last->y.out * last->x.out;
    return model->target_bytes > 1 && last->outputs >= 2 && last->outputs <= GS_CLASSES_MAX &&
           model->constant_count == 2;
}

static bool detection_is_target(const gs_model_t *model, const uint8_t *target)
{
    for (uint32_t cell = 0; cell < model->target_bytes; ++cell) {
        if (target[cell] >= detection_layer(model)->outputs) {
            return false;
        }
    }
    return true;
}

/* Add the samples' losses to *loss. Replace each cell's outputs by their gradient or, for `scoring`, its first output
   by its two classes. */
static void detection_run(const gs_outputs_t *out, float share, bool scoring, float *loss)
{
    const uint32_t cells = out->model->target_bytes;
    const uint32_t channels = detection_layer(out->model)->outputs;
    const float each = share / (float)cells;
    float own[GS_LANES] = {0.0f};
    gs_losses_t losses;
    for (uint32_t cell = 0; cell < cells; ++cell) {
        float *z = out->z + (size_t)cell * channels * out->stride;
        for (uint32_t s = 0; s < GS_LANES; ++s) {
            losses.label[s] = s < out->count ? gs_outputs_target(out, s)[cell] : 0;
        }
        gs_loss(z, out->stride, channels, out->count, &losses);
        for (uint32_t s = 0; s < out->count; ++s) {
            const uint32_t label = losses.label[s];
            const float weight = label ? out->model->constants[0] : 1.0f;
            own[s] = own[s] + weight * losses.loss[s];
            if (scoring) {
                z[s] = (float)((losses.sum[s] < 2.0f ? losses.best[s] : 0) + DETECTION_OBJECT * label);
                continue;
            }
            for (uint32_t i = 0; i < channels; ++i) {
                const float p = z[i * out->stride + s] / losses.sum[s];
                z[i * out->stride + s] = (i == label ? p - 1.0f : p) * (weight * each);
            }
        }
    }
    for (uint32_t s = 0; s < out->count; ++s) {
        *loss = *loss + own[s] / (float)cells;
    }
}

static void detection_gradient(const gs_outputs_t *out, float share, float *loss)
{
    detection_run(out, share, false, loss);
}

static float *detection_classes(const detection_grid_t *grid, uint32_t cell)
{
    return grid->z + cell * grid->cell_stride;
}

/* Take the cells of class `label` that touch `first`, directly or through others. Writes twice the row and twice the
   column of the centre of the rectangle around them. The cells' second outputs are the queue. */
static void detection_take(const detection_grid_t *grid, uint32_t first, uint32_t label, uint32_t centre[2])
{
    float *queue = grid->z + grid->stride;
    uint32_t bottom = 0;
    uint32_t left = grid->columns;
    uint32_t right = 0;
    queue[0] = (float)first;
    *detection_classes(grid, first) -= (float)label;
    for (uint32_t next = 0, end = 1; next < end; ++next) {
        const uint32_t cell = (uint32_t)queue[next * grid->cell_stride];
        const uint32_t row = cell / grid->columns;
        const uint32_t column = cell % grid->columns;
        bottom = row > bottom ? row : bottom;
        left = column < left ? column : left;
        right = column > right ? column : right;
        for (uint32_t y = row - (row > 0); y <= row + 1 && y < grid->rows; ++y) {
            for (uint32_t x = column - (column > 0); x <= column + 1 && x < grid->columns; ++x) {
                float *classes = detection_classes(grid, y * grid->columns + x);
                if ((uint32_t)*classes % DETECTION_OBJECT == label) {
                    *classes -= (float)label;
                    queue[end++ * grid->cell_stride] = (float)(y * grid->columns + x);
                }
            }
        }
    }
    centre[0] = first / grid->columns + bottom;
    centre[1] = left + right;
}

static uint32_t detection_apart(uint32_t a, uint32_t b)
{
    return a > b ? a - b : b - a;
}

/* Take the nearest object of class `label` within the tolerance, if there is one. */
static bool detection_find(const detection_grid_t *grid, uint32_t label, const uint32_t centre[2], float tolerance)
{
    float *nearest = NULL;
    uint32_t least = UINT32_MAX;
    for (uint32_t cell = 0; cell < grid->rows * grid->columns; ++cell) {
        if ((uint32_t)*detection_classes(grid, cell) / DETECTION_OBJECT == label) {
            const uint32_t down = detection_apart(2 * (cell / grid->columns), centre[0]);
            const uint32_t across = detection_apart(2 * (cell % grid->columns), centre[1]);
            const uint32_t apart = down > across ? down : across; /* in half cells */
            if (apart < least && (float)apart <= 2.0f * tolerance) {
                least = apart;
                nearest = detection_classes(grid, cell);
            }
        }
    }
    if (nearest) {
        *nearest -= (float)(DETECTION_OBJECT * label);
    }
    return nearest != NULL;
}

static void detection_evaluate(const gs_outputs_t *out, float *loss, float sums[GS_SUMS])
{
    const gs_layer_t *last = detection_layer(out->model);
    detection_run(out, 1.0f, true, loss);
    for (uint32_t s = 0; s < out->count; ++s) {
        const detection_grid_t grid = {out->z + s, out->stride, last->outputs * out->stride, last->y.out, last->x.out};
        uint32_t found = 0;
        uint32_t all = 0; /* objects and detections */
        for (uint32_t cell = 0; cell < out->model->target_bytes; ++cell) {
            const uint32_t label = (uint32_t)*detection_classes(&grid, cell) % DETECTION_OBJECT;
            all += gs_outputs_target(out, s)[cell] != 0;
            if (label) {
                uint32_t centre[2];
                detection_take(&grid, cell, label, centre);
                found += detection_find(&grid, label, centre, out->model->constants[1]);
                all += 1;
            }
        }
        sums[0] = sums[0] + (float)found;
        sums[1] = sums[1] + (float)(all - 2 * found);
    }
}

const gs_task_t gs_task_detection = {
    .open = detection_open,
    .is_target = detection_is_target,
    .gradient = detection_gradient,
    .evaluate = detection_evaluate,
    .score = gs_task_f1,
    .is_fraction = true,
};
