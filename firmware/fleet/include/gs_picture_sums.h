/* A part of gs_picture.h: runs of pixels, and the sums of the frame's columns that a run covers. */
#ifndef GS_PICTURE_SUMS_H
#define GS_PICTURE_SUMS_H

/* GS_PICTURE_VECTORS, 0 or 1, selects the ESP32-S3's vector unit, which must not be used in an interrupt. */
#if !defined(GS_PICTURE_VECTORS) && defined(__XTENSA__) && defined(ESP_PLATFORM)
#include "sdkconfig.h"
#ifdef CONFIG_IDF_TARGET_ESP32S3
#define GS_PICTURE_VECTORS 1
#endif
#endif
#ifndef GS_PICTURE_VECTORS
#define GS_PICTURE_VECTORS 0
#endif

/* --- runs ------------------------------------------------------------------------------------------------------- */

/* A row of the picture is made in runs of pixels, whose positions in the frame are fixed-point numbers. The first one
   and the step are rounded up, so no position is too large by more than (GS_PICTURE_RUN_MAX + 1) / 2^20. The exact ones
   are multiples of 1 / (2 * width), which is more than that, so both lie in the same column. */
#define GS_PICTURE_POINT 20
#define GS_PICTURE_ONE (UINT32_C(1) << GS_PICTURE_POINT)
#define GS_PICTURE_RUN_MAX 256u
#define GS_PICTURE_RUN_WIDTH_MAX 1024u

typedef struct {
    const uint8_t *pixels; /* the first column of the first row that the run covers */
    gs_pixel_format_t format;
    uint32_t column_bytes;
    size_t row_bytes;
    bool is_aligned; /* each of its rows begins with a vector */
    uint32_t rows;
    uint32_t columns;
    uint32_t position;       /* of the first pixel, from that column */
    uint32_t step;           /* from one pixel to the next */
    uint32_t reach;          /* a pixel ends before the column at its position plus this */
    uint32_t count;          /* of pixels, at least 1 */
    uint8_t *out;            /* the first pixel's red or grey */
    ptrdiff_t colour_bytes;  /* from red to green, and from green to blue */
    size_t pixel_bytes;      /* from one pixel to the next */
    const uint8_t *table[3]; /* for red, green and blue; NULL for the bytes themselves */
    bool is_grey;
} gs_picture_run_t;

/* A quotient in fixed point, rounded up. The divisor is at most 2 * GS_PICTURE_RUN_WIDTH_MAX. */
GS_PICTURE_TEMPLATE uint32_t gs_picture_fraction(uint32_t dividend, uint32_t divisor)
{
    return dividend / divisor * GS_PICTURE_ONE + (dividend % divisor * GS_PICTURE_ONE + divisor - 1) / divisor;
}

#if defined(__GNUC__) && __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
#define GS_PICTURE_HAS_WORDS
typedef uint16_t __attribute__((may_alias)) gs_picture_u16_t;
typedef uint32_t __attribute__((may_alias)) gs_picture_u32_t;
#endif

/* Two bytes at an even address, the low one first. */
GS_PICTURE_TEMPLATE uint32_t gs_picture_load16(const uint8_t *at)
{
#ifdef GS_PICTURE_HAS_WORDS
    return *(const gs_picture_u16_t *)(const void *)at;
#else
    return at[0] | (uint32_t)at[1] << 8;
#endif
}

/* Copy an aligned element of two or four bytes. ESP-IDF would compile memcpy as a call. */
GS_PICTURE_TEMPLATE void gs_picture_copy(void *to, const void *from, size_t bytes)
{
#ifdef GS_PICTURE_HAS_WORDS
    if (bytes == 2) {
        *(gs_picture_u16_t *)to = *(const gs_picture_u16_t *)from;
    } else {
        *(gs_picture_u32_t *)to = *(const gs_picture_u32_t *)from;
    }
#else
    memcpy(to, from, bytes);
#endif
}

/* The ways to load a pixel as a word whose fields can be summed at once. */
typedef enum {
    GS_FIELDS_565,    /* red, green and blue at bits 3, 13 and 24: room for 8 pixels, or for 32 after a shift by 3 */
    GS_FIELDS_565_LE, /* blue, red and green at bits 0, 11 and 21: room for 32 pixels */
    GS_FIELDS_BYTE,   /* grey, green or Y */
    GS_FIELDS_OUTER,  /* the first and the third byte, at bits 0 and 16 */
    GS_FIELDS_CHROMA  /* U and V, at bits 0 and 16 */
} gs_fields_t;

/* `twice` is 0x10001. In two copies of an RGB565 pixel, each colour is somewhere whole and apart from the others. */
GS_PICTURE_TEMPLATE uint32_t gs_picture_fields(gs_fields_t fields, const uint8_t *at, bool is_odd, uint32_t twice)
{
    if (fields == GS_FIELDS_565 || fields == GS_FIELDS_565_LE) {
        return gs_picture_load16(at) * twice & (fields == GS_FIELDS_565 ? 0x1F07E0F8u : 0x07E0F81Fu);
    }
    if (fields == GS_FIELDS_CHROMA) {
        return at[is_odd ? -1 : 1] | (uint32_t)at[is_odd ? 1 : 3] << 16;
    }
    return fields == GS_FIELDS_OUTER ? at[0] | (uint32_t)at[2] << 16 : at[0];
}

