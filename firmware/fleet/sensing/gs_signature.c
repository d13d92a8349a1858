#include "gs_signature.h"

#include "gs_math.h"

/* A picture has 24 x 24 blocks, whose means have little of the sensor's noise. They form 4 x 4 cells. */
#define SIGNATURE_BLOCKS GS_SIGNATURE_SIDE_MIN
#define SIGNATURE_GRID 4u
#define SIGNATURE_CELLS (SIGNATURE_GRID * SIGNATURE_GRID)
#define SIGNATURE_CELL_SIDE (SIGNATURE_BLOCKS / SIGNATURE_GRID)
#define SIGNATURE_MEAN_MIN 128u /* in sixteenths of a pixel's step, as are all means */
#define SIGNATURE_PLAIN 154u    /* A contrast below 0.3 octaves is not magnified, as it may be only a shadow. */

/* The limits of a match, in 128ths: of an octave, or of the layout's standard deviation. */
#define SIGNATURE_LIGHT_LIMIT 128u
#define SIGNATURE_VIEW_LIMIT 205u
#define SIGNATURE_LOST_LIMIT 109u
#define SIGNATURE_SAME_LIGHT 13u
#define SIGNATURE_CONTRAST_SLACK 16u

/* Where the parts of a signature begin. */
enum { SIGNATURE_LAYOUT = 0, SIGNATURE_DETAIL = 16, SIGNATURE_BRIGHTNESS = 32, SIGNATURE_TINT = 33 };

static uint32_t signature_apart(uint32_t a, uint32_t b)
{
    return a > b ? a - b : b - a;
}

static uint32_t signature_root(uint32_t value)
{
    return (uint32_t)gs_sqrtf((float)value);
}

/* 32 * log2(value), rounded down, for a value above 0. Each squaring of the mantissa gives one bit. */
static int32_t signature_log(uint32_t value)
{
    uint32_t result = 31;
    for (; value < 0x80000000u; value <<= 1) {
        --result;
    }
    value >>= 16;
    for (uint32_t bit = 0; bit < 5; ++bit) {
        value = value * value >> 15;
        result = 2 * result + (value >> 16);
        value >>= value >> 16;
    }
    return (int32_t)result;
}

/* Add up each cell's blocks, and the steps from each block to those above it and to its left. */
static void signature_sum_cells(gs_light_shape_t shape, const uint8_t *pixels, uint32_t *levels, uint32_t *steps)
{
    uint32_t blocks[SIGNATURE_BLOCKS]; /* of this row so far, and then of the row above */
    for (uint32_t row = 0; row < SIGNATURE_BLOCKS; ++row) {
        for (uint32_t column = 0; column < SIGNATURE_BLOCKS; ++column) {
            const uint32_t cell = row / SIGNATURE_CELL_SIDE * SIGNATURE_GRID + column / SIGNATURE_CELL_SIDE;
            const uint32_t block = gs_light_cell(shape, pixels, SIGNATURE_BLOCKS, row, column);
            levels[cell] += block;
            steps[cell] += row > 0 ? signature_apart(block, blocks[column]) : 0;
            steps[cell] += column > 0 ? signature_apart(block, blocks[column - 1]) : 0;
            blocks[column] = block;
        }
    }
}

/* Write which cells are bright, as standard scores. These are within +-sqrt(15), so they fit a byte. */
static void signature_layout(const uint32_t *levels, uint32_t usual_level, uint8_t *layout)
{
    int32_t logs[SIGNATURE_CELLS];
    int32_t sum = 0;
    uint32_t squares = 0;
    for (uint32_t cell = 0; cell < SIGNATURE_CELLS; ++cell) {
        logs[cell] = signature_log(20 * levels[cell] + 3 * usual_level);
        sum += logs[cell];
    }
    for (uint32_t cell = 0; cell < SIGNATURE_CELLS; ++cell) {
        logs[cell] = (int32_t)SIGNATURE_CELLS * logs[cell] - sum;
        squares += (uint32_t)(logs[cell] * logs[cell]);
    }
    const int32_t spread = (int32_t)signature_root(squares / SIGNATURE_CELLS + SIGNATURE_PLAIN * SIGNATURE_PLAIN);
    for (uint32_t cell = 0; cell < SIGNATURE_CELLS; ++cell) {
        layout[cell] = (uint8_t)((128 * spread + 32 * logs[cell]) / spread);
    }
}

