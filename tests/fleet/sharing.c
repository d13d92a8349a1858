/* Boards of a fleet in one program and in virtual time, driven by lines on the standard input (sharing.py). Their cipher
   leaves messages readable, so that a hostile neighbour can be played here; it checks that no nonce is used twice. */
#include <setjmp.h>
#include <stdlib.h>
#include <string.h>

#include "board/gs_row.h"
#include "bursts_check.h"
#include "check.h"
#include "gs_bytes.h"
#include "gs_crc.h"
#include "gs_fleet.h"
#include "ledger_check.h"
#include "services/gs_services.h"
#include "store/gs_ledger.h"

#define BOARDS 200u
#define SAMPLES_BYTES (64u * GS_FLASH_SECTOR_BYTES)
#define FLASH_BYTES (SAMPLES_BYTES + 64u * GS_FLASH_SECTOR_BYTES) /* checkpoints follow */
#define IMAGE_BYTES_MAX 0x40000u
#define ALL_TYPES 256u
#define FRAME_BYTES 2200u
#define FLYING 200000u
#define CAUGHT 64u
#define ENVELOPE_BYTES (GS_SEAL_BYTES - GS_AEAD_TAG_BYTES)

/* Makes a board's greetings look like those of other firmware. */
typedef struct {
    uint32_t at;   /* The u32 at this offset of the payload */
    uint32_t flip; /* has these bits inverted. */
    uint32_t len;  /* The payload is cut to this length, unless that is 0. */
} alteration_t;

typedef struct {
    gs_fleet_t fleet;
    uint8_t *flash;
    uint8_t *backup;
    uint8_t *image;
    void *memory;
    bool is_on;
    uint16_t offset;        /* of its number from its place among the boards */
    bool is_broken;         /* its flash */
    bool has_wrong_tags;    /* No board's cipher accepts what it seals. */
    bool is_visitor;        /* from its next start on; each of its visits follows the last at once */
    bool sleeps;            /* Such a visitor's visits come only by `sync`. */
    gossamer_sync_t end;    /* of its last one */
    uint32_t journal_bytes; /* These two are the port's, from its next start on. A journal of 0 bytes is none. */
    uint32_t products_per_ms;
    uint32_t noted_bytes; /* in that journal */
    uint32_t journal_at;  /* in its present sector */
    uint32_t journal_erases;
    uint32_t steps;         /* of training, in the present piece of work */
    uint32_t most_steps;    /* in any piece */
    uint32_t cut_in;        /* the power goes within this write to the flash; 0: it stays */
    uint32_t fails_in;      /* This write to the samples fails halfway, and so do the next ones; 0: none does. */
    uint32_t failures;      /* how many of them are left */
    uint32_t erases;        /* of the samples, whether they fail or not */
    uint32_t wipes;         /* its start's nonce only changes when the flash cannot keep nonces apart */
    uint32_t counter;       /* of its last nonce */
    uint32_t group;         /* frames stay within one */
    uint32_t sent_bytes;    /* to boards and to the owner */
    uint32_t writes;        /* and erases of its flash */
    uint32_t ahead_ms;      /* of its clock */
    uint32_t unheard;       /* a bit for each of the first 32 boards that is out of its reach */
    bool was_full;          /* its store, since that was last asked */
    bool has_heard[BOARDS]; /* a data frame of each, likewise */
    gossamer_guess_t guess; /* of the last window */
    alteration_t alteration;
} board_t;

typedef struct {
    size_t len;
    uint32_t to;
    uint32_t due_ms;
    uint8_t bytes[];
} frame_t;

