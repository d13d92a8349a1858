/* The time that flash, training and the radio take from a board.

   While the chip erases or programs its flash, neither core runs a task. While it sends, the learning task waits. A timed
   board pauses likewise. Any other board goes on at once, but still reports the gaps that its readings would have. */
#ifndef GS_PAUSES_H
#define GS_PAUSES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "model/gs_receiver.h"

/* `training_permille` is the time that an ESP32-S3 takes to train, in thousandths of the modelled one. */
void gs_pauses_open(bool is_timed, gs_flash_times_t flash_times, uint32_t training_permille);

/* Model another chip than the ESP32-S3, by the products that its learning task trains per millisecond. */
void gs_pauses_set_speed(uint32_t products_per_ms);

/* This is the fleet's `on_step`. */
void gs_pauses_see_step(void *ctx, uint64_t products);

/* Return the time of the piece of learning that has just ended, including the rest after it. */
uint64_t gs_pauses_take_work_us(void);

/* Stop all tasks for one operation on the flash. Those that became due meanwhile run before this returns. */
void gs_pauses_write_flash(uint32_t us);

/* Likewise for a piece of the journal, which the board does not keep in its own flash. */
void gs_pauses_write_journal(const uint8_t *piece, size_t len);

/* This is the fleet's `guard`. No other task runs while it is held. */
void gs_pauses_guard(void *ctx, bool enter);

/* Return whether a pause has kept tasks from running at a time or since. */
bool gs_pauses_have_delayed(uint64_t us);

/* Note that the application polls its sensor at this rate, and has a reading now. See gs_os_tolerated_us. */
void gs_pauses_see_poll(uint32_t rate_hz, uint64_t tolerated_us);

/* Note a gap in the readings. It is reported if a pause has just ended. */
void gs_pauses_see_gap(void);

/* The board's frames wait for the channel until this time at least. */
void gs_pauses_hold_radio_until_us(uint64_t us);

/* Let the learning task sleep until they have been sent. */
void gs_pauses_await_radio(void);

#endif
