/* A board of a fleet as a WebAssembly module. One instance is one start of one board, and its host provides the time, the
   sensor and the radio (gossamer/extras/browser/runtime/board.js). Nothing blocks, and there is only one task. */
#ifndef GS_BROWSER_H
#define GS_BROWSER_H

#include "gs_fleet.h"

#define GS_EXPORT(name) __attribute__((export_name(#name)))
#define GS_IMPORT(name) __attribute__((import_module("host"), import_name(#name)))

/* --- what the host provides; a pointer is valid during the call ----------------------------------------------------- */

GS_IMPORT(nowMs) uint32_t gs_host_now_ms(void);
GS_IMPORT(log) void gs_host_log(const char *text);

/* Carry a frame to the board `to`, or to all boards if that is negative. */
GS_IMPORT(send) void gs_host_send(int32_t to, const uint8_t *frame, size_t len, bool has_sample);

/* The members of gossamer_guess_t for one window. */
GS_IMPORT(guess) void gs_host_guess(uint8_t label, float probability, float distance, uint8_t likeliest, uint8_t event);

/* The members of gs_lesson_t, whenever there is news. */
GS_IMPORT(lesson) void gs_host_lesson(uint32_t outcome, uint32_t label, uint32_t other);

/* A place of the store now holds a sample of this class, or nothing if the label is GOSSAMER_UNKNOWN. */
GS_IMPORT(sample) void gs_host_sample(uint16_t place, uint8_t label);

/* The board's GS_TROUBLE_... have changed. */
GS_IMPORT(troubles) void gs_host_troubles(uint32_t troubles);

/* An action, or the start, has switched an output on or off. */
GS_IMPORT(pin) void gs_host_pin(uint8_t pin, bool is_on);

/* The partition `samples` has been erased or programmed. */
GS_IMPORT(flashChanged) void gs_host_flash_changed(void);

/* --- what the host calls -------------------------------------------------------------------------------------------- */

/* Return zeroed memory that is aligned to 16 and never freed, or NULL. It may move the host's views of the memory. */
GS_EXPORT(allocate) void *gs_browser_allocate(size_t bytes);

/* Start the board. The image and the flash, whose length is a multiple of GS_FLASH_SECTOR_BYTES, stay in place. `nonce` has
   GS_NONCE_BYTES that differ between starts. Returns NULL, or why the board cannot start. */
GS_EXPORT(start)
const char *gs_browser_start(uint16_t id, const uint8_t *key, const uint8_t *nonce, const uint8_t *image,
                             size_t image_len, uint8_t *flash, uint32_t flash_len);

/* Do the learning task's work until there is none left, and end the pulses that are due. */
GS_EXPORT(work) void gs_browser_work(void);

/* Take a frame; say to the other boards that this one can be heard again; note that another board has left. */
GS_EXPORT(receive) void gs_browser_receive(const uint8_t *frame, size_t len);
GS_EXPORT(greet) void gs_browser_greet(void);
GS_EXPORT(lose) void gs_browser_lose(uint16_t board);

/* These are the calls of gossamer.h. */
GS_EXPORT(feed) void gs_browser_feed(const int16_t *readings, size_t count);
GS_EXPORT(feedPicture) void gs_browser_feed_picture(const uint8_t *pixels);
GS_EXPORT(cue) void gs_browser_cue(uint32_t for_ms);
GS_EXPORT(label) gossamer_err_t gs_browser_label(uint8_t label, uint32_t last_ms);
GS_EXPORT(undo) gossamer_err_t gs_browser_undo(void);

/* The LED as it is now, with one byte each for its signal, red, green and blue, from the most significant one. */
GS_EXPORT(light) uint32_t gs_browser_light(void);

/* The number of samples that one window of a lesson becomes. */
GS_EXPORT(samplesPerWindow) uint32_t gs_browser_samples_per_window(void);

#endif