static board_t boards[BOARDS];
static frame_t *flying[FLYING];
static uint32_t flying_count;
static frame_t *caught[CAUGHT];
static uint32_t caught_count;
static frame_t *greeting; /* the last one */
static uint32_t now_ms, loss, duplication, delay_ms, data_frames, heres, state = 1;
static uint32_t tick_ms = 10, samples_bytes = SAMPLES_BYTES, boards_count;
static uint32_t checkpoints_bytes = 8u * GS_FLASH_SECTOR_BYTES;
static uint32_t tapped_type;  /* Frames of this type, or of ALL_TYPES, are logged. */
static uint32_t dropped_type; /* Those of this type are lost. */
static uint32_t caught_type;  /* Only those of this type are mangled, unless it is 0. */
static uint32_t opened;       /* messages, whose contents a parser then reads */
static jmp_buf power_cut;

static uint32_t draw(uint32_t n)
{
    state = state * 1664525u + 1013904223u;
    return (uint32_t)((uint64_t)state * n >> 32);
}

static uint16_t number_of(const board_t *board)
{
    return (uint16_t)(board - boards + board->offset);
}

static void print_hex(const void *data, size_t len)
{
    for (size_t i = 0; i < len; ++i) {
        printf("%02x", ((const uint8_t *)data)[i]);
    }
}

static uint32_t read_hex(const char *hex, uint8_t *bytes)
{
    uint32_t len = 0;
    for (; hex[0]; hex += 2) {
        bytes[len++] = (uint8_t)strtol((const char[]){hex[0], hex[1], 0}, NULL, 16);
    }
    return len;
}

static uint32_t on_now_ms(void *ctx)
{
    return now_ms + ((board_t *)ctx)->ahead_ms;
}

static void on_set_pin(void *ctx, const gs_pin_change_t *change)
{
    printf("log %u pin %u %d %d %u\n", (unsigned)((board_t *)ctx - boards), change->pin, change->is_on,
           (int)change->cause, now_ms);
}

static void on_log(void *ctx, const char *text)
{
    printf("log %u %s\n", (unsigned)((board_t *)ctx - boards), text);
}

static gs_err_t on_read(void *ctx, uint32_t offset, uint8_t *data, size_t len)
{
    memcpy(data, ((board_t *)ctx)->flash + offset, len);
    return GS_OK;
}

/* Program, or without data erase. */
static gs_err_t on_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    board_t *board = ctx;
    const bool is_cut = board->cut_in && --board->cut_in == 0;
    const bool is_sample = offset < SAMPLES_BYTES;
    board->fails_in -= is_sample && board->fails_in > 1;
    const bool fails = is_sample && board->fails_in == 1 && board->failures > 0;
    board->failures -= fails;
    board->erases += is_sample && !data;
    ++board->writes;
    const size_t done = board->is_broken ? 0 : is_cut || fails ? draw((uint32_t)len + 1) : len;
    for (size_t i = 0; i < done; ++i) {
        board->flash[offset + i] = data ? board->flash[offset + i] & data[i] : 0xFF;
    }
    if (is_cut) {
        board->is_on = false;
        longjmp(power_cut, 1);
    }
    return board->is_broken || fails ? GS_ERR_CHECKPOINT : GS_OK;
}

static gs_err_t on_erase(void *ctx, uint32_t offset)
{
    return on_program(ctx, offset, NULL, GS_FLASH_SECTOR_BYTES);
}

static gs_err_t on_read_checkpoint(void *ctx, uint32_t offset, uint8_t *data, size_t len)
{
    return on_read(ctx, SAMPLES_BYTES + offset, data, len);
}

static gs_err_t on_program_checkpoint(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    return on_program(ctx, SAMPLES_BYTES + offset, data, len);
}

static gs_err_t on_erase_checkpoint(void *ctx, uint32_t offset)
{
    return on_erase(ctx, SAMPLES_BYTES + offset);
}

static bool on_aead(void *ctx, const gs_aead_t *job)
{
    board_t *board = ctx;
    memcpy(job->out, job->in, job->len);
    if (job->opens) {
        opened += job->in[job->len] == 0;
        return job->in[job->len] == 0;
    }
    CHECK(gs_load_u16(job->nonce) == number_of(board) && gs_load_u32(job->nonce + 8) > board->counter);
    board->counter = gs_load_u32(job->nonce + 8);
    memset(job->out + job->len, board->has_wrong_tags, GS_AEAD_TAG_BYTES);
    return true;
}

