/* The parts of a test build. gossamer/fleet/hardware/usb is the other end of its line. */
#ifndef GS_HIL_H
#define GS_HIL_H

#include "freertos/FreeRTOS.h"
#include "gs_line.h"
#include "gs_os.h"

#define GS_HIL_DATA_BYTES 264u /* This is the most that a message to the board carries. */
#define GS_HIL_POLL_TICKS ((configTICK_RATE_HZ + 99) / 100)

/* --- gs_hil_line.c, which also has a gs_line_tell that any task or interrupt handler may call ---------------------- */

typedef void (*gs_hil_obey_t)(char kind, const uint8_t *data, size_t len);

void gs_hil_line_open(void);

/* Send the waiting messages, and pass on those that arrive within GS_HIL_POLL_TICKS. Only one task may call it. */
void gs_hil_line_serve(gs_hil_obey_t obey);

/* Whether GS_LINE_START has come, and how many messages have followed it. */
bool gs_hil_line_is_started(void);
uint32_t gs_hil_line_received(void);

/* The time since the start of the fleet, which goes on through restarts. */
uint32_t gs_hil_now_ms(void);

/* Abort with a message unless a resource was obtained. */
void gs_hil_require(bool is_obtained, const char *what);

/* --- gs_hil_player.c ---------------------------------------------------------------------------------------------- */

void gs_hil_player_open(void);

/* Put the recordings in the place of a board's sensor. Returns whether they are sound or pictures. */
bool gs_hil_player_attach(gs_os_board_t *board);

/* Play the steps that are due from now on. Call this before telling the PC that the board senses, since the PC starts
   the recording at that time, however late the player's task begins to run. */
void gs_hil_player_begin(void);

/* Add a step to the recording, or drop all steps that are waiting. */
void gs_hil_player_add(char kind, const uint8_t *data, size_t len);
void gs_hil_player_clear(void);

/* The number of steps that have left the queue. */
uint32_t gs_hil_player_taken(void);

/* The longest delay of a step since the last call, including the step that is being played. */
uint32_t gs_hil_player_late_ms(void);

/* --- gs_hil_gpio.c ------------------------------------------------------------------------------------------------ */

void gs_hil_inputs_press(gs_line_press_t press);
void gs_hil_inputs_set(uint64_t levels);
bool gs_hil_input_is_high(unsigned number);

/* Advance the presses, and call the interrupt handlers. It belongs to the task that calls gs_hil_inputs_press. */
void gs_hil_inputs_serve(void);

/* Note that `fleet.actions` have set a pin. */
void gs_hil_note_action(unsigned number, bool is_high);

#endif
