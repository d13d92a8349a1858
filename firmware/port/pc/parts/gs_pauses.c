#include "../gs_pauses.h"

#include "../gs_line.h"
#include "../gs_tasks.h"
#include "../model/gs_timed_journal.h"
#include "../rtos/gs_turns.h"
#include "gs_os.h"

#define BLAME_US 100000u  /* A driver notices within this time after a pause that its buffer has overflowed. */
#define WORK_US_MIN 2000u /* A short piece of learning takes a millisecond or less, and as much rest. */

static uint32_t speed;
static uint64_t step_us;
static bool is_timed;
static gs_timed_journal_t journal;
static uint32_t guards;
static uint64_t ended_us;  /* The last pause ended at this time. */
static bool is_unblamed;   /* An erase has happened, and no gap has been reported for it yet. */
static uint64_t polled_us; /* This is the time of the last reading, and the next is its period. */
static uint64_t period_us;
static uint64_t slack_us; /* Pauses before the next reading may add up to this. */
static uint64_t radio_free_us;

void gs_pauses_open(bool timed, gs_flash_times_t times, uint32_t training_permille)
{
    is_timed = timed;
    speed = 1000 * GS_TRAINING_PRODUCTS_PER_MS / training_permille;
    gs_timed_journal_open(&journal, times);
}

void gs_pauses_set_speed(uint32_t products_per_ms)
{
    speed = products_per_ms > 0 ? products_per_ms : speed;
}

void gs_pauses_see_step(void *ctx, uint64_t products)
{
    (void)ctx;
    step_us += is_timed ? 1000 * products / speed : 0;
}

uint64_t gs_pauses_take_work_us(void)
{
    const uint64_t us = step_us > WORK_US_MIN ? step_us : WORK_US_MIN;
    step_us = 0;
    return us;
}

/* Report the gap that a pause would have left in the readings of a polled sensor, by the rule of gs_os_is_late. */
static void predict_gap(uint32_t us)
{
    const bool is_polled = period_us > 0 && gs_tasks_now_us() - polled_us <= period_us;
    const bool is_tolerated = us <= slack_us;
    slack_us = is_tolerated ? slack_us - us : 0;
    if (is_polled && !is_tolerated && us > 2 * period_us + GS_OS_JITTER_US) {
        gs_line_tell(GS_LINE_GAP, "", 0);
        period_us = 0; /* Further erases before the next reading only widen this gap. */
    }
}

void gs_pauses_write_flash(uint32_t us)
{
    if (!is_timed) {
        predict_gap(us);
        return;
    }
    gs_turn_spend_us(us);
    ended_us = gs_tasks_now_us();
    is_unblamed |= us >= journal.times.erase_us;
    if (guards == 0 && !gs_turn_is_held()) {
        gs_tasks_sleep_until_us(ended_us + 1);
    }
}

void gs_pauses_write_journal(const uint8_t *piece, size_t len)
{
    const uint32_t us = gs_timed_journal_add(&journal, piece, len);
    if (is_timed && us >= journal.times.erase_us) {
        gs_line_put(GS_LINE_JOURNAL_ERASED, "", 0);
    }
    gs_pauses_write_flash(us);
}

void gs_pauses_guard(void *ctx, bool enter)
{
    (void)ctx;
    guards = enter ? guards + 1 : guards - 1;
}

bool gs_pauses_have_delayed(uint64_t us)
{
    return ended_us > us;
}

void gs_pauses_see_poll(uint32_t rate_hz, uint64_t tolerated_us)
{
    slack_us = tolerated_us;
    polled_us = gs_tasks_now_us();
    period_us = 1000000u / rate_hz;
}

void gs_pauses_see_gap(void)
{
    if (is_unblamed && gs_tasks_now_us() - ended_us <= BLAME_US) {
        gs_line_tell(GS_LINE_GAP, "", 0);
    }
    is_unblamed = false;
}

void gs_pauses_hold_radio_until_us(uint64_t us)
{
    radio_free_us = us;
}

/* The twin prolongs the wait between two steps, so the task wakes only after that has been possible. */
void gs_pauses_await_radio(void)
{
    while (radio_free_us > 0 && gs_tasks_now_us() <= radio_free_us) {
        gs_tasks_sleep_until_us(radio_free_us + 1);
    }
}