static frame_t *copy_frame(frame_t *old, const uint8_t *bytes, size_t len)
{
    frame_t *frame = realloc(old, sizeof *frame + len);
    memcpy(frame->bytes, bytes, frame->len = len);
    return frame;
}

static size_t alter_greeting(const board_t *board, const uint8_t *bytes, size_t len, uint8_t *out)
{
    const alteration_t *alteration = &board->alteration;
    uint8_t payload[FRAME_BYTES];
    gs_frame_t frame;
    CHECK(!gs_wire_parse(&frame, bytes, len, &board->fleet.key));
    CHECK(alteration->at + 4 <= frame.len && alteration->len <= frame.len);
    frame.payload = memcpy(payload, frame.payload, frame.len);
    gs_store_u32(payload + alteration->at, gs_load_u32(payload + alteration->at) ^ alteration->flip);
    frame.len = alteration->len ? alteration->len : frame.len;
    return gs_wire_pack(&frame, &board->fleet.key, out);
}

static void on_send(void *ctx, const uint8_t *bytes, size_t len)
{
    board_t *from = ctx;
    uint8_t altered[FRAME_BYTES];
    if (gs_fleet_is_offline(&from->fleet)) {
        return;
    }
    if (bytes[1] == GS_MESSAGE_HELLO && (from->alteration.flip || from->alteration.len)) {
        len = alter_greeting(from, bytes, len, altered);
        bytes = altered;
    }
    from->sent_bytes += (uint32_t)len;
    const bool is_data = bytes[1] >= GS_DATA_TYPE_MIN;
    const gs_config_t *config = from->fleet.config;
    const bool may_grow = bytes[1] == GS_MESSAGE_OUTPUTS || (from->fleet.learner->trains && !config->bursts.rounds);
    const uint32_t longest = config->mtu + (may_grow ? GS_SEAL_BYTES : 0);
    CHECK(len <= FRAME_BYTES && (!is_data || len <= longest));
    data_frames += is_data;
    if (is_data && (!caught_type || bytes[1] == caught_type)) {
        frame_t **copy = &caught[caught_count < CAUGHT ? caught_count++ : draw(CAUGHT)];
        *copy = copy_frame(*copy, bytes, len);
    }
    if (bytes[1] == tapped_type || tapped_type == ALL_TYPES) {
        printf("log %u frame ", gs_load_u16(bytes + 6));
        print_hex(bytes, len);
        puts("");
    }
    if (bytes[1] == GS_MESSAGE_HELLO) {
        greeting = copy_frame(greeting, bytes, len);
        ++heres;
    }
    const bool is_broadcast = bytes[1] == GS_MESSAGE_HELLO || (is_data && gs_load_u16(bytes + 6) == GS_EVERYBODY);
    for (uint32_t to = 0; to < boards_count && bytes[1] != dropped_type; ++to) {
        const bool is_meant = is_broadcast ? &boards[to] != from : gs_load_u16(bytes + 6) == number_of(&boards[to]);
        const bool is_too_far = to < 32 && from->unheard >> to & 1;
        if (!is_meant || is_too_far || !boards[to].is_on || boards[to].group != from->group || draw(100) < loss) {
            continue;
        }
        for (uint32_t copies = 1 + (draw(100) < duplication); copies > 0 && flying_count < FLYING; --copies) {
            frame_t *frame = flying[flying_count++] = copy_frame(NULL, bytes, len);
            frame->to = to;
            frame->due_ms = now_ms + tick_ms + draw(delay_ms + 1);
        }
    }
}

