/* Simulated devices, which present a trace to the application's own drivers (docs/fleets/devices.md).

   The PC and the emulated chip share this code. It computes with integers and does not format text, so that both give the
   same bits, and little of the application's stacks is spent on it. */
#ifndef GS_DEVICES_H
#define GS_DEVICES_H

#include "../pc/gs_trace.h"
#include "gs_os.h"

#define GS_DEVICE_FILE "device.bin"
#define GS_DEVICE_REGISTERS 256u
#define GS_DEVICE_INPUTS 4u

typedef enum {
    GS_DEVICE_NONE, /* The trace enters above the driver. */
    GS_DEVICE_MICROPHONE,
    GS_DEVICE_CAMERA,
    GS_DEVICE_MPU6050,
    GS_DEVICE_MPU6500,
    GS_DEVICE_ADS1115,
    GS_DEVICE_I2C,
} gs_device_kind_t;

/* The content of GS_DEVICE_FILE, which gossamer/fleet/twin/devices/setup.py writes from `fleet.device`. */
typedef struct {
    /* These convert a trace's counts, with 16 fractional bits: to an accelerometer's counts at 2 g, to microvolts, or to
       the value of a register; and to a gyroscope's counts at 250 degrees per second. */
    int64_t scale;
    int64_t gyro_scale;
    uint32_t kind;
    uint32_t rate_hz; /* The trace has this rate and so many channels. */
    uint32_t channels;
    uint32_t height;
    uint32_t width;
    uint32_t colours;
    uint32_t region[4]; /* See gs_interest.h. */
    int32_t sda;        /* With -1, any pins reach the sensor. */
    int32_t scl;
    int32_t address;
    uint32_t mains_hz;
    uint8_t inputs[GS_DEVICE_INPUTS]; /* The ADS1115's MUX field for each channel. */
    int32_t data_register;            /* With -1, every read returns the readings. */
    uint8_t register_mask;
    uint8_t value_bytes;
    bool is_signed;
    bool is_big_endian;
    uint8_t initial[GS_DEVICE_REGISTERS];
    uint8_t needed_masks[GS_DEVICE_REGISTERS];
    uint8_t needed_values[GS_DEVICE_REGISTERS];
} gs_device_setup_t;

/* The port fills this before the application starts, if the file has any content. */
extern gs_device_setup_t gs_device;

/* --- what a port calls -------------------------------------------------------------------------------------------- */

void gs_devices_on_new_trace(void);
void gs_devices_set_state(bool is_unplugged, bool is_stalled);

/* Answer gs_os_has_sensor and gs_os_open_sensor. Without a simulated device, the trace itself is the sensor. */
bool gs_devices_has_sensor(const gossamer_app_t *app);
bool gs_devices_open_sensor(const gossamer_app_t *app);

/* The `on_block` of gs_os_board_t. It reports what the application delivers, and turns it into a gap where the trace has
   one. Returns false if the board is to ignore the block. */
bool gs_devices_deliver(gs_os_block_t *block);

/* The `on_repeat` of gs_os_board_t. A repeated reading is not reported, so the twin sees the driver's true rate. */
void gs_devices_note_repeat(void);

/* Call the application's `read`, and pass its result through gs_devices_deliver. */
bool gs_devices_read(const gossamer_app_t *app, int16_t *channels);

/* Wait until the picture that is in view has been delivered, for at most one period, so that a label can refer to it. */
void gs_devices_await_picture(void);

/* --- what a port provides, besides gs_line_tell ------------------------------------------------------------------- */

uint64_t gs_port_now_us(void);
void gs_port_sleep_until_us(uint64_t us);
bool gs_port_is_pressed(void);

/* Go on to a later time without giving other tasks a turn, and afterwards let them have the turns that they have missed,
   each at its proper time. If the caller waits for something else in between, they get these turns late. */
void gs_port_run_ahead_to_us(uint64_t us);
void gs_port_let_others_catch_up(void);

/* Read a row of the trace without its readings. Returns false beyond the last one. */
bool gs_port_row(uint32_t at, gs_trace_row_t *row);

/* Return how many numbers a row has, and copy some of them. */
uint32_t gs_port_row_numbers(void);
void gs_port_copy_numbers(uint32_t at, uint32_t first, uint32_t count, int16_t *into);

#endif
