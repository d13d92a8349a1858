/* The line to whoever runs this board (gossamer/fleet/twin/boards.py): messages of a kind, a length and that many bytes. */
#ifndef GS_LINE_H
#define GS_LINE_H

#include <stddef.h>
#include <stdint.h>

#include "gs_bytes.h"
#include "gs_fleet.h"
#include "gs_line_messages.h"

/* Take the program's own output and input for the line; what the application prints becomes texts. */
void gs_line_open(void);

/* Tell what the application has printed, where the system does not do so at once. Call it before the time goes on. */
void gs_line_pass_on(void);

/* Any thread may call these two. The second ends the program. */
void gs_line_tell_slow(void);
_Noreturn void gs_line_fail(const char *why);

/* Send GS_LINE_CRASH from a signal's handler, unless the crash has interrupted another message. */
void gs_line_tell_crash(const void *data, size_t len);

static inline void gs_line_tell_window(const gossamer_guess_t *guess)
{
    gs_line_send_window(guess->label, guess->probability, guess->round, guess->distance, guess->likeliest,
                        guess->event);
    if (guess->verdict != GOSSAMER_VERDICT_CLEAR) {
        gs_line_send_verdict(guess->verdict);
    }
}

static inline void gs_line_tell_answer(const gossamer_guess_t *guess, uint32_t waited_ms)
{
    gs_line_send_answer(guess->label, guess->probability, waited_ms, guess->answers, guess->likeliest);
}

static inline void gs_line_tell_uncropped(void)
{
    gs_line_tell(GS_LINE_UNCROPPED, "", 0);
}

/* A board without gs_cipher.h asks with two messages GS_LINE_AEAD: u8 opens, key, nonce and aad; then the input.
   One of that kind answers with the output, or with nothing. A double finds the answer among the calls instead.
   Returns the bytes of the output. */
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