void gs_signature_make(gs_light_shape_t shape, const uint8_t *pixels, uint8_t signature[GS_SIGNATURE_BYTES])
{
    uint32_t levels[SIGNATURE_CELLS] = {0};
    uint32_t steps[SIGNATURE_CELLS] = {0};
    uint32_t means[3];
    gs_light_means(shape, pixels, means);
    signature_sum_cells(shape, pixels, levels, steps);
    const uint32_t all = (means[0] + means[1] + means[2]) / 3;
    const uint32_t mean = all > SIGNATURE_MEAN_MIN ? all : SIGNATURE_MEAN_MIN;
    const uint32_t usual_level = SIGNATURE_CELL_SIDE * SIGNATURE_CELL_SIDE * mean;
    signature_layout(levels, usual_level, signature + SIGNATURE_LAYOUT);
    for (uint32_t cell = 0; cell < SIGNATURE_CELLS; ++cell) {
        const uint32_t level = levels[cell] + usual_level / 4;
        const int32_t detail = 64 + signature_log(32 * steps[cell] + level) - signature_log(level);
        signature[SIGNATURE_DETAIL + cell] = (uint8_t)(detail < 255 ? detail : 255);
    }
    signature[SIGNATURE_BRIGHTNESS] = (uint8_t)(signature_log(mean) / 2 - 48);
    signature[SIGNATURE_TINT] = (uint8_t)(128 + signature_log(means[0] + 64) / 2 - signature_log(means[2] + 64) / 2);
}

/* The distance of two parts of signatures. With `only_losses`, it leaves out the cells in which the first is greater. */
static uint32_t signature_distance(const uint8_t *seen, const uint8_t *taught, bool only_losses)
{
    uint32_t squares = 0;
    for (uint32_t cell = 0; cell < SIGNATURE_CELLS; ++cell) {
        const uint32_t apart = only_losses && seen[cell] > taught[cell] ? 0 : signature_apart(seen[cell], taught[cell]);
        squares += apart * apart;
    }
    return signature_root(squares);
}

/* The distance of a layout from that of an evenly lit surface. */
static uint32_t signature_contrast(const uint8_t *signature)
{
    uint32_t squares = 0;
    for (uint32_t cell = 0; cell < SIGNATURE_CELLS; ++cell) {
        const uint32_t apart = signature_apart(signature[SIGNATURE_LAYOUT + cell], 128);
        squares += apart * apart;
    }
    return signature_root(squares);
}

/* A cover takes away a scene's detail. Behind a dim one, noise passes for detail, but the contrast is still gone. */
static bool signature_is_covered(const uint8_t *seen, const uint8_t *taught)
{
    return signature_distance(seen + SIGNATURE_DETAIL, taught + SIGNATURE_DETAIL, true) >= SIGNATURE_LOST_LIMIT ||
           2 * signature_contrast(seen) + SIGNATURE_CONTRAST_SLACK < signature_contrast(taught);
}

/* Brightness and tint count up to one octave each. So they never reject a picture alone: the same light, only dimmer, is known. */
static uint32_t signature_light_change(const uint8_t *seen, const uint8_t *taught)
{
    const uint32_t brightness = signature_apart(seen[SIGNATURE_BRIGHTNESS], taught[SIGNATURE_BRIGHTNESS]);
    const uint32_t tint = signature_apart(seen[SIGNATURE_TINT], taught[SIGNATURE_TINT]);
    return (8 * (brightness < 16 ? brightness : 16) + 12 * (tint < 16 ? tint : 16)) / 5;
}

void gs_signature_compare(gs_view_t *view, const uint8_t signature[GS_SIGNATURE_BYTES], const uint8_t *taught,
                          uint32_t count)
{
    for (uint32_t rank = 0; rank < count && !view->is_match; ++rank, taught += GS_SIGNATURE_BYTES) {
        const uint32_t layout = signature_distance(signature + SIGNATURE_LAYOUT, taught + SIGNATURE_LAYOUT, false);
        const uint32_t detail = signature_distance(signature + SIGNATURE_DETAIL, taught + SIGNATURE_DETAIL, false);
        const bool is_covered = signature_is_covered(signature, taught);
        const uint32_t light = signature_light_change(signature, taught);
        view->is_compared = true;
        view->is_match =
            layout + light < SIGNATURE_LIGHT_LIMIT && layout + detail < SIGNATURE_VIEW_LIMIT && !is_covered;
        view->is_uncovered |= !is_covered;
        view->is_same_light |= light < SIGNATURE_SAME_LIGHT;
    }
}

uint32_t gs_signature_verdict(const gs_view_t *view)
{
    if (view->is_match || !view->is_compared) {
        return 0;
    }
    return view->is_uncovered && !view->is_same_light ? GS_TROUBLE_NEW_LIGHT : GS_TROUBLE_BLOCKED;
}

uint32_t gs_signature_judge(const uint8_t signature[GS_SIGNATURE_BYTES], const uint8_t *taught, uint32_t count)
{
    gs_view_t view = {0};
    gs_signature_compare(&view, signature, taught, count);
    return gs_signature_verdict(&view);
}