/* A sector of the journal has a head of 12 bytes, splits no record, and keeps room for a longest one (gs_log.c). */
static void on_note(void *ctx, const uint8_t *piece, size_t len)
{
    (void)piece;
    board_t *board = ctx;
    const uint32_t bytes = GS_LOG_HEAD_BYTES + ((uint32_t)len + 3) / 4 * 4;
    board->noted_bytes += (uint32_t)len;
    board->journal_at += bytes;
    if (board->journal_at > GS_FLASH_SECTOR_BYTES - 12 - GS_LOG_HEAD_BYTES - GS_PIECE_BYTES) {
        board->journal_at = bytes;
        ++board->journal_erases;
    }
}

static void on_step(void *ctx, uint64_t products)
{
    (void)products;
    board_t *board = ctx;
    board->most_steps += ++board->steps > board->most_steps;
}

static void start(board_t *board, const char *path)
{
    static const uint8_t key[GS_KEY_BYTES] = {1};
    FILE *file = fopen(path, "rb");
    uint32_t bad_word;
    CHECK(file);
    free(board->image);
    free(board->memory);
    board->image = malloc(IMAGE_BYTES_MAX);
    const size_t len = fread(board->image, 1, IMAGE_BYTES_MAX, file);
    CHECK(feof(file));
    fclose(file);
    const size_t bytes = gs_fleet_bytes(board->image, len, &bad_word);
    CHECK(bytes);
    board->memory = aligned_alloc(16, bytes);
    board->flash = board->flash ? board->flash : memset(malloc(FLASH_BYTES), 0xFF, FLASH_BYTES);
    gs_fleet_port_t port = {
        .ctx = board,
        .now_ms = on_now_ms,
        .send = on_send,
        .log = on_log,
        .aead = on_aead,
        .set_pin = on_set_pin,
        .is_visitor = board->is_visitor,
        .note = board->journal_bytes ? on_note : NULL,
        .journal_bytes = board->journal_bytes,
        .on_step = on_step,
        .products_per_ms = board->products_per_ms,
        .samples = {board, on_read, on_erase, on_program, samples_bytes},
        .checkpoints = {board, on_read_checkpoint, on_erase_checkpoint, on_program_checkpoint, checkpoints_bytes}};
    gs_store_u32(port.nonce, board->wipes);
    board->is_on = true;
    boards_count = board - boards < boards_count ? boards_count : (uint32_t)(board - boards) + 1;
    if (!setjmp(power_cut)) {
        CHECK(!gs_fleet_init(&board->fleet, number_of(board), key, &port, board->image, len, board->memory, bytes));
    }
}

/* NULL unless the learner is `examples`, whose state begins with it. */
static const gs_ledger_t *ledger_of(const board_t *board)
{
    return board->fleet.learning.kind == GS_LEARNER_EXAMPLES ? board->fleet.state : NULL;
}

static void check_ledger(const board_t *board)
{
    static uint8_t flash[SAMPLES_BYTES];
    static board_t copy = {.flash = flash};
    if (ledger_of(board)) {
        memcpy(flash, board->flash, samples_bytes);
        gs_ledger_check(ledger_of(board), &(gs_flash_driver_t){&copy, on_read, on_erase, on_program, samples_bytes});
    }
}

static bool keeps_at(const gs_keep_t *keep, uint32_t place)
{
    return place < keep->count || keep->quiet[place] >= 128;
}

static void note_fullness(board_t *board)
{
    const uint32_t places = board->fleet.config->shard_max;
    uint32_t held = ledger_of(board) ? ledger_of(board)->held : 0;
    for (uint32_t place = 0; !ledger_of(board) && place < places; ++place) {
        held += keeps_at(&board->fleet.keep, place);
    }
    board->was_full |= held >= places;
}

