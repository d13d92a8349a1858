/* Listen for a wake word in 16-bit mono audio at 16 kHz on standard input.
   docs/models/camera.md shows how to export the two models and build this program. */
#include <stdalign.h>
#include <stdio.h>
#include <string.h>

#include "front.h"
#include "wake.h"

enum { STEP = 160, KEPT = FRONT_IN_COUNT - STEP, ROWS = WAKE_IN_COUNT / FRONT_OUT_COUNT };
enum { SURE = 248, TIMES = 5 }; /* a probability of 248 / 256, five times in a row */

/* Each model needs its own arena for its state, such as the front end's noise estimate. */
alignas(16) static uint8_t front_arena[FRONT_ARENA_BYTES], wake_arena[WAKE_ARENA_BYTES];
static int16_t frame[FRONT_IN_COUNT];
static int8_t features[WAKE_IN_COUNT];

int main(void)
{
    unsigned sure = 0;
    front_reset(front_arena);
    wake_reset(wake_arena);
    for (unsigned step = 0; fread(frame + KEPT, sizeof *frame, STEP, stdin) == STEP; ++step) {
        front_invoke(frame, features + step % ROWS * FRONT_OUT_COUNT, front_arena);
        memmove(frame, frame + STEP, KEPT * sizeof *frame);
        if (step % ROWS == ROWS - 1) {
            uint8_t probability;
            wake_invoke(features, &probability, wake_arena);
            sure = probability >= SURE ? sure + 1 : 0;
            if (sure == TIMES) {
                printf("hey jarvis, at %u ms\n", 10 * (step + 1));
            }
        }
    }
}
