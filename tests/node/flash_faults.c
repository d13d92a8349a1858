/* Checkpoints in a simulated NOR flash: the power is cut at every write and erase, and what is left is looked at. */
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define SECTORS 9u

#include "nor.h"

#define CAPACITY 5000u /* two sectors a place: four places, and a sector over */

typedef struct {
    uint8_t data[CAPACITY];
    size_t len;
} contents_t;

static void fill(contents_t *contents, size_t len)
{
    contents->len = len;
    for (size_t i = 0; i < len; ++i) {
        contents->data[i] = (uint8_t)draw();
    }
}

static int holds(const gs_flash_t *flash, uint32_t slot, const contents_t *wanted)
{
    static uint8_t data[CAPACITY];
    const size_t len = gs_flash_get(flash, slot, data, sizeof data);
    return len == wanted->len && memcmp(data, wanted->data, len) == 0;
}

static const size_t LENS[] = {CAPACITY, 1, 224, 0, 4064, 4065, 225, CAPACITY, 0, 3000};

/* Write ten times, in turn and not, with a cut in operation `cut`; returns whether the power went. */
static int cut_once(uint32_t cut)
{
    static contents_t slots[GS_FLASH_SLOTS];
    static contents_t before;
    gs_flash_t flash;
    int was_cut = 0;
    memset(memory, 0xFF, sizeof memory);
    memset(slots, 0, sizeof slots);
    operations = 0;
    cut_at = cut;
    CHECK(gs_flash_mount(&flash, &driver, CAPACITY) == GS_OK);
    for (uint32_t i = 0; i < sizeof LENS / sizeof LENS[0]; ++i) {
        const uint32_t slot = i < 6 ? i % 2 : 1;
        before = slots[slot];
        fill(&slots[slot], LENS[i]);
        if (gs_flash_put(&flash, slot, slots[slot].data, slots[slot].len) == GS_OK) {
            continue;
        }
        CHECK(is_off());
        was_cut = 1;
        cut_at = 0; /* the power is back */
        CHECK(gs_flash_mount(&flash, &driver, CAPACITY) == GS_OK);
        CHECK(holds(&flash, !slot, &slots[!slot]));
        if (!holds(&flash, slot, &slots[slot])) {
            CHECK(holds(&flash, slot, &before));
            slots[slot] = before;
        }
    }
    for (int again = 0; again < 2; ++again) {
        CHECK(holds(&flash, 0, &slots[0]));
        CHECK(holds(&flash, 1, &slots[1]));
        CHECK(gs_flash_mount(&flash, &driver, CAPACITY) == GS_OK);
    }
    return was_cut;
}

static void cut_everywhere(void)
{
    uint32_t cut = 1;
    while (cut_once(cut)) {
        for (uint32_t again = 0; again < 20; ++again) { /* other halves of the same operation */
            CHECK(cut_once(cut));
        }
        ++cut;
    }
    CHECK(cut > 100);
    printf("cuts %u\n", cut - 1);
    cut_at = 0;
}

static void wear(void)
{
    static contents_t contents;
    gs_flash_t flash;
    uint32_t least = UINT32_MAX;
    uint32_t most = 0;
    memset(memory, 0xFF, sizeof memory);
    memset(erased, 0, sizeof erased);
    CHECK(gs_flash_mount(&flash, &driver, CAPACITY) == GS_OK);
    for (uint32_t i = 0; i < 1000; ++i) {
        fill(&contents, CAPACITY);
        CHECK(gs_flash_put(&flash, i % 2, contents.data, contents.len) == GS_OK);
        if (i % 7 == 0) { /* starting again must not begin at the first place each time */
            CHECK(gs_flash_mount(&flash, &driver, CAPACITY) == GS_OK);
        }
    }
    for (uint32_t i = 0; i + 1 < SECTORS; ++i) {
        least = erased[i] < least ? erased[i] : least;
        most = erased[i] > most ? erased[i] : most;
    }
    CHECK(least >= 245 && most <= 255); /* 250 of 1000 for each of four places */
}

static void damage(void)
{
    static contents_t old;
    static contents_t later;
    gs_flash_t flash;
    memset(memory, 0xFF, sizeof memory);
    CHECK(gs_flash_mount(&flash, &driver, CAPACITY) == GS_OK);
    fill(&old, 4000);
    fill(&later, 4500);
    CHECK(gs_flash_put(&flash, 0, old.data, old.len) == GS_OK);
    later.data[70] = 0;
    stuck = 2 * GS_FLASH_SECTOR_BYTES + GS_FLASH_HEAD_BYTES + 70; /* in the second place */
    CHECK(gs_flash_put(&flash, 0, later.data, later.len) == GS_ERR_CHECKPOINT);
    CHECK(holds(&flash, 0, &old));
    CHECK(gs_flash_put(&flash, 0, later.data, later.len) == GS_OK); /* in the third */
    CHECK(holds(&flash, 0, &later));
    stuck = BYTES;
    /* A bit that fades: the slot falls back to what is whole. */
    memory[4 * GS_FLASH_SECTOR_BYTES + GS_FLASH_HEAD_BYTES + 9] ^= 4;
    static const contents_t none;
    CHECK(holds(&flash, 0, &none));
    CHECK(gs_flash_mount(&flash, &driver, CAPACITY) == GS_OK);
    CHECK(holds(&flash, 0, &old));
    CHECK(gs_flash_get(&flash, 0, later.data, old.len - 1) == 0);
}