/* --- running sums ----------------------------------------------------------------------------------------------- */

/* sums[i] is the sum of the run's columns before column i, so a pixel's sum is the difference of two entries. Fields
   that overflow on the way do no harm, as long as those of the difference fit. Three bytes take two lines of sums, each
   for half as many columns. A line also has room for the columns that align a run. */
#define GS_PICTURE_COLUMNS 160u
#define GS_PICTURE_LINE (GS_PICTURE_COLUMNS / 2 + 5)

/* Up to three rows, which are summed in one pass. */
typedef struct {
    gs_fields_t fields;
    const uint8_t *pixels;
    size_t row_bytes;
    size_t step; /* from one column to the next */
    uint32_t rows;
    bool adds; /* to the sums of the rows above */
    uint32_t twice;
} gs_picture_band_t;

GS_PICTURE_TEMPLATE uint32_t gs_picture_column(const gs_picture_band_t *band, size_t i)
{
    const bool is_odd = i % 2 == 1;
    uint32_t sum = gs_picture_fields(band->fields, band->pixels + i * band->step, is_odd, band->twice);
    if (band->rows > 1) {
        sum += gs_picture_fields(band->fields, band->pixels + band->row_bytes + i * band->step, is_odd, band->twice);
    }
    if (band->rows > 2) {
        sum +=
            gs_picture_fields(band->fields, band->pixels + 2 * band->row_bytes + i * band->step, is_odd, band->twice);
    }
    return band->fields == GS_FIELDS_565 ? sum >> 3 : sum;
}

/* Append the columns i and i + 1 to the running sum `total`, and return the new one. */
GS_PICTURE_TEMPLATE uint32_t gs_picture_sum_pair(const gs_picture_band_t *band, size_t i, uint32_t total,
                                                 uint32_t *sums)
{
    const uint32_t even = total + gs_picture_column(band, i);
    const uint32_t odd = even + gs_picture_column(band, i + 1);
    sums[i + 1] = band->adds ? sums[i + 1] + even : even;
    sums[i + 2] = band->adds ? sums[i + 2] + odd : odd;
    return odd;
}

GS_PICTURE_TEMPLATE void gs_picture_sum_band(const gs_picture_run_t *run, gs_fields_t fields, const uint8_t *pixels,
                                             size_t step, uint32_t rows, bool adds, uint32_t *sums)
{
    gs_picture_band_t band = {fields, pixels, run->row_bytes, step, rows, adds, gs_picture_hidden(0x10001)};
    const uint32_t rest = run->columns % 4;
    const uint32_t *const end = sums + run->columns - rest;
    uint32_t total = 0;
    for (; sums != end; sums += 4, band.pixels += 4 * step) {
        total = gs_picture_sum_pair(&band, 0, total, sums);
        total = gs_picture_sum_pair(&band, 2, total, sums);
    }
    for (size_t i = 0; i < rest; ++i) {
        total += gs_picture_column(&band, i);
        sums[i + 1] = adds ? sums[i + 1] + total : total;
    }
}

#if GS_PICTURE_VECTORS
/* Append the four words of a vector to the running sum. */
#define GS_PICTURE_APPEND(vector, at) \
    "ee.movi.32.a " vector ", %[one], 0\n" \
    "ee.movi.32.a " vector ", %[two], 1\n" \
    "add %[one], %[one], %[total]\n" \
    "add %[total], %[one], %[two]\n" \
    "s32i %[one], %[sums], " at "\n" \
    "s32i %[total], %[sums], " at " + 4\n" \
    "ee.movi.32.a " vector ", %[one], 2\n" \
    "ee.movi.32.a " vector ", %[two], 3\n" \
    "add %[one], %[one], %[total]\n" \
    "add %[total], %[one], %[two]\n" \
    "s32i %[one], %[sums], " at " + 8\n" \
    "s32i %[total], %[sums], " at " + 12\n"
#define GS_PICTURE_LANES(value) {value, value, value, value, value, value, value, value}

/* gs_picture_sum_band for up to four rows of GS_RGB565, in whole aligned vectors of eight columns.

   The lanes of q3 sum `upper`, the pixel & 0x1F07, which has blue and the high bits of green. Those of q4 sum `lower`,
   the pixel >> 3 & 0x1C1F, which has red and the low bits of green. A column's word is lower + (upper << 13). Moving
   the bits of `lower` from 13 on into `upper` turns that addition into an OR. Products are shifted right by 13. */
