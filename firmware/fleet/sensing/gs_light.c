#include "gs_light.h"

/* Means are in sixteenths of a pixel's step. */
#define LIGHT_UNIT 16u
#define LIGHT_GRID GS_LIGHT_SIDE_MIN     /* cells along each side; their means have little of the sensor's noise */
#define LIGHT_BLACK (12u * LIGHT_UNIT)   /* a cell below it is black */
#define LIGHT_LIT_CELLS 4u               /* fewer are a lamp or a reflection in the dark */
#define LIGHT_COVERED (24u * LIGHT_UNIT) /* green and blue behind a cover, once the camera has raised its gain */
#define LIGHT_FAINT (4u * LIGHT_UNIT)    /* a smaller step between two cells may be noise */
#define LIGHT_MEAN_MIN (8u * LIGHT_UNIT) /* which limits the gain to 16 */
#define LIGHT_MIDDLE (128u * LIGHT_UNIT)

static uint32_t light_clamp(int32_t value, uint32_t least, uint32_t greatest)
{
    return value < (int32_t)least ? least : (uint32_t)value > greatest ? greatest : (uint32_t)value;
}

void gs_light_means(gs_light_shape_t shape, const uint8_t *pixels, uint32_t means[3])
{
    const uint32_t count = shape.height * shape.width;
    for (uint32_t colour = 0; colour < 3; ++colour) {
        const uint8_t *own = pixels + colour % shape.colours;
        uint32_t sum = 0;
        for (uint32_t i = 0; i < count; ++i) {
            sum += own[i * shape.colours];
        }
        means[colour] = LIGHT_UNIT * sum / count;
    }
}

uint32_t gs_light_cell(gs_light_shape_t shape, const uint8_t *pixels, uint32_t grid, uint32_t row, uint32_t column)
{
    const uint32_t top = row * shape.height / grid;
    const uint32_t bottom = (row + 1) * shape.height / grid;
    const uint32_t left = column * shape.width / grid * shape.colours;
    const uint32_t right = (column + 1) * shape.width / grid * shape.colours;
    uint32_t sum = 0;
    for (uint32_t y = top; y < bottom; ++y) {
        for (uint32_t x = left; x < right; ++x) {
            sum += pixels[y * shape.width * shape.colours + x];
        }
    }
    return LIGHT_UNIT * sum / ((bottom - top) * (right - left));
}

static uint32_t light_wider(uint32_t step, uint32_t a, uint32_t b)
{
    const uint32_t own = a > b ? a - b : b - a;
    return own > step ? own : step;
}

/* A finger lets red light through, and that fades towards the corners. So red does not count as light behind a cover, and
   the steps that count as detail grow with the brightness. */
bool gs_light_is_dark(gs_light_shape_t shape, const uint8_t *pixels)
{
    uint32_t cells[LIGHT_GRID]; /* of this row so far, and then of the row above */
    uint32_t means[3];
    uint32_t lit = 0;
    uint32_t brightest = 0;
    uint32_t step = 0;
    for (uint32_t row = 0; row < LIGHT_GRID; ++row) {
        for (uint32_t column = 0; column < LIGHT_GRID; ++column) {
            const uint32_t cell = gs_light_cell(shape, pixels, LIGHT_GRID, row, column);
            step = row > 0 ? light_wider(step, cell, cells[column]) : step;
            step = column > 0 ? light_wider(step, cell, cells[column - 1]) : step;
            brightest = cell > brightest ? cell : brightest;
            lit += cell >= LIGHT_BLACK;
            cells[column] = cell;
        }
    }
    gs_light_means(shape, pixels, means);
    return lit < LIGHT_LIT_CELLS || (means[1] + means[2] < 2 * LIGHT_COVERED && step < LIGHT_FAINT + brightest / 8);
}

/* Noise from -255 to 255 with a triangular distribution, whose standard deviation is 104.5. */
static int32_t light_noise(uint32_t index)
{
    uint32_t hash = index * 0x9E3779B1u;
    hash = (hash ^ hash >> 15) * 0x85EBCA77u;
    return (int32_t)((hash >> 24) + (hash >> 16 & 255)) - 255;
}

void gs_light_darken(gs_light_shape_t shape, const uint8_t *pixels, uint32_t copy, uint8_t *darker)
{
    static const struct {
        int32_t light; /* this and the next: factors, in 256ths */
        int32_t noise;
        int32_t down; /* the direction from which the pixels come; as far to the left */
        bool is_grey;
    } copies[GS_PICTURE_COPIES] = {{128, 5, 1, false}, {64, 7, -1, true}};
    const int32_t down = copies[copy].down * (int32_t)(shape.height / 16);
    const int32_t left = copies[copy].down * (int32_t)(shape.width / 16);
    uint32_t means[3];
    gs_light_means(shape, pixels, means);
    uint32_t index = (means[0] + means[1] + means[2]) << 18; /* so that pictures differ in their noise */
    for (int32_t y = 0; y < (int32_t)shape.height; ++y) {
        const uint8_t *row = pixels + light_clamp(y + down, 0, shape.height - 1) * shape.width * shape.colours;
        for (int32_t x = 0; x < (int32_t)shape.width; ++x) {
            const uint8_t *pixel = row + light_clamp(x - left, 0, shape.width - 1) * shape.colours;
            const int32_t noise = copies[copy].noise * light_noise(index++);
            const int32_t grey = shape.colours == 3 ? (77 * pixel[0] + 150 * pixel[1] + 29 * pixel[2]) / 256 : *pixel;
            for (uint32_t colour = 0; colour < shape.colours; ++colour) {
                const int32_t value = copies[copy].is_grey ? grey : pixel[colour];
                *darker++ = (uint8_t)(light_clamp(value * copies[copy].light + noise + 128, 0, 65535) / 256);
            }
        }
    }
}

/* Each colour has its own gain, which removes a lamp's tint. The gains stay close, so that a red thing stays red. */
void gs_light_level(gs_light_shape_t shape, const uint8_t *pixels, int8_t *input)
{
    const uint32_t bytes = shape.height * shape.width * shape.colours;
    uint32_t means[3];
    gs_light_means(shape, pixels, means);
    const uint32_t all = (means[0] + means[1] + means[2]) / 3;
    for (uint32_t colour = 0; colour < shape.colours; ++colour) {
        const uint32_t mean = light_clamp((int32_t)means[colour], 4 * all / 5, 5 * all / 4);
        const uint32_t gain = 256 * LIGHT_MIDDLE / (mean > LIGHT_MEAN_MIN ? mean : LIGHT_MEAN_MIN);
        for (uint32_t i = colour; i < bytes; i += shape.colours) {
            const uint32_t value = (pixels[i] * gain + 128) / 256;
            input[i] = (int8_t)(value < 255 ? (int32_t)value - 128 : 127);
        }
    }
}
