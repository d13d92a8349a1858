/* The line to whoever runs this board (gossamer/fleet/boards.py): messages of a kind, a length and that many bytes. */
#ifndef GS_LINE_H
#define GS_LINE_H

#include <stddef.h>
#include <stdint.h>

#include "gs_bytes.h"
#include "gs_fleet.h"

/* What goes there; behind the time, u32 ms, but for GS_LINE_FRAME, GS_LINE_ERROR and GS_LINE_PAUSE. */
#define GS_LINE_FRAME 'F'  /* to others; also what comes */
#define GS_LINE_PAUSE 'P'  /* all is done until the time that was given */
#define GS_LINE_WINDOW 'W' /* as gs_line_tell_window writes it */
#define GS_LINE_ANSWER 'A' /* as gs_line_tell_answer writes it */
#define GS_LINE_ROUND 'R'  /* u32 round, f32 accuracy */
#define GS_LINE_LABEL 'L'  /* u8 label, u8 error, u32 last ms */
#define GS_LINE_PIN 'O'    /* the fields of gs_pin_change_t, a u8 each */
#define GS_LINE_GPIO 'V'   /* u8 pin, u8 is an output, u8 level: the application has set it */
#define GS_LINE_SLOW 'Q'   /* without a time: a task has computed for long */
#define GS_LINE_WAITS 'U'  /* only the time at which a callback was called that is waiting at this pause */
#define GS_LINE_CRASH 'C'  /* without a time: the cause, a zero byte, and a u32 address for each call */
#define GS_LINE_TEXT 'T'
#define GS_LINE_ERROR 'E'  /* why the program ends */
#define GS_LINE_NOTE 'N'   /* a piece for the journal */
#define GS_LINE_SENDS 'S'  /* nothing but the time at which the next frame is sent */
#define GS_LINE_BUSY 'B'   /* u32 microseconds that a board would spend on a write to its flash */
#define GS_LINE_FAILED 'X' /* why the fleet did not start */
#define GS_LINE_RESET 'Z'  /* the board waits to be started again */

/* And, where they are asked for, the calls of gs_fleet.h in their order, behind the time: port/xtensa_fleet makes them again. */
#define GS_CALL_INIT 'i'   /* the nonce */
#define GS_CALL_SENSE 's'  /* readings, an i16 per channel, or a picture; nothing: a gap */
#define GS_CALL_LABEL 'l'  /* as GS_LINE_LABEL */
#define GS_CALL_ADD 'a'    /* u8 label, features */
#define GS_CALL_FORGET 'x' /* u16 board */
#define GS_CALL_NORMAL 'n' /* u32 ms */
#define GS_CALL_CUE 'c'    /* u32 ms */
#define GS_CALL_UNDO 'u'
#define GS_CALL_FRAME 'f'
#define GS_CALL_WORK 'w'
#define GS_CALL_CLOSE 'q' /* a question; only the calls that end one */

/* What comes: GS_LINE_FRAME, and */
#define GS_LINE_GO 'G'    /* u32 ms: go on until then */
#define GS_LINE_TRACE 'Y' /* the name of a file in the board's folder: its trace from now on */
#define GS_LINE_HOLD 'H'  /* u8 pin, u8 is held, u8 level: an input that does not follow the trace */

/* Take the program's own output and input for the line; what the application prints becomes texts. */
void gs_line_open(void);

/* Tell what the application has printed, where the system does not do so at once. Call it before the time goes on. */
void gs_line_pass_on(void);

void gs_line_put(char kind, const void *data, size_t len);

/* Put with the time ahead. */
void gs_line_tell(char kind, const void *data, size_t len);

/* Any thread may call these two. The second ends the program. */
void gs_line_tell_slow(void);
_Noreturn void gs_line_fail(const char *why);

/* Send GS_LINE_CRASH from a signal's handler, unless the crash has interrupted another message. */
void gs_line_tell_crash(const void *data, size_t len);

static inline void gs_line_tell_window(const gossamer_guess_t *guess)
{
    uint8_t window[15] = {[0] = guess->label, [13] = guess->likeliest, [14] = guess->event};
    gs_store_f32(window + 1, guess->probability);
    gs_store_u32(window + 5, guess->round);
    gs_store_f32(window + 9, guess->distance);
    gs_line_tell(GS_LINE_WINDOW, window, sizeof window);
}

static inline void gs_line_tell_answer(const gossamer_guess_t *guess, uint32_t waited_ms)
{
    uint8_t answer[11] = {[0] = guess->label, [9] = guess->answers, [10] = guess->likeliest};
    gs_store_f32(answer + 1, guess->probability);
    gs_store_u32(answer + 5, waited_ms);
    gs_line_tell(GS_LINE_ANSWER, answer, sizeof answer);
}

/* A board has no cipher of its own here. It asks with two messages GS_LINE_AEAD: u8 opens, key, nonce and aad; then the input.
   One of that kind answers with the output, or with nothing. A double finds the answer among the calls instead. */
#define GS_LINE_AEAD 'K'
#define GS_CALL_AEAD 'k'

/* Ask; returns the bytes of the output. */
static inline size_t gs_line_ask_aead(const gs_aead_t *job)
{
    uint8_t head[1 + GS_KEY_BYTES + GS_AEAD_NONCE_BYTES + GS_AEAD_AAD_BYTES] = {job->opens};
    memcpy(head + 1, job->key, GS_KEY_BYTES);
    memcpy(head + 1 + GS_KEY_BYTES, job->nonce, GS_AEAD_NONCE_BYTES);
    memcpy(head + 1 + GS_KEY_BYTES + GS_AEAD_NONCE_BYTES, job->aad, GS_AEAD_AAD_BYTES);
    gs_line_put(GS_LINE_AEAD, head, sizeof head);
    gs_line_put(GS_LINE_AEAD, job->in, job->len + (job->opens ? GS_AEAD_TAG_BYTES : 0));
    return job->len + (job->opens ? 0 : GS_AEAD_TAG_BYTES);
}

/* Wait for a message; ends the program with the line. Valid until the next call. */
char gs_line_get(const uint8_t **data, size_t *len);

#endif
