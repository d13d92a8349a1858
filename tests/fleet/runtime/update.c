/* Images come and go, and the power is cut at every flash operation of an update: no sample gets another meaning. */
#define SECTORS 4u

#include "nor.h"

#include <stdio.h>

#include "store/gs_keep.h"

#define PLACES 24u
#define ROW_BYTES 200u /* long rows make the log turn often */
#define NAMES 6u

static gs_config_t config = {.shard_max = PLACES, .row_bytes = ROW_BYTES};
static gs_keep_t keep;
static uint8_t features[PLACES * ROW_BYTES];
static uint32_t room[2000];

typedef struct {
    uint32_t classes;
    uint32_t names[NAMES];
    uint32_t front;
} image_t;

static image_t draw_image(const image_t *before)
{
    image_t image = {2 + draw() % (NAMES - 1), {0, 1, 2, 3, 4, 5}, before->front + (draw() % 8 == 0)};
    for (uint32_t i = NAMES - 1; i > 0; --i) {
        const uint32_t j = draw() % (i + 1);
        const uint32_t name = image.names[j];
        image.names[j] = image.names[i];
        image.names[i] = name;
    }
    return image;
}

static gs_err_t start(const image_t *image)
{
    const gs_keep_image_t now = {{.front_crc = image->front, .places = PLACES}, (const uint8_t *)image->names};
    config.model.classes = image->classes;
    const gs_err_t err = gs_keep_open_for(&keep, &config, 0, features, room, &driver, &now);
    const gs_err_t stamped = gs_keep_write_stamp(&keep);
    return err ? err : stamped;
}

/* A sample's features say which class and front end it was stored with. */
static void teach(const image_t *image)
{
    const uint8_t label = (uint8_t)(draw() % image->classes);
    const uint8_t row[ROW_BYTES] = {(uint8_t)image->names[label], (uint8_t)image->front};
    const gs_sample_t sample = {keep.newest + 1, label, false, row};
    gs_err_t err;
    (void)gs_keep_put(&keep, &sample, &err);
    CHECK(err == GS_OK);
}

static void check_meanings(const image_t *image)
{
    for (uint32_t place = 0; place < keep.count; ++place) {
        CHECK(keep.numbers[place] && keep.labels[place] < image->classes);
        CHECK(features[place * ROW_BYTES] == image->names[keep.labels[place]]);
        CHECK(features[place * ROW_BYTES + 1] == image->front);
    }
}

static uint32_t count_usable(const image_t *image)
{
    uint32_t count = 0;
    for (uint32_t place = 0; place < PLACES; ++place) {
        const uint8_t *row = features + place * ROW_BYTES;
        const bool is_stored = place < keep.count || keep.quiet[place] >= 128; /* in use, or set aside */
        for (uint32_t label = 0; is_stored && label < image->classes; ++label) {
            count += row[0] == image->names[label] && row[1] == image->front;
        }
    }
    return count;
}

int main(void)
{
    static uint8_t before[BYTES];
    static uint8_t torn[BYTES];
    static image_t image = {2, {0, 1}, 0};
    uint32_t cuts = 0;
    memset(memory, 0xFF, sizeof memory);
    CHECK(start(&image) == GS_OK);
    for (uint32_t update = 0; update < 40; ++update) {
        for (uint32_t i = draw() % 20; i > 0; --i) {
            teach(&image);
        }
        const image_t previous = image;
        image = draw_image(&previous);
        const uint32_t usable = count_usable(&image);
        memcpy(before, memory, sizeof memory);
        for (uint32_t at = 1;; ++at, ++cuts) {
            memcpy(memory, before, sizeof memory);
            operations = 0;
            cut_at = at;
            const gs_err_t err = start(&image);
            cut_at = 0;
            if (err == GS_OK) {
                break;
            }
            memcpy(torn, memory, sizeof memory);
            CHECK(start(&previous) == GS_OK); /* somebody flashes the old image again */
            check_meanings(&previous);
            memcpy(memory, torn, sizeof memory);
            CHECK(start(&image) == GS_OK);
            check_meanings(&image);
            CHECK(keep.count == usable);
        }
        check_meanings(&image);
        CHECK(keep.count == usable && start(&image) == GS_OK && keep.count == usable);
        CHECK((keep.changes & ~GS_KEEP_SET_ASIDE) == 0);
    }
    printf("cuts %u\n", (unsigned)cuts);
    return 0;
}