/* The bytes get a block of their own size, so that the sanitizer sees any read beyond them. */
static void deliver(board_t *board, const uint8_t *bytes, size_t len)
{
    static uint8_t *exact;
    exact = memcpy(realloc(exact, len + !len), bytes, len);
    if (board->is_on && !gs_fleet_is_offline(&board->fleet) && !setjmp(power_cut)) {
        if (gs_fleet_on_frame(&board->fleet, exact, len) && exact[1] >= GS_DATA_TYPE_MIN) {
            board->has_heard[gs_load_u16(exact + 4) % BOARDS] = true;
        }
        note_fullness(board);
    }
}

static void visit(board_t *board, bool is_busy)
{
    gs_fleet_t *fleet = &board->fleet;
    if (fleet->visit.is_on && (gs_visit_work(fleet, is_busy, &board->end) || gs_visit_left_ms(fleet) == 0)) {
        gs_visit_end(fleet);
    }
    if (!fleet->visit.is_on && !board->sleeps) {
        gs_visit_begin(fleet, UINT32_MAX);
    }
}

static void work(board_t *board)
{
    if (board->is_on && !setjmp(power_cut)) {
        (void)gs_fleet_end_pulses(&board->fleet);
        uint32_t piece = 0;
        for (; piece < tick_ms / 2 && gs_fleet_work(&board->fleet); ++piece) {
            board->steps = 0;
            note_fullness(board);
            gs_bursts_check(&board->fleet);
        }
        if (board->fleet.port.is_visitor) {
            visit(board, piece == tick_ms / 2);
        }
    }
}

static void run(uint32_t for_ms)
{
    for (uint32_t done_ms = 0; done_ms < for_ms; done_ms += tick_ms, now_ms += tick_ms) {
        uint32_t waiting = 0;
        for (uint32_t i = 0; i < flying_count; ++i) {
            frame_t *frame = flying[i];
            if ((int32_t)(frame->due_ms - now_ms) > 0) {
                flying[waiting++] = frame;
                continue;
            }
            deliver(&boards[frame->to], frame->bytes, frame->len);
            free(frame);
        }
        flying_count = waiting;
        for (uint32_t id = 0; id < boards_count; ++id) {
            work(&boards[id]);
        }
    }
}

/* Print how a visit ends, and its milliseconds. */
static void sync_within(board_t *board, uint32_t limit_ms)
{
    const uint32_t began_ms = now_ms;
    gs_visit_begin(&board->fleet, limit_ms);
    while (board->fleet.visit.is_on) {
        run(tick_ms);
    }
    printf("%d %u", (int)board->end, now_ms - began_ms);
}

#include "mangling.h"

/* Give a board a message of the type BURST from a board that does not exist. */
static void inject(board_t *board, const char *hex)
{
    uint8_t payload[FRAME_BYTES] = {GS_SEALED};
    uint8_t bytes[GS_HEADER_BYTES + FRAME_BYTES + GS_TAG_BYTES];
    gs_frame_t frame = {.type = GS_MESSAGE_BURST,
                        .src = BOARDS - 1,
                        .dst = board->fleet.id,
                        .seq = 1,
                        .fragments = 1,
                        .payload = payload};
    frame.len = read_hex(hex, payload + ENVELOPE_BYTES) + GS_SEAL_BYTES;
    deliver(board, bytes, gs_wire_pack(&frame, &board->fleet.key, bytes));
}

/* Print whether the store was full, and then label:features of each sample; the label of one that is set aside is 255. */
static void list_samples(board_t *board)
{
    const gs_ledger_t *ledger = ledger_of(board);
    const gs_keep_t *keep = &board->fleet.keep;
    const gs_config_t *config = board->fleet.config;
    printf("%d", board->was_full);
    board->was_full = false;
    for (uint32_t at = 0; at < (ledger ? ledger->held : config->shard_max); ++at) {
        if (ledger) {
            printf(" %u:", ledger->entries[ledger->order[at]].label);
            print_hex(gs_ledger_features(ledger, ledger->order[at]), config->row_bytes);
        } else if (keeps_at(keep, at)) {
            printf(" %u:", at < keep->count ? keep->labels[at] : 255);
            print_hex(keep->features + at * config->row_bytes, config->row_bytes);
        }
    }
}

