/* What the files of this folder share. */
#ifndef GS_MODELS_H
#define GS_MODELS_H

#include <stdlib.h>
#include <string.h>

#include "gs_devices.h"

#if __has_include("gossamer_pins.h") /* A project without `fleet.board` has none. */
#include "gossamer_pins.h"
#endif

/* GS_STAND_IN gives the name under which a function takes the place of a driver's; on the chip, the linker redirects the
   calls. GS_CALLOC takes the kind of memory that the real driver would. */
#ifdef GS_WRAPS_DRIVERS
#include "esp_heap_caps.h"
#define GS_STAND_IN(name) __wrap_##name
#define GS_CALLOC(bytes, caps) heap_caps_calloc(1, bytes, (caps) | MALLOC_CAP_8BIT)
#else
#define GS_STAND_IN(name) name
#define GS_CALLOC(bytes, caps) calloc(1, bytes)
#endif

#define GS_SECOND_US 1000000u

static inline int64_t gs_clamp(int64_t value, int64_t least, int64_t most)
{
    return value < least ? least : value > most ? most : value;
}

/* Divide by a positive number, and round to the nearest. */
static inline int64_t gs_divide(int64_t value, int64_t divisor)
{
    return (value + (value < 0 ? -divisor : divisor) / 2) / divisor;
}

/* --- gs_device_state.c -------------------------------------------------------------------------------------------- */

typedef struct {
    bool is_unplugged;
    bool is_stalled;
    bool is_reset; /* Its registers have been given their first values since it was plugged in. */
} gs_device_state_t;

extern gs_device_state_t gs_device_state;

/* Tell the twin that the application has some way to deliver readings. */
void gs_devices_note_source(void);

/* Tell the twin why the device gives no readings, or how it is set up. The twin quotes both if the readings are wrong.
   `text` is a literal for Python's str.format, with up to two fields. */
void gs_note_trouble(const char *text, int32_t first, int32_t second);
void gs_note_setting(const char *text, int32_t first, int32_t second);

/* Return whether the driver has chosen what is wired, and note the trouble if not. */
bool gs_is_as_wired(const char *text, int32_t chosen, int32_t wired);

/* Wait while the device is stalled. Returns false if it still is at the deadline. */
bool gs_await_device(uint64_t deadline_us);

/* --- gs_scene.c: what the sensor is exposed to -------------------------------------------------------------------- */

#define GS_SINE_ONE (1 << 30)

typedef struct {
    uint32_t number;
    uint32_t ms;
} gs_scene_row_t;

/* Find the row whose readings hold at a time. Returns false in a gap of the trace. */
bool gs_scene_find(uint64_t us, gs_scene_row_t *found);

/* Whether the time of the last search was after the last row. */
bool gs_scene_has_ended(void);

/* Whether the trace goes on after a time, and has no row that says that the sensor failed then. */
bool gs_scene_pauses(uint64_t us);

/* Copy the reading of a time. In a gap, leave `values` alone, mark the gap and return false. */
bool gs_scene_read(uint64_t us, int16_t *values);

/* Return GS_SINE_ONE times the sine of part / whole of a turn. `whole` is below 2^32. */
int32_t gs_sine(uint64_t part, uint64_t whole);

/* --- gs_delivery.c ------------------------------------------------------------------------------------------------ */

/* A device has measured during a gap of the trace, so the next delivery is a gap. */
void gs_delivery_mark_gap(void);

/* Let the time of a transfer pass. */
void gs_delivery_spend_until_us(uint64_t us);

/* The application has got a frame that was taken at this time. */
void gs_delivery_note_frame(uint64_t taken_us);

/* --- gs_i2c.c and its sensors ------------------------------------------------------------------------------------- */

/* `write` and `read` each get the bytes between a start condition and the next start or stop, at least one. */
typedef struct {
    uint32_t max_hz;
    void (*reset)(void);
    void (*write)(const uint8_t *bytes, size_t len);
    void (*read)(uint8_t *bytes, size_t len);
} gs_i2c_model_t;

extern const gs_i2c_model_t gs_mpu6050_model;
extern const gs_i2c_model_t gs_ads1115_model;
extern const gs_i2c_model_t gs_register_model;

/* The port creates and deletes the handles, and announces them. */
void gs_i2c_add_bus(const void *handle, int sda, int scl);
void gs_i2c_add_device(const void *handle, const void *bus_handle, uint16_t address, uint32_t clock_hz);
void gs_i2c_remove(const void *handle);

/* --- gs_board_model.c --------------------------------------------------------------------------------------------- */

/* Return the registers of a chip on the board's own bus, or NULL if there are too many chips. */
uint8_t *gs_board_registers(uint16_t address);

bool gs_board_has_bus_at(int sda, int scl);
bool gs_board_transfer(uint16_t address, const uint8_t *out, size_t out_len, uint8_t *in, size_t in_len);

/* Return whether the board's parts have been switched on, and note the trouble if not. */
bool gs_board_has_power(void);

void gs_board_set_strip(bool is_lit);

/* Log the colour that the application has asked for, if the light really shows it. */
void gs_board_log_light(uint8_t red, uint8_t green, uint8_t blue);

/* --- gs_microphone.c and gs_codecs.c ------------------------------------------------------------------------------ */

#define GS_ES7210_ADDRESS 0x40
#define GS_ES8311_ADDRESS 0x18

/* The signals that an I2S channel drives and expects. */
typedef struct {
    bool is_pdm;
    bool drives_clocks;
    bool skips_a_bit; /* The Philips format begins a word one clock after the edge of WS. */
    uint32_t rate_hz;
    uint32_t frame_clocks;
    uint32_t frame_master_clocks;
    int master_clock_pin;
    int clock_pin;
    int word_select_pin;
    int data_pin;
} gs_i2s_link_t;

/* What a microphone or a codec sends in one slot. With no bits, the slot is silent. */
typedef struct {
    uint32_t bits;
    int32_t gain_half_db; /* This is relative to the gain that the board's `microphone.gain` assumes. */
    bool skips_a_bit;
} gs_slot_t;

gs_slot_t gs_es7210_slot(const gs_i2s_link_t *link, bool is_right);
gs_slot_t gs_es8311_slot(const gs_i2s_link_t *link, bool is_right);

/* Return the frames per second that arrive, or 0 if nobody drives the clocks. */
uint32_t gs_microphone_rate_hz(const gs_i2s_link_t *link);

/* Write the words of one slot, aligned to the top bit. Frames are counted from the fleet's start. */
void gs_microphone_send(const gs_i2s_link_t *link, bool is_right, uint64_t first_frame, uint32_t count,
                        uint32_t *words);

#endif
