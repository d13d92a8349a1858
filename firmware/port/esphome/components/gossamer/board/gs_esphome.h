/* A board of a fleet for ESPHome's C++: gs_fleet.h with its flash, cipher and journal. One task calls all of this. */
#ifndef GS_ESPHOME_H
#define GS_ESPHOME_H

#include "gossamer.h"
#include "gs_backbone.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct {
    void *ctx; /* handed back with every call */
    uint32_t (*now_ms)(void *ctx);
    void *(*allocate)(void *ctx, size_t bytes);                /* for good; NULL: there is not so much */
    void (*send)(void *ctx, const uint8_t *frame, size_t len); /* to all other boards; it may be lost */
    void (*log)(void *ctx, const char *text); /* anything but troubles and lessons, which the status has */
    void (*on_window)(void *ctx, const gossamer_guess_t *guess);
    void (*on_trigger)(void *ctx, uint8_t label); /* A word or a new state that was not caused by a lesson. */
    const uint8_t *image;                         /* aligned to 4; it stays in place */
    size_t image_len;
    const uint8_t *key; /* 32 bytes */
    uint16_t id;
    uint8_t nonce[6];              /* random */
    const gs_backbone_t *backbone; /* NULL: the front end has none */
    const char *files;             /* without ESP-IDF: the path, less its suffix, of the files that stand for flash */
    bool has_journal;
    uint32_t meaning; /* of the image's examples, as in gs_taught.h */
    /* The board does not start on examples with another meaning, unless that is listed here. */
    const uint32_t *droppable;
    size_t droppable_count;
    const char *keeping_advice; /* what else may keep such examples; it may be empty */
} gs_esphome_config_t;

typedef struct {
    uint32_t trouble; /* GS_TROUBLE_... */
    uint32_t samples;
    uint32_t peers;  /* other boards of the fleet that are heard */
    uint32_t lesson; /* this and the next three are the words of gs_lesson_t */
    uint32_t taught;
    uint32_t resembles;
    uint32_t lessons;
} gs_esphome_status_t;

/* How a machine vibrates; the words of gs_level_t. */
typedef struct {
    bool is_known;
    int32_t tenths_db;
    uint32_t band_from_hz;
    uint32_t band_to_hz;
} gs_esphome_level_t;

/* Start the board where it stopped. Returns NULL, or why it cannot run and what to do. */
const char *gs_esphome_open(const gs_esphome_config_t *config);

/* As in gossamer.h; NULL marks a gap. */
void gs_esphome_feed(const int16_t *readings, size_t count);
void gs_esphome_look(const uint8_t *pixels);
gossamer_err_t gs_esphome_label(uint8_t label, uint32_t last_ms);
gossamer_err_t gs_esphome_undo(void);
gossamer_err_t gs_esphome_forget(uint16_t board);

/* Keep this board and those that hear it from acting on a word that is taught during the next `for_ms`. */
gossamer_err_t gs_esphome_cue(uint32_t for_ms);

/* Mark a deliberate pause of the input. Unlike a gap, it is no trouble, and a word that is not yet reported is dropped. */
void gs_esphome_pause(void);

/* Take a packet from the network; those of other protocols, or for other boards, are ignored. */
void gs_esphome_hear(const uint8_t *packet, size_t len);

/* Say soon that this board is there. */
void gs_esphome_greet(void);

/* Do a bounded piece of learning; returns whether there is more at once. */
bool gs_esphome_work(void);

gs_esphome_status_t gs_esphome_status(void);

/* Return the level of the newest window. */
gs_esphome_level_t gs_esphome_level(void);

/* What an LED would show now. */
gossamer_signal_t gs_esphome_signal(void);

#ifdef __cplusplus
}
#endif

#endif