static void list_heard(board_t *board)
{
    for (uint32_t id = 0; id < boards_count; ++id) {
        if (board->has_heard[id]) {
            printf("%u ", id);
        }
        board->has_heard[id] = false;
    }
}

static void list_present(const gs_around_t *around)
{
    for (uint32_t i = 0; i < around->count; ++i) {
        if (around->others[i].is_here) {
            printf("%u ", around->others[i].id);
        }
    }
}

static int add(board_t *board, uint8_t label, const char *hex)
{
    uint8_t features[512];
    for (uint32_t i = 0; i < board->fleet.config->row_bytes; ++i) {
        features[i] = (uint8_t)strtol((const char[]){hex[2 * i], hex[2 * i + 1], 0}, NULL, 16);
    }
    return gs_fleet_add(&board->fleet, features, label);
}

static void predict_row(board_t *board, const char *hex, gossamer_guess_t *guess)
{
    float row[64];
    for (uint32_t i = 0; i < board->fleet.fleet.features; ++i) {
        row[i] = (float)strtol((const char[]){hex[2 * i], hex[2 * i + 1], 0}, NULL, 16);
    }
    (void)gs_row_predict(&board->fleet, row, board->fleet.fleet.features, guess);
}

static void ignore_added(const uint8_t *features, size_t len, uint8_t label)
{
    (void)features;
    (void)len;
    (void)label;
}

/* Teach a row of floats and print the error or, for the label GOSSAMER_UNKNOWN, print the row's class. */
static void pass_floats(board_t *board, uint8_t label, const char *hex)
{
    float row[FRAME_BYTES / sizeof(float)];
    const size_t count = read_hex(hex, (uint8_t *)row) / sizeof(float);
    if (label == GOSSAMER_UNKNOWN) {
        CHECK(gs_row_predict(&board->fleet, row, count, &board->guess) == GOSSAMER_OK);
        printf("%u", board->guess.label);
    } else {
        printf("%d", gs_row_add(&board->fleet, row, count, label, ignore_added));
    }
}

static void sense_window(board_t *board, const char *hex, gossamer_guess_t *guess)
{
    const gs_fleet_config_t *form = &board->fleet.fleet;
    for (uint32_t row = 0; row < form->window; ++row) {
        int16_t channels[64];
        for (uint32_t channel = 0; channel < form->channels; ++channel) {
            const char *at = hex + 2 * (channel * form->window + row);
            channels[channel] = (int16_t)strtol((const char[]){at[0], at[1], 0}, NULL, 16);
        }
        (void)gs_fleet_sense(&board->fleet, channels, guess);
    }
}

/* Ask for the class of a row or window whose features are these bytes. */
static void show(board_t *board, const char *hex)
{
    gossamer_guess_t guess = {0};
    (board->fleet.rows ? predict_row : sense_window)(board, hex, &guess);
    board->guess = guess;
    printf("%u %u %a %a %u", guess.label, guess.likeliest, (double)guess.probability, (double)guess.distance,
           guess.round);
}

/* Take one reading, given as decimal counts, and let its time pass. Print the event that it completes, if any. */
static void sense_reading(board_t *board, const char *counts)
{
    int16_t channels[64];
    for (uint32_t channel = 0; channel < board->fleet.fleet.channels; ++channel) {
        char *end;
        channels[channel] = (int16_t)strtol(counts, &end, 10);
        counts = end;
    }
    if (gs_fleet_sense(&board->fleet, channels, &board->guess) && board->guess.event != GOSSAMER_UNKNOWN) {
        printf("%u", board->guess.event);
    }
    run(1000 / board->fleet.fleet.rate_hz);
}

