/* Rows of floats that an application has computed (SPEC.md 15.25): their way into bytes, and the recognition of rows that
   a board is given again after a restart. */
#ifndef GS_ROW_H
#define GS_ROW_H

#include "../gs_fleet.h"

#define GS_ROW_NO_GUESS \
    ((gossamer_guess_t){.label = GOSSAMER_UNKNOWN, .likeliest = GOSSAMER_UNKNOWN, .event = GOSSAMER_UNKNOWN})

/* Return the bytes of fleet->rows, which are 0 unless the front end is `rows`. */
size_t gs_row_bytes(const gs_config_t *config, const gs_fleet_config_t *form);

/* From any task, if there is fleet->rows: as gossamer.h says, except that a full queue gives GOSSAMER_BUSY at once. What is wrong with a call is
   logged. `on_add` is shown the sample behind the guard, once it is queued. */
gossamer_err_t gs_row_add(gs_fleet_t *fleet, const float *row, size_t count, uint8_t label,
                          void (*on_add)(const uint8_t *features, size_t len, uint8_t label));
gossamer_err_t gs_row_add_value(gs_fleet_t *fleet, const float *row, size_t count, float value,
                                void (*on_add)(const uint8_t *features, size_t len, uint8_t label));
gossamer_err_t gs_row_predict(gs_fleet_t *fleet, const float *row, size_t count, gossamer_guess_t *guess);

/* A played table arrives as windows of one row each. In the task that senses: answer the newest with gs_row_predict. */
void gs_row_answer_window(gs_fleet_t *fleet, gossamer_guess_t *guess);

/* Behind the guard: that row has become a recent window; a recent window has become the newest wish. */
void gs_row_keep_window(gs_fleet_t *fleet, const gs_recent_window_t *window);
void gs_row_label_window(gs_fleet_t *fleet, const gs_recent_window_t *window);

/* From any task: whether the queue can take a row, or a wish to undo one. */
bool gs_row_has_room(const gs_fleet_t *fleet);

/* In the learning task: whether to store a sample. One that only repeats what was stored before this start is not. */
bool gs_row_admit(gs_fleet_t *fleet, const gs_sample_t *sample);

/* In the learning task: note a sample once it has been stored, or passed over as a repeat. */
void gs_row_note(gs_fleet_t *fleet, const gs_sample_t *sample);

#endif
