/* The samples that a board keeps: balanced by class, held out for good, and whole after a restart. */
#define SECTORS 8u

#include "nor.h"

#include "store/gs_keep.h"

#define PLACES 60u
#define ROW_BYTES 30u
#define CLASSES 3u

static gs_config_t config;
static gs_keep_t keep;
static uint8_t features[PLACES * ROW_BYTES];
static uint32_t room[2000];
static uint32_t last;

static void mount(void)
{
    CHECK(gs_keep_bytes(&config) <= sizeof room);
    CHECK(gs_keep_open(&keep, &config, 3, features, room, &driver) == GS_OK);
}

static void put(uint32_t number, uint8_t label, bool quiet)
{
    uint8_t row[ROW_BYTES];
    gs_err_t err;
    memset(row, (int)number, sizeof row);
    const gs_sample_t sample = {number, label, quiet, row};
    const uint32_t place = gs_keep_put(&keep, &sample, &err);
    CHECK(err == GS_OK && place < keep.count && keep.numbers[place] == number && keep.labels[place] == label);
    CHECK(features[place * ROW_BYTES] == (uint8_t)number);
}

static uint32_t count(uint8_t label, const uint8_t *marks)
{
    uint32_t found = 0;
    for (uint32_t i = 0; i < keep.count; ++i) {
        found += keep.labels[i] == label && (!marks || marks[i]);
    }
    return found;
}

/* Classes come one after the other; each gets its share all the same. */
static void balance(void)
{
    for (uint32_t i = 0; i < 300; ++i) {
        put(++last, 0, false);
    }
    CHECK(count(0, NULL) == PLACES);
    for (uint32_t i = 0; i < 100; ++i) {
        put(++last, 1, false);
    }
    CHECK(count(0, NULL) >= 29 && count(1, NULL) >= 29);
    for (uint32_t i = 0; i < 12; ++i) {
        put(++last, 2, false);
    }
    CHECK(count(0, NULL) >= 23 && count(1, NULL) >= 23 && count(2, NULL) == 12);
    CHECK(count(0, keep.held_out) > 0 && count(0, keep.held_out) < 12);
}

static void restart(void)
{
    static gs_keep_t before;
    static uint32_t old_room[2000];
    static uint8_t old_features[sizeof features];
    before = keep;
    memcpy(old_room, room, sizeof room);
    memcpy(old_features, features, sizeof features);
    memset(features, 0, sizeof features);
    mount();
    CHECK(keep.count == before.count && keep.newest == last);
    CHECK(memcmp(features, old_features, keep.count * ROW_BYTES) == 0);
    const size_t labels_at = (size_t)(keep.labels - (const uint8_t *)room);
    CHECK(memcmp(room, old_room, keep.count * sizeof *room) == 0);                /* the numbers */
    CHECK(memcmp(keep.labels, (uint8_t *)old_room + labels_at, 3 * PLACES) == 0); /* and marks */
}

/* What is corrected keeps its place and its mark. */
static void corrections(void)
{
    for (uint32_t i = 0; i < 20; ++i) {
        const uint8_t mark = keep.held_out[i];
        const uint32_t number = keep.numbers[i];
        put(number, 2, false);
        CHECK(keep.numbers[i] == number && keep.held_out[i] == mark && keep.count == PLACES);
    }
}

/* What nobody named has two places for each that somebody did, ten at least. */
static void quiet(void)
{
    memset(memory, 0xFF, sizeof memory);
    last = 0;
    mount();
    CHECK(keep.count == 0);
    for (uint32_t i = 0; i < 40; ++i) {
        put(++last, 0, true);
    }
    CHECK(keep.count == 10);
    for (uint32_t i = 0; i < 8; ++i) {
        put(++last, 1, false);
    }
    for (uint32_t i = 0; i < 40; ++i) {
        put(++last, 0, true);
    }
    CHECK(count(0, NULL) == 16 && count(1, NULL) == 8);
    CHECK(count(1, keep.held_out) < 8); /* some are left to train on */
}

/* Samples that do not fit are told, and kept until the power goes. */
static void full(void)
{
    uint8_t row[ROW_BYTES] = {0};
    gs_err_t err = GS_OK;
    const gs_sample_t sample = {++last, 1, false, row};
    cut_at = ++operations; /* the flash takes nothing more */
    ++operations;
    const uint32_t place = gs_keep_put(&keep, &sample, &err);
    CHECK(err == GS_ERR_CHECKPOINT && keep.numbers[place] == last && keep.labels[place] == 1);
}

int main(void)
{
    config.shard_max = PLACES;
    config.row_bytes = ROW_BYTES;
    config.model.classes = CLASSES;
    config.val_permille = 200;
    memset(memory, 0xFF, sizeof memory);
    mount();
    balance();
    restart();
    corrections();
    restart();
    quiet();
    full();
    return 0;
}