/* Overwrite bytes of the flash, given as "OFFSET COUNT VALUE". The value 256 stands for random bytes that differ from the old ones. */
static void damage(board_t *board, const char *arguments)
{
    uint32_t offset, count, value;
    CHECK(sscanf(arguments, "%u %u %u", &offset, &count, &value) == 3 && offset + count <= FLASH_BYTES);
    for (uint8_t *byte = board->flash + offset; byte < board->flash + offset + count; ++byte) {
        *byte = (uint8_t)(value < 256 ? value : *byte ^ (1 + draw(255)));
    }
    ++board->wipes;
    board->counter = 0;
}

static void obey(const char *verb, uint32_t a, const char *rest)
{
    board_t *board = &boards[a % BOARDS];
    gs_fleet_t *fleet = &board->fleet;
    const uint32_t b = (uint32_t)strtoul(rest, NULL, 10);
    if (!strcmp(verb, "on")) {
        start(board, rest);
    } else if (!strcmp(verb, "off")) {
        board->is_on = false;
    } else if (!strcmp(verb, "erase")) {
        memset(board->flash, 0xFF, FLASH_BYTES);
        ++board->wipes;
        board->counter = 0;
    } else if (!strcmp(verb, "backup")) {
        board->backup = memcpy(realloc(board->backup, FLASH_BYTES), board->flash, FLASH_BYTES);
    } else if (!strcmp(verb, "restore")) {
        memcpy(board->flash, board->backup, FLASH_BYTES);
        ++board->wipes;
        board->counter = 0;
    } else if (!strcmp(verb, "damage")) {
        damage(board, rest);
    } else if (!strcmp(verb, "flash")) {
        print_hex(board->flash, samples_bytes);
    } else if (!strcmp(verb, "nonce")) {
        ++board->wipes;
    } else if (!strcmp(verb, "clock")) {
        now_ms = a;
    } else if (!strcmp(verb, "tick")) {
        tick_ms = a;
    } else if (!strcmp(verb, "sectors")) {
        samples_bytes = a * GS_FLASH_SECTOR_BYTES;
    } else if (!strcmp(verb, "checkpoints")) {
        checkpoints_bytes = a * GS_FLASH_SECTOR_BYTES;
    } else if (!strcmp(verb, "number")) {
        board->offset = (uint16_t)(b - a);
    } else if (!strcmp(verb, "greet")) {
        mangle_greetings(board, b, false);
    } else if (!strcmp(verb, "regreet")) {
        mangle_greetings(board, b, true);
    } else if (!strcmp(verb, "samples")) {
        list_samples(board);
    } else if (!strcmp(verb, "check")) {
        check_ledger(board);
        gs_bursts_check(fleet);
    } else if (!strcmp(verb, "heard")) {
        list_heard(board);
    } else if (!strcmp(verb, "present")) {
        list_present(&fleet->around);
    } else if (!strcmp(verb, "add")) {
        printf("%d", add(board, (uint8_t)b, strchr(rest, ' ') + 1));
    } else if (!strcmp(verb, "break")) {
        board->is_broken = b;
        board->wipes += !b;
        board->counter = b ? board->counter : 0;
    } else if (!strcmp(verb, "fail")) { /* "FIRST COUNT"; prints the failures that were left, and the erases */
        printf("%u %u", board->failures, board->erases);
        CHECK(sscanf(rest, "%u %u", &board->fails_in, &board->failures) == 2);
        ++board->fails_in;
    } else if (!strcmp(verb, "flush")) {
        printf("%d", gs_fleet_check_stored(fleet));
    } else if (!strcmp(verb, "mistag")) {
        board->has_wrong_tags = b;
    } else if (!strcmp(verb, "alter")) {
        CHECK(sscanf(rest, "%u %u %u", &board->alteration.at, &board->alteration.flip, &board->alteration.len) == 3);
    } else if (!strcmp(verb, "visitor")) {
        board->is_visitor = b;
    } else if (!strcmp(verb, "sleeper")) {
        board->is_visitor = board->sleeps = b;
    } else if (!strcmp(verb, "sync")) {
        sync_within(board, b);
    } else if (!strcmp(verb, "journal")) {
        board->journal_bytes = b;
        printf("%u", board->noted_bytes);
    } else if (!strcmp(verb, "worn")) {
        printf("%u", board->journal_erases);
    } else if (!strcmp(verb, "plan")) {
        printf("%u %u", gs_timing_rounds(fleet), gs_bursts_of(fleet)->call.period_ms);
    } else if (!strcmp(verb, "steps")) {
        printf("%u", board->most_steps);
    } else if (!strcmp(verb, "speed")) {
        board->products_per_ms = b;
    } else if (!strcmp(verb, "cut")) {
        board->cut_in = b;
    } else if (!strcmp(verb, "group")) {
        board->group = b;
    } else if (!strcmp(verb, "air")) {
        loss = a;
        CHECK(sscanf(rest, "%u %u %u", &duplication, &delay_ms, &state) == 3);
    } else if (!strcmp(verb, "run")) {
        run(a);
        printf("%u %u %u", data_frames, heres, now_ms);
    } else if (!strcmp(verb, "show")) {
        show(board, rest);
    } else if (!strcmp(verb, "sense")) {
        sense_reading(board, rest);
    } else if (!strcmp(verb, "floats")) {
        pass_floats(board, (uint8_t)b, strchr(rest, ' ') + 1);
    } else if (!strcmp(verb, "verdict")) {
        printf("%u %u %d", board->guess.verdict, board->guess.event, (int)gs_fleet_light(fleet).signal);
    } else if (!strcmp(verb, "label")) {
        printf("%d", gs_fleet_label(fleet, (uint8_t)b, (uint32_t)strtoul(strchr(rest, ' '), NULL, 10)));
    } else if (!strcmp(verb, "forget")) {
        printf("%d", gs_fleet_forget(fleet, (uint16_t)b));
    } else if (!strcmp(verb, "undo")) {
        printf("%d", gs_fleet_undo(fleet));
    } else if (!strcmp(verb, "inject")) {
        inject(board, rest);
    } else if (!strcmp(verb, "recognize")) {
        gs_signals_window(fleet, &(gossamer_guess_t){.label = (uint8_t)b, .event = (uint8_t)b, .round = 1});
    } else if (!strcmp(verb, "uptime")) {
        board->ahead_ms = b - now_ms;
    } else if (!strcmp(verb, "unheard")) {
        board->unheard = b;
    } else if (!strcmp(verb, "tap")) {
        tapped_type = a;
    } else if (!strcmp(verb, "catch")) {
        caught_type = a;
    } else if (!strcmp(verb, "drop")) {
        dropped_type = a;
    } else if (!strcmp(verb, "deliver")) {
        uint8_t bytes[FRAME_BYTES];
        deliver(board, bytes, read_hex(rest, bytes));
    } else if (!strcmp(verb, "load")) {
        (void)read_hex(rest, board->flash);
    } else if (!strcmp(verb, "costs")) {
        printf("%u %u %u", fleet->round, board->sent_bytes, board->writes);
    } else if (!strcmp(verb, "attack") || !strcmp(verb, "impersonate")) {
        attack(board, b, !strcmp(verb, "impersonate"));
    } else {
        CHECK(!strcmp(verb, "ask"));
        printf("%d %u %u ", board->is_on, fleet->samples, fleet->shown.trouble);
        print_hex(board->is_on ? (const void *)fleet->learned.weights : "",
                  board->is_on ? sizeof(float) * fleet->config->model.parameters : 1);
    }
}

int main(void)
{
    static char line[8192], verb[16], rest[8192];
    for (uint32_t number; fgets(line, sizeof line, stdin); fflush(stdout)) {
        rest[0] = '\0';
        CHECK(sscanf(line, "%15s %u %[^\n]", verb, &number, rest) >= 2);
        obey(verb, number, rest);
        puts(".");
    }
    return 0;
}
