/* A board that learns from its own sensor and from other boards (docs/fleets/fleets.md). The comments below become
   docs/reference/c-api.md.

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

/* The label of a window that belongs to none of the classes. See `unknown_below` in the fleet file. */
#define GOSSAMER_UNKNOWN 255

/* Whether a window may stand for its most likely class. See `margin`, `variants` and `wake_word` in the fleet file. */
typedef enum {
    GOSSAMER_VERDICT_CLEAR,  /* it may, as always in a fleet without those options */
    GOSSAMER_VERDICT_UNSURE, /* another typed command fits almost as well */
    GOSSAMER_VERDICT_RIVAL,  /* a phrase that is no class fits better, such as the command's opposite */
    GOSSAMER_VERDICT_WAKE,   /* the wake word fits better, and `distance` is that of the wake word */
} gossamer_verdict_t;

/* The prediction for one window of readings. */
typedef struct {
    uint8_t label;     /* the most likely class, or GOSSAMER_UNKNOWN; with `hold_s`, the state that has lasted */
    float probability; /* that of the most likely class; 0 until the board has learned something */
    union {
        float distance; /* how far the window is from what was learned; 0 if the learner has no such measure */
        float value;    /* with `fleet.target`: the answer in the target's units; NaN for an unknown row */
    };
    uint32_t round;    /* the number of committed rounds of the weights that were used; at least 1 with given weights */
    uint8_t likeliest; /* the most likely class, even if `label` is GOSSAMER_UNKNOWN */
    uint8_t event;     /* a class once per word or knock, shortly after its best window; otherwise GOSSAMER_UNKNOWN */
    bool is_asked;     /* the board is unsure and asks about this window; see `on_answer` */
    uint8_t answers;   /* in `on_answer`: how many answers were added up; 0 means that the board's own guess stands */
    uint8_t verdict;   /* a gossamer_verdict_t; unless it is GOSSAMER_VERDICT_CLEAR, `label` is GOSSAMER_UNKNOWN */
} gossamer_guess_t;

/* The application's callbacks. `gossamer fleet try` calls `open` and `read` only if `fleet.device` names the sensor. */
typedef struct {
    void *ctx; /* passed to every callback */
    /* Switch the sensor on. It is called repeatedly until it returns true. */
    bool (*open)(void *ctx);
    /* Take one reading, with one value per channel. It is called at the fleet file's rate. Return false if there is no new
       reading; it may then be called again half a period later. Up to three missing readings in a row, but never a whole
       window, are replaced by the previous one. A window with a longer gap is not used. */
    bool (*read)(void *ctx, int16_t *channels);
    /* Called with the prediction for each full window. Can be NULL. */
    void (*on_window)(void *ctx, const gossamer_guess_t *guess);
    /* Called after each committed round. `accuracy` is measured on the held-out samples, from 0 to 1; it is negative
       while there are none. Can be NULL. */
    void (*on_round)(void *ctx, uint32_t round, float accuracy);
    /* Called once for each window with `is_asked`, in their order and at most `wait_ms` after the window, in a task of
       its own. See `ask` in the fleet file. Can be NULL. */
    void (*on_answer)(void *ctx, const gossamer_guess_t *guess);
    /* In place of `read`, for a sensor with a FIFO: copy up to `most` readings that wait, oldest first, and return their
       number. Return a negative number if readings were lost. It is called every 20 ms, and again until it returns 0. */
    int (*read_block)(void *ctx, int16_t *readings, size_t most);
    /* Leave the radio off except during `gossamer_sync`, to spare a battery. This needs ESP-NOW instead of MQTT. Such a board
       writes no journal. `gossamer fleet try` leaves the radio on. */
    bool keeps_radio_off;
} gossamer_app_t;

/* The result of a call. */
typedef enum {
    GOSSAMER_OK,
    GOSSAMER_BUSY,      /* the board has not started yet, or too many requests are waiting: try again later */
    GOSSAMER_NO_SAMPLE, /* the board has no complete window from that time span */
    GOSSAMER_BAD_LABEL, /* the fleet file has no such class, or the target cannot be stored */
    GOSSAMER_BAD_INPUT, /* the readings, the picture or the row do not match the fleet file */
    GOSSAMER_NO_USE,    /* the learner does not support the call, or data is fed although `read` is set */
    GOSSAMER_REFUSED,   /* the lesson is silent, dark or at a wrong sample rate, and was not stored; see the log */
} gossamer_err_t;

