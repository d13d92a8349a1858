/* A board that learns from its own sensor, and from others like it (docs/fleets.md).

       static const gossamer_app_t app = {.open = open_sensor, .read = read_sensor, .on_window = on_window};
       gossamer_start(&app);
       ... gossamer_label(KNOCK, 3000); */
#ifndef GOSSAMER_H
#define GOSSAMER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define GOSSAMER_UNKNOWN 255 /* the label of a window that is none of the classes (`unknown_below`) */

typedef struct {
    uint8_t label;     /* the likeliest class, or GOSSAMER_UNKNOWN */
    float probability; /* what the model gives it; 0 as long as the board has learned nothing */
    float distance;    /* how unlike the window is what was learned; 0 if the learner has no such measure */
    uint32_t round;    /* the committed rounds of the weights that said so */
    uint8_t likeliest; /* the likeliest class, also where `label` is GOSSAMER_UNKNOWN */
    uint8_t event;     /* a class once per word or knock, shortly after its best window; otherwise GOSSAMER_UNKNOWN */
} gossamer_guess_t;

typedef struct {
    void *ctx; /* handed back with every call */
    /* Switch the sensor on; called again until it returns true. On a PC neither this nor `read` is called: a trace is
       read. */
    bool (*open)(void *ctx);
    /* Take one reading, a number a channel, at the rate of the fleet file; false: there is none. A window with a gap is not
       used. */
    bool (*read)(void *ctx, int16_t *channels);
    /* A window is full. NULL: nobody wants to know; so for on_round. */
    void (*on_window)(void *ctx, const gossamer_guess_t *guess);
    /* A round is committed. `accuracy` is of held-out samples, 0 to 1; below 0: there are none yet. */
    void (*on_round)(void *ctx, uint32_t round, float accuracy);
} gossamer_app_t;

typedef enum {
    GOSSAMER_OK,
    GOSSAMER_BUSY,      /* too much was said at once: say it again later */
    GOSSAMER_NO_SAMPLE, /* the board has no whole window of that time */
    GOSSAMER_BAD_LABEL, /* the fleet file has no such class */
    GOSSAMER_BAD_INPUT, /* the readings or the picture do not suit the front end */
    GOSSAMER_NO_USE,    /* the fleet's learner does not offer this */
} gossamer_err_t;

/* Begin to sense, to learn and to share, in tasks of its own; returns at once. `app` stays in place. */
void gossamer_start(const gossamer_app_t *app);

/* Say what the last `last_ms` were: a class by its place in `classes` of the fleet file. Said again it is a correction. */
gossamer_err_t gossamer_label(uint8_t label, uint32_t last_ms);

/* Hand over `count` readings, oldest first, in place of `read`: for a sensor that delivers blocks, such as a microphone.
   Call it from one task; on_window runs in that task. NULL marks a gap. */
gossamer_err_t gossamer_feed(const int16_t *readings, size_t count);

/* Likewise one picture of `bytes` bytes: rows from the top, grey or RGB, in the size that the front end's model reads. */
gossamer_err_t gossamer_feed_picture(const uint8_t *pixels, size_t bytes);

/* Withdraw everything that a board was taught, on all boards. Needs `[model] kind = "examples"`. */
gossamer_err_t gossamer_forget(uint16_t board);

/* Say that the next `for_ms` are normal, too. Needs `learn_normal_s`; a short time is extended to six samples. */
gossamer_err_t gossamer_normal(uint32_t for_ms);

/* For features of your own, which no `read` gives: keep a sample; guess one. They have the bytes that the model reads. */
gossamer_err_t gossamer_add(const uint8_t *features, uint8_t label);
gossamer_err_t gossamer_predict(const uint8_t *features, gossamer_guess_t *guess);

#ifdef __cplusplus
}
#endif

#endif