static void refusals(void)
{
    static contents_t contents;
    gs_flash_t flash;
    gs_flash_driver_t other = driver;
    memset(memory, 0xFF, sizeof memory);
    CHECK(gs_flash_mount(&flash, &driver, 3 * GS_FLASH_SECTOR_BYTES) == GS_ERR_CHECKPOINT);
    CHECK(gs_flash_mount(&flash, &driver, SIZE_MAX) == GS_ERR_CHECKPOINT);
    other.bytes = BYTES - 1;
    CHECK(gs_flash_mount(&flash, &other, 100) == GS_ERR_CHECKPOINT);
    CHECK(gs_flash_mount(&flash, &driver, CAPACITY) == GS_OK);
    CHECK(gs_flash_put(&flash, 2, contents.data, 1) == GS_ERR_CHECKPOINT);
    CHECK(gs_flash_put(&flash, 0, contents.data, 2 * GS_FLASH_SECTOR_BYTES) == GS_ERR_CHECKPOINT);
    CHECK(gs_flash_get(&flash, 2, contents.data, 1) == 0);
    CHECK(gs_flash_get(&flash, 0, contents.data, CAPACITY) == 0);
}

/* An experiment of another size came between: what it left must not be newer than what is written afterwards. */
static void other_sizes(void)
{
    static contents_t contents;
    gs_flash_t flash;
    memset(memory, 0xFF, sizeof memory);
    for (uint32_t i = 0; i < 6; ++i) {
        const uint32_t capacity = i % 2 ? 100 : CAPACITY;
        CHECK(gs_flash_mount(&flash, &driver, capacity) == GS_OK);
        for (uint32_t j = 0; j < 1 + 3 * (i % 2); ++j) {
            fill(&contents, 90);
            CHECK(gs_flash_put(&flash, 0, contents.data, contents.len) == GS_OK);
        }
        CHECK(gs_flash_mount(&flash, &driver, capacity) == GS_OK);
        CHECK(holds(&flash, 0, &contents));
    }
}

/* Older programs made places larger than contents need. What they kept opens, whatever is written next, and the places get
   small once nothing of it is left; what still lies about from before is then never taken for something newer. */
static void larger_places(void)
{
    static contents_t old[GS_FLASH_SLOTS];
    static contents_t contents;
    const size_t small = 3000;
    gs_flash_t flash;
    memset(memory, 0xFF, sizeof memory);
    CHECK(gs_flash_mount_after(&flash, &driver, small, CAPACITY) == GS_OK);
    CHECK(flash.place_bytes == GS_FLASH_SECTOR_BYTES);
    CHECK(gs_flash_mount(&flash, &driver, CAPACITY) == GS_OK);
    for (uint32_t i = 0; i < 5; ++i) {
        fill(&old[i % 2], small);
        CHECK(gs_flash_put(&flash, i % 2, old[i % 2].data, small) == GS_OK);
    }
    for (uint32_t i = 0; i < 3; ++i) {
        CHECK(gs_flash_mount_after(&flash, &driver, small, CAPACITY) == GS_OK);
        CHECK(holds(&flash, 0, &old[0]) && holds(&flash, 1, &old[1]));
        fill(&old[0], small);
        CHECK(gs_flash_put(&flash, 0, old[0].data, small) == GS_OK);
    }
    CHECK(gs_flash_put(&flash, 0, contents.data, 0) == GS_OK);
    CHECK(gs_flash_mount_after(&flash, &driver, small, CAPACITY) == GS_OK);
    CHECK(holds(&flash, 1, &old[1]));
    CHECK(gs_flash_put(&flash, 1, contents.data, 0) == GS_OK);
    for (uint32_t i = 0; i < 4; ++i) {
        CHECK(gs_flash_mount_after(&flash, &driver, small, CAPACITY) == GS_OK);
        CHECK(flash.place_bytes == GS_FLASH_SECTOR_BYTES);
        CHECK(i == 0 || holds(&flash, 0, &contents));
        fill(&contents, small);
        CHECK(gs_flash_put(&flash, 0, contents.data, small) == GS_OK);
    }
}

int main(void)
{
    cut_everywhere();
    wear();
    damage();
    refusals();
    other_sizes();
    larger_places();
    return 0;
}