/* How `gossamer_sync` has ended. */
typedef enum {
    GOSSAMER_SYNC_DONE,    /* a board that stays on has the same state, which includes this board's lessons */
    GOSSAMER_SYNC_NO_PEER, /* no such board has answered within about 3 s, or it has fallen silent */
    GOSSAMER_SYNC_TIMEOUT, /* the time limit is too short; the lessons are kept, and the next call tries again */
    GOSSAMER_SYNC_FAILED,  /* the board cannot sync, or may not share its lessons now; the log says why */
} gossamer_sync_t;

/* What a board's LED tells its owner. */
typedef enum {
    GOSSAMER_SIGNAL_NONE,
    GOSSAMER_SIGNAL_CUE,       /* speak or show the class now */
    GOSSAMER_SIGNAL_STORED,    /* a lesson was stored or undone */
    GOSSAMER_SIGNAL_REFUSED,   /* a lesson was not stored */
    GOSSAMER_SIGNAL_NEIGHBOUR, /* a neighbour's lesson or weights have arrived */
    GOSSAMER_SIGNAL_CLASS,     /* a class was recognized */
    GOSSAMER_SIGNAL_ALARM,     /* an anomaly lasts */
    GOSSAMER_SIGNAL_NOTICE,    /* a machine's vibration has changed */
    GOSSAMER_SIGNAL_AGAIN,  /* a lesson is unlike its typed command, and has no effect until another agrees with it */
    GOSSAMER_SIGNAL_UNSURE, /* something like a command was heard, but not clearly enough to obey it */
    GOSSAMER_SIGNAL_AWAKE,  /* the wake word was heard: say a command now */
} gossamer_signal_t;

/* The state of the LED at one moment. A plain LED is lit if any colour is not 0. */
typedef struct {
    gossamer_signal_t signal; /* it lasts through the dark parts of its rhythm */
    uint8_t red;
    uint8_t green;
    uint8_t blue;
} gossamer_light_t;

/* How a board stands in its fleet. */
typedef struct {
    uint32_t peers;   /* the other boards that it hears; with bursts, only those that hear it too */
    uint32_t samples; /* the samples that it keeps; with `[model] kind = "examples"`, also those of other boards */
} gossamer_status_t;

/* Start the background tasks that sense, learn and share, without waiting for them to get ready. `app` must stay
   valid. Under ESP-IDF this call borrows the ADC for random numbers, so set up the ADC and Wi-Fi after it. */
void gossamer_start(const gossamer_app_t *app);

/* Label the last `last_ms` milliseconds. `label` is a position in `classes` of the fleet file, counted from 0.
   Labelling the same time again corrects the label. A label that directly follows a sound waits up to half a window for
   the sound's middle; if it is refused then, only the log and the status say so. */
gossamer_err_t gossamer_label(uint8_t label, uint32_t last_ms);

/* Announce that the owner demonstrates a class during the next `for_ms` milliseconds, at most 30,000, which
   `gossamer_label` then teaches. The LED shows the cue, and no board in range acts on the demonstration. 0 ends the cue. */
gossamer_err_t gossamer_cue(uint32_t for_ms);

/* Return what the LED should show now. Call it about every 20 ms, from any task. */
gossamer_light_t gossamer_light(void);

/* Write the board's status, from any task. This returns `GOSSAMER_BUSY` until the board has started. */
gossamer_err_t gossamer_status(gossamer_status_t *status);

/* Return the label of the class with a name, such as one that the owner has typed. It is GOSSAMER_UNKNOWN if the board
   has not started, or has no such class that can be taught. */
uint8_t gossamer_class(const char *name);

/* Supply `count` readings, oldest first. Use it instead of `read` for a sensor that delivers blocks, such as a
   microphone. Call it from one task only; `on_window` runs in that task. Pass NULL to mark a gap. */
gossamer_err_t gossamer_feed(const int16_t *readings, size_t count);

/* Supply one picture of `bytes` bytes, under the same rules as `gossamer_feed`. The picture is grey or RGB, starts with
   the top row, and has the size of the backbone's input. */
gossamer_err_t gossamer_feed_picture(const uint8_t *pixels, size_t bytes);

