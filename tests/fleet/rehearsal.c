/* The rows that gs_rehearsal.c draws from an outline, for test_rehearsal.py. */
#include "../../firmware/fleet_runtime/learners/network/gs_rehearsal.c"

void draw_rows(const uint8_t *outline, uint32_t width, uint32_t count, uint8_t *rows)
{
    rehearsal_draws_t draws = {0};
    gs_rng_init(&draws.rng, (const uint32_t[]){1, 2}, GS_STREAM_REHEARSAL, 0, 0);
    for (uint32_t i = 0; i < count; ++i) {
        rehearsal_draw_outlined_row(&draws, outline, width, rows + i * width);
    }
}
