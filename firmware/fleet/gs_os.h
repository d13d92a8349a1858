/* What gossamer.c needs of where it runs: tasks, time, a sensor, and who the board is. A port writes these functions. */
#ifndef GS_OS_H
#define GS_OS_H

#include "gs_fleet.h"
#include "gs_parts.h"
#include "updates/gs_release.h"

/* What a port plays in place of a microphone or a camera: readings or a picture; with neither, a gap. */
typedef struct {
    const int16_t *readings;
    size_t count;
    const uint8_t *pixels;
} gs_os_block_t;

typedef struct {
    uint16_t id;
    uint8_t key[GS_KEY_BYTES];
    const uint8_t *image;
    size_t image_len;
    gs_fleet_port_t port; /* on_round is gossamer.c's */
    bool has_trace;       /* a recording replaces the sensor, so what the application feeds is ignored */
    /* Set if that is of sound or pictures: sleep until the next block is due. It is valid until the next call. */
    gs_os_block_t (*play)(void);
    /* For ports that note these calls; may be NULL. */
    void (*on_forget)(uint16_t board);
    void (*on_normal)(uint32_t for_ms);
    gs_releases_t *releases; /* opened, and `image` is that of the running one; NULL: this board takes none */
    void (*on_answer)(const gossamer_guess_t *guess, uint32_t waited_ms);
    void (*on_undo)(void);           /* like on_forget */
    void (*on_cue)(uint32_t for_ms); /* likewise */
    /* For ports that simulate the sensor; may be NULL. It sees each block of the application, and may change it. The block
       is ignored if this returns false. */
    bool (*on_block)(gs_os_block_t *block);
    void (*after_window)(void); /* The application's on_window has returned; may be NULL. */
    void (*on_uncropped)(void); /* A picture is refused, because gossamer_region was never called; may be NULL. */
    bool keeps_radio_off;       /* as the application has it; this is set before gs_os_open */
    /* In the learning task, around a sync. The first may draw the start's nonce again; if it returns false, it has said why
       and undone its work. Without them, the radio stays on. */
    bool (*start_radio)(uint8_t nonce[GS_NONCE_BYTES]);
    void (*stop_radio)(void);
    void (*watch)(uint32_t hosts); /* It gets gs_around_count_hosts once a second; may be NULL. */
    const char *lacks_ram;         /* The port may replace this message by one with better advice. */
    /* If gs_os_memory has failed: gs_parts_allocate in the port's heap. May be NULL. */
    bool (*allocate_parts)(gs_fleet_parts_t *parts, size_t later_bytes);
    void (*on_repeat)(void); /* The `read` that gs_os_read has called repeats the previous reading; may be NULL. */
} gs_os_board_t;

/* For a port whose application cannot feed sound while it waits: gossamer_flush, by gs_fleet_check_queue. */
gossamer_err_t gs_flush_queue(void);

/* For gs_os_read: say whether late readings are the cause of the gaps, which the port has then reported itself. */
void gs_blame_late_reading(bool is_late);

/* Whether the board runs, and a label names an event. Lessons of a state or of the background may follow without a pause. */
bool gs_names_event(uint8_t label);

/* Find out who the board is, and open its flash and its way to the others. False: it cannot run; why was said. */
bool gs_os_open(gs_os_board_t *board);

/* Memory for good, aligned to 16; NULL: there is not so much. */
void *gs_os_memory(size_t bytes);

/* Start a task. The one that senses stands above the application's, the one that learns below them. */
void gs_os_start(void (*run)(void *arg), bool learns);

uint64_t gs_os_now_us(void);
void gs_os_sleep_until_us(uint64_t us);

/* Let others run after a piece of learning: for as long as it took, or until something may have come. */
void gs_os_rest(bool is_busy);

typedef struct {
    enum {
        GS_OS_FRAME,
        GS_OS_GONE, /* a board has left */
        GS_OS_OPEN, /* the way to the others is there, for the first time or again */
    } kind;
    uint16_t board;
    const uint8_t *frame;
    size_t len;
} gs_os_item_t;

/* Take what came next, valid until the next call; false: nothing did. */
bool gs_os_receive(gs_os_item_t *item);

/* The frame that came last is true; for ports that learn from it who is where. */
void gs_os_trust(void);

/* The sensor: the application's, or what stands for it. gs_os_read gets only a `read` and its `ctx`, which bridge short gaps
   (gs_polling.h). */
bool gs_os_has_sensor(const gossamer_app_t *app);
bool gs_os_open_sensor(const gossamer_app_t *app);
bool gs_os_read(const gossamer_app_t *app, int16_t *channels);

/* For gs_os_read: whether readings are evenly spaced. Starts as zeros. */
typedef struct {
    uint64_t last_us;
    bool has_read;
    bool is_late;
    bool has_paused;       /* The last reading came after a pause as long as a sleep. */
    uint64_t lag_us;       /* by which the readings are behind their times */
    uint64_t tolerated_us; /* A port may set this to gs_os_tolerated_us. */
} gs_os_pace_t;

#define GS_OS_JITTER_US 10000u  /* one tick of FreeRTOS at its default rate */
#define GS_OS_SLEEP_US 1000000u /* An erase of the flash stops the tasks for less than this. */

/* Return the lag that a front end bears. The readings that catch up repeat one value, which hardly changes a movement's
   features, but would distort a spectrum. */
static inline uint64_t gs_os_tolerated_us(const gs_fleet_config_t *form)
{
    return form->front == GS_FRONT_MOTION ? (uint64_t)form->window * 1000000u / form->rate_hz / 8 : 0;
}

/* Note the time since the last reading, and return whether the chip has slept, in which case the missed readings are left out.
   A long pause right after another is no sleep, but a reading function that is too slow. */
static inline bool gs_os_has_slept(gs_os_pace_t *pace, uint64_t since_us, uint32_t rate_hz)
{
    const bool had_paused = pace->has_paused;
    pace->has_paused = since_us > 1000000u / rate_hz + pace->tolerated_us + GS_OS_SLEEP_US;
    return pace->has_paused && !had_paused;
}

/* Note a reading and return whether it is late: the first after a stall, such as a flash erase, and those that follow in a
   burst to catch up. They do not show the times that they stand for, so a port reports them as missing. */
static inline bool gs_os_is_late(gs_os_pace_t *pace, uint64_t now_us, uint32_t rate_hz)
{
    const uint64_t period_us = 1000000u / rate_hz;
    const uint64_t since_us = pace->has_read ? now_us - pace->last_us : period_us;
    if (gs_os_has_slept(pace, since_us, rate_hz)) {
        pace->last_us = now_us;
        pace->lag_us = 0;
        pace->is_late = false;
        return false;
    }
    const uint64_t behind_us = pace->lag_us + since_us;
    pace->lag_us = behind_us > period_us ? behind_us - period_us - 1 : 0; /* The period was rounded down. */
    const bool has_stalled = since_us > 2 * period_us + GS_OS_JITTER_US && pace->lag_us > pace->tolerated_us;
    pace->is_late = has_stalled || (pace->is_late && since_us < period_us / 2);
    pace->last_us = now_us;
    pace->has_read = true;
    return pace->is_late;
}

/* Somebody said what something was; for ports that note it. */
void gs_os_on_label(uint8_t label, uint32_t last_ms, gossamer_err_t err);

/* The application gave a sample of its own; likewise. */
void gs_os_on_add(const uint8_t *features, size_t len, uint8_t label);

/* A window was looked at, a round committed; likewise. */
void gs_os_on_window(const gossamer_guess_t *guess);
void gs_os_on_round(uint32_t round, float accuracy);

#endif