GS_PICTURE_LOOP void gs_picture_sum_vectors(const gs_picture_run_t *run, uint32_t rows, uint32_t *sums)
{
    static const uint16_t constants[5][8] __attribute__((aligned(16))) = {
        GS_PICTURE_LANES(0x1F07), GS_PICTURE_LANES(0x1C1F), GS_PICTURE_LANES(1 << 10),
        GS_PICTURE_LANES(1),      GS_PICTURE_LANES(0x1FFF),
    };
    const uint16_t *constant = constants[0];
    const uint8_t *pixels = run->pixels;
    const uint8_t *const end = pixels + 16 * ((run->columns + 7) / 8);
    uint32_t total = 0, one, two;
    /* clang-format off */
    __asm__ volatile(
        "ssai 13\n"
        "ee.vld.128.ip q0, %[constant], 16\n"
        "ee.vld.128.ip q1, %[constant], 16\n"
        "ee.vld.128.ip q2, %[constant], 16\n"
        "1:\n"
        "ee.vld.128.ip q3, %[pixels], 16\n"
        "add %[one], %[pixels], %[below]\n"
        "ee.vmul.s16 q4, q3, q2\n"
        "ee.andq q3, q3, q0\n"
        "ee.andq q4, q4, q1\n"
        "loopnez %[more], 2f\n"
        "ee.vld.128.xp q5, %[one], %[row_bytes]\n"
        "ee.vmul.s16 q6, q5, q2\n"
        "ee.andq q5, q5, q0\n"
        "ee.andq q6, q6, q1\n"
        "ee.vadds.s16 q3, q3, q5\n"
        "ee.vadds.s16 q4, q4, q6\n"
        "2:\n"
        "ee.vld.128.ip q5, %[constant], 16\n"
        "ee.vld.128.ip q6, %[constant], -16\n"
        "ee.vmul.s16 q5, q4, q5\n"
        "ee.andq q4, q4, q6\n"
        "ee.zero.q q6\n"
        "ee.vadds.s16 q3, q3, q5\n"
        "ee.zero.q q5\n"
        "ee.vzip.16 q3, q5\n"
        "ee.vzip.16 q4, q6\n"
        "ee.vsl.32 q3, q3\n"
        "ee.vsl.32 q5, q5\n"
        "ee.orq q3, q3, q4\n"
        "ee.orq q5, q5, q6\n"
        GS_PICTURE_APPEND("q3", "4")
        GS_PICTURE_APPEND("q5", "20")
        "addi %[sums], %[sums], 32\n"
        "bne %[pixels], %[end], 1b\n"
        : [constant] "+&r"(constant), [pixels] "+&r"(pixels), [sums] "+&r"(sums), [total] "+&r"(total),
          [one] "=&r"(one), [two] "=&r"(two)
        : [row_bytes] "r"(run->row_bytes), [below] "r"(run->row_bytes - 16), [more] "r"(rows - 1), [end] "r"(end)
        : "memory");
    /* clang-format on */
}
#endif

GS_PICTURE_TEMPLATE void gs_picture_sum_as(const gs_picture_run_t *run, gs_fields_t fields, const uint8_t *pixels,
                                           size_t step, uint32_t *sums)
{
    uint32_t first_rows = (run->rows - 1) % 3 + 1; /* which leaves bands of three */
    sums[0] = 0;
#if GS_PICTURE_VECTORS
    if (fields == GS_FIELDS_565 && run->is_aligned) {
        first_rows = first_rows == 1 && run->rows > 1 ? 4 : first_rows;
        gs_picture_sum_vectors(run, first_rows, sums);
    } else
#endif
        if (first_rows == 1) {
        gs_picture_sum_band(run, fields, pixels, step, 1, false, sums);
    } else if (first_rows == 2) {
        gs_picture_sum_band(run, fields, pixels, step, 2, false, sums);
    } else {
        gs_picture_sum_band(run, fields, pixels, step, 3, false, sums);
    }
    for (uint32_t y = first_rows; y < run->rows; y += 3) {
        gs_picture_sum_band(run, fields, pixels + y * run->row_bytes, step, 3, true, sums);
    }
}

GS_PICTURE_LOOP void gs_picture_sum(const gs_picture_run_t *run, uint32_t *sums)
{
    if (run->format == GS_RGB565) {
        gs_picture_sum_as(run, GS_FIELDS_565, run->pixels, 2, sums);
    } else if (run->format == GS_RGB565_LE) {
        gs_picture_sum_as(run, GS_FIELDS_565_LE, run->pixels, 2, sums);
    } else {
        const uint32_t step = run->column_bytes;
        gs_picture_sum_as(run, GS_FIELDS_BYTE, run->pixels + (step == 3 ? 1 : 0), step, sums);
        if (step == 3) {
            gs_picture_sum_as(run, GS_FIELDS_OUTER, run->pixels, 3, sums + GS_PICTURE_LINE);
        } else if (run->format == GS_YUV422 && !run->is_grey) {
            gs_picture_sum_as(run, GS_FIELDS_CHROMA, run->pixels, 2, sums + GS_PICTURE_LINE);
        }
    }
}

#endif
