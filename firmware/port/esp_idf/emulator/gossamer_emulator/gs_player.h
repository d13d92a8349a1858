/* The trace that stands in for an emulated board's sensor, input pins and teacher. It is played at the same times as by
   port/pc/main.c, but read row by row, because a board has no memory to spare for pages of it. */
#ifndef GS_PLAYER_H
#define GS_PLAYER_H

#include "gs_os.h"

/* Open a trace in the board's folder, in the place of the last one. */
void gs_player_open(const char *name);

/* Start the task that gives the trace's labels. `gives_cues`: it announces each lesson with gossamer_cue. */
void gs_player_start(const gs_fleet_config_t *form, bool gives_cues);

/* Sleep until the next picture or block of sound is due, and return it: the `play` of gs_os_board_t. */
gs_os_block_t gs_player_next_block(void);

/* Copy the newest readings, unless they are older than `age_ms`; returns whether there are any. */
bool gs_player_read(uint32_t age_ms, int16_t *channels);

bool gs_player_level(unsigned pin);

/* Give an input a level that does not follow the trace, or release it. */
void gs_player_hold(unsigned pin, bool is_held, bool is_high);

#endif
