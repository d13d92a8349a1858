/* Records in a simulated flash: the power is cut at every write and erase, and what is left is looked at. */
#define SECTORS 5u

#include "nor.h"

#include "store/gs_log.h"

#define CHANGING 60u
#define LASTING 4u                  /* things that are written once, so their records move ahead of every erasure */
#define THINGS (CHANGING + LASTING) /* each has one newest record, which must never be lost */
#define LONGEST 60u

typedef struct {
    uint32_t newest[THINGS]; /* the value that was written last; 0: none */
    uint32_t count;          /* records visited */
} things_t;

/* A record: the thing, the value, and as many bytes as both tell. */
static size_t make(uint8_t data[LONGEST], uint32_t thing, uint32_t value)
{
    const size_t len = 5 + (thing + value) % (LONGEST - 4);
    memset(data, 0xFF, len); /* as erased flash has them */
    data[0] = (uint8_t)thing;
    memcpy(data + 1, &value, sizeof value);
    return len;
}

static uint32_t value_of(const uint8_t *data)
{
    uint32_t value;
    memcpy(&value, data + 1, sizeof value);
    return value;
}

static bool is_needed(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    uint8_t expected[LONGEST];
    CHECK(kind == 7 && data[0] < THINGS);
    CHECK(make(expected, data[0], value_of(data)) == len && memcmp(expected, data, len) == 0);
    return ((things_t *)ctx)->newest[data[0]] == value_of(data);
}

static void on_record(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    things_t *things = ctx;
    (void)is_needed(ctx, kind, data, len);
    things->newest[data[0]] = value_of(data);
    ++things->count;
}

static gs_err_t mount(gs_log_t *log, things_t *things)
{
    static uint8_t room[LONGEST];
    const gs_log_owner_t owner = {things, is_needed, room, sizeof room};
    memset(things, 0, sizeof *things);
    return gs_log_mount(log, &driver, &owner, on_record);
}

/* Write values in turn with a cut in operation `cut`; returns whether the power went. */
static bool cut_once(uint32_t cut)
{
    static things_t things;
    uint32_t written[THINGS] = {0};
    uint8_t data[LONGEST];
    uint32_t tried = 0;
    gs_log_t log;
    memset(memory, (int)(cut % 3 ? 0xFF : 0x5A), sizeof memory); /* whatever was there before */
    operations = 0;
    cut_at = 0;
    CHECK(mount(&log, &things) == GS_OK);
    operations = 0;
    cut_at = cut;
    uint32_t value = 0;
    for (bool ok = true; ok && value < 900;) {
        tried = ++value;
        const uint32_t thing = value <= LASTING ? THINGS - value : value * 7 % (value % 5 ? CHANGING / 4 : CHANGING);
        things.newest[thing] = value; /* as the owner has it before it writes */
        ok = gs_log_add(&log, 7, data, make(data, thing, value)) == GS_OK;
        if (ok) {
            written[thing] = value;
        }
    }
    const bool went = operations >= cut;
    cut_at = 0;
    for (int again = 0; again < 2; ++again) {
        CHECK(mount(&log, &things) == GS_OK);
        for (uint32_t thing = 0; thing < THINGS; ++thing) {
            CHECK(things.newest[thing] == written[thing] || (went && things.newest[thing] == tried));
        }
    }
    const uint32_t thing = 3;
    things.newest[thing] = ++value;
    CHECK(gs_log_add(&log, 7, data, make(data, thing, value)) == GS_OK);
    CHECK(mount(&log, &things) == GS_OK && things.newest[thing] == value);
    return went;
}

static gs_err_t refuse_to_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    (void)ctx;
    (void)offset;
    (void)data;
    (void)len;
    return GS_ERR_CHECKPOINT;
}

/* A flash refuses some records and then works again, without a restart. What it takes from then on must last. */
static void refuse_for_a_while(uint32_t refusals)
{
    static things_t things;
    uint8_t data[LONGEST];
    gs_log_t log;
    memset(memory, 0xFF, sizeof memory);
    cut_at = 0;
    CHECK(mount(&log, &things) == GS_OK);
    const uint32_t last = 600 + refusals;
    for (uint32_t value = 1; value <= last; ++value) {
        const bool refuses = value >= 600 && value < last;
        log.driver.program = refuses ? refuse_to_program : driver.program;
        things.newest[0] = value;
        CHECK((gs_log_add(&log, 7, data, make(data, 0, value)) != GS_OK) == refuses);
    }
    CHECK(mount(&log, &things) == GS_OK && things.newest[0] == last);
}

