/* Read each of some frames into a model's input, and then decode the model's output, for frame.py. Each of these is
   one call of `step`. It writes a byte for each frame, which is 0 if the frame was accepted. */
#include "frame_job.h" /* sources[], FRAME_BYTES, INPUT_T, INPUT_COUNT; for a detector, DECODE */
#include "gs_board.h"

#define BOXES_MOST 10

void step(const source_t *source);

static _Alignas(16) uint32_t pixels[FRAME_BYTES / 4 + 1];
static gs_view_t view;

/* The results are not static, so that the compiler must compute them. */
_Alignas(16) INPUT_T input[INPUT_COUNT];
int status;
#ifdef DECODE
gs_box_t boxes[BOXES_MOST];
#endif

_Noreturn void gs_board_on_fault(const gs_trap_t *trap)
{
    (void)trap;
    gs_board_stop();
}

/* Decodes the output if there is no source. */
__attribute__((noipa)) void step(const source_t *source)
{
    if (source) {
        const size_t bytes = source->width * source->height * gs_pixel_bytes(source->format);
        const gs_camera_frame_t frame = {(const uint8_t *)pixels, bytes, source->width, source->height, source->format};
        view = model_view(&frame, source->fit);
        status = model_read_frame(&frame, &view, input);
    } else {
#ifdef DECODE
        status = (int)DECODE(&view, boxes, BOXES_MOST);
#endif
    }
}

int main(void)
{
    gs_board_init();
    for (uint32_t i = 0; i < FRAME_BYTES / 4 + 1; ++i) {
        pixels[i] = i * 2654435761u; /* all colours, so that the whole table is fetched from flash */
    }
    for (size_t i = 0; i < sizeof sources / sizeof *sources; ++i) {
        step(&sources[i]);
        gs_board_put((uint8_t)status);
    }
    step(NULL);
    return 0;
}