/* Write the left, top, width and height of `fleet.front.region`, in pixels of a camera's frame. Scale that part to the
   picture's size. Without a region, this returns `GOSSAMER_NO_USE`; with one, pictures are refused until it is called. */
gossamer_err_t gossamer_region(uint16_t frame_width, uint16_t frame_height, uint32_t region[4]);

/* Remove the samples of this board's last lesson, which is one call of `gossamer_label`, `gossamer_add_row`,
   `gossamer_add_value` or `gossamer_add`, from all boards. Call it again for the one before. The log says what was removed. A network trains on without the samples, but
   its weights may keep a trace of them. An anomaly detector returns `GOSSAMER_NO_USE`. */
gossamer_err_t gossamer_undo(void);

/* Remove the samples of one board from all boards. Needs `[model] kind = "examples"`, `means` or `bursts`. With
   `bursts` but without `means`, the weights may keep a trace of them. With `means` or `bursts`, a board that another one
   forgets keeps the lessons that it has not shared yet. */
gossamer_err_t gossamer_forget(uint16_t board);

/* Learn the next `for_ms` milliseconds as normal, too. A shorter time is extended to six samples. Needs
   `learn_normal_s`. */
gossamer_err_t gossamer_normal(uint32_t for_ms);

/* Teach a row of `count` features in your own units, in a fleet with `features` in its file. The call waits until the
   board has started and has room, so a loop loses no row; do not call it in `on_round`. A row that the board still has from
   before its last start is not stored again. A value beyond the scaling is clipped. The log explains any error. */
gossamer_err_t gossamer_add_row(const float *row, size_t count, uint8_t label);

/* Do the same with a number in place of the class, in a fleet with `target` in its file. A `value` that is not finite, or
   is over 32 standard deviations from the target's mean, gives `GOSSAMER_BAD_LABEL`. */
gossamer_err_t gossamer_add_value(const float *row, size_t count, float value);

/* Wait until all lessons so far are in flash, as before a deep sleep or a restart. This usually takes up to 50 ms; do not call it
   in `on_round`. GOSSAMER_BUSY: they still wait after 30 s. GOSSAMER_REFUSED: the flash keeps failing, as the log says,
   so a restart would lose lessons. The board keeps them in RAM and tries again, with each lesson and after growing pauses; a later
   call succeeds once they are written. If the flash fails while the board starts, only a restart helps. */
gossamer_err_t gossamer_flush(void);

/* With `keeps_radio_off`: start the radio, exchange news with a board that stays on, learn any new lessons, and stop the
   radio again. This takes about a second without lessons, and a burst with them, which shrinks to fit `limit_ms`. If
   none fits, the call only fetches, and logs the limit that it needs. It ends with the first step of learning after the
   limit at the latest. A deep sleep may follow at once. Do not call it in a callback.
   If your own Wi-Fi runs, it needs a station, and stays on with its mode and channel, so only boards on that channel are
   found. The call takes ESP-NOW's callbacks. A stopped driver is used on the fleet's channel, and stopped again.
   That start posts `WIFI_EVENT_STA_START`, so your handler must not call `esp_wifi_connect` during the sync, although
   ESP-IDF's example does at this event. Otherwise the radio follows the access point's channel, and the log says so. */
gossamer_sync_t gossamer_sync(uint32_t limit_ms);

/* Predict the class of a row. The label is GOSSAMER_UNKNOWN after an error, until the board has learned something, and
   for a row beyond `fleet.unknown_beyond` that is unlike every board's lessons. In a fleet with `target`, any other
   answer has the label 0 and a `value`. */
gossamer_err_t gossamer_predict_row(const float *row, size_t count, gossamer_guess_t *guess);

/* Store a labelled sample that is already scaled, without waiting. Each feature is one byte: 128 + 32 * (value - mean) /
   spread, rounded and limited to 0..255, where the spread is the feature's standard deviation. Bytes that span 0..255
   learn badly. `gossamer_add_row` does this scaling for you. This call and the next are not for
   fleets with `target`. */
gossamer_err_t gossamer_add(const uint8_t *features, uint8_t label);

/* Predict the class of a sample that is scaled as for `gossamer_add`. `fleet.unknown_beyond` does not apply. */
gossamer_err_t gossamer_predict(const uint8_t *features, gossamer_guess_t *guess);

#ifdef __cplusplus
}
#endif

#endif