static uint32_t bad_cell;

static gs_err_t program_but_one_cell(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    return bad_cell - offset < len ? GS_ERR_CHECKPOINT : driver.program(ctx, offset, data, len);
}

/* One byte cannot be programmed. Records go around it, whether they are new or move. */
static void pass_a_bad_cell(uint32_t offset)
{
    static things_t things;
    uint8_t data[LONGEST];
    gs_log_t log;
    memset(memory, 0xFF, sizeof memory);
    CHECK(mount(&log, &things) == GS_OK);
    bad_cell = offset;
    log.driver.program = program_but_one_cell;
    uint32_t value = 0;
    while (log.sequence < 3 * SECTORS) {
        const uint32_t thing = ++value < THINGS ? value : 0;
        things.newest[thing] = value;
        CHECK(gs_log_add(&log, 7, data, make(data, thing, value)) == GS_OK);
    }
    CHECK(mount(&log, &things) == GS_OK && things.newest[0] == value);
    for (uint32_t thing = 1; thing < THINGS; ++thing) {
        CHECK(things.newest[thing] == thing);
    }
}

static void store_thing(void *ctx, uint32_t item)
{
    CHECK(gs_log_add(ctx, 7, (const uint8_t *)&item, sizeof item) == GS_OK);
}

static uint32_t item_of(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    (void)ctx;
    (void)kind;
    (void)len;
    uint32_t item;
    memcpy(&item, data, sizeof item);
    return item;
}

static bool needs_all(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    return item_of(ctx, kind, data, len) != GS_LOG_NO_ITEM;
}

static void count_item(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    ++((uint8_t *)ctx)[item_of(ctx, kind, data, len)];
}

/* Among more items than one reading looks for, exactly the missing ones are added. */
static void add_missing_items(void)
{
    static uint8_t counts[700];
    uint8_t room[8];
    gs_log_t log;
    memset(memory, 0xFF, sizeof memory);
    CHECK(gs_log_mount(&log, &driver, &(gs_log_owner_t){counts, needs_all, room, sizeof room}, NULL) == GS_OK);
    for (uint32_t item = 0; item < sizeof counts; item += 1 + item % 3) {
        store_thing(&log, item);
    }
    gs_log_add_missing(&log, &(gs_log_items_t){&log, sizeof counts, item_of, store_thing});
    gs_log_read(&log, count_item);
    for (uint32_t item = 0; item < sizeof counts; ++item) {
        CHECK(counts[item] == 1);
    }
}

/* A start writes nothing, even after several laps. The sector ahead is erased once more before its use instead. */
static void start_after_laps(void)
{
    static things_t things;
    uint8_t data[LONGEST];
    gs_log_t log;
    memset(memory, 0xFF, sizeof memory);
    CHECK(mount(&log, &things) == GS_OK);
    while (log.sequence < 2 * SECTORS) {
        CHECK(gs_log_add(&log, 7, data, make(data, 0, ++things.newest[0])) == GS_OK);
    }
    operations = 0;
    CHECK(mount(&log, &things) == GS_OK && operations == 0 && !log.is_damaged);
    memset(erased, 0, sizeof erased);
    while (log.sequence < 2 * SECTORS + 2) {
        CHECK(gs_log_add(&log, 7, data, make(data, 0, ++things.newest[0])) == GS_OK);
    }
    CHECK(memcmp(erased, (uint32_t[SECTORS]){1, 1, 1, 0, 0}, sizeof erased) == 0);
}

int main(void)
{
    start_after_laps();
    add_missing_items();
    for (uint32_t offset = 12; offset < sizeof memory; offset += 101) {
        if (offset % GS_FLASH_SECTOR_BYTES >= 12) { /* A sector's head has no other place. */
            pass_a_bad_cell(offset);
        }
    }
    uint32_t cut = 1;
    while (cut_once(cut)) {
        cut += cut < 200 ? 1 : 1 + cut % 5;
    }
    for (uint32_t refusals = 1; refusals < 600; refusals += 50) {
        refuse_for_a_while(refusals);
    }
    printf("cuts %u\n", cut);
    return 0;
}
