/* The driver esp32-camera with an OV2640, whose buffers behave as in its driver/cam_hal.c.

   A trace's picture fills the fleet's region of the frame, or else the middle; the rest is black. JPEG is not modelled, and
   of the sensor's settings only the two flips have an effect. */
#include "esp_camera.h"
#include "gs_models.h"
#include "sensing/gs_interest.h"

#define FRAME_US 40000u
#define FRAME_TIMEOUT_US 4000000u
#define FRAME_BUFFERS_MAX 4u
#define START_US 1000u
#define PIECE_PIXELS 96u

#ifdef BOARD_CAMERA_UPSIDE_DOWN
#define IS_UPSIDE_DOWN BOARD_CAMERA_UPSIDE_DOWN
#else
#define IS_UPSIDE_DOWN false
#endif

#ifndef GS_WRAPS_DRIVERS /* The component has this table. */
static const struct {
    uint16_t width;
    uint16_t height;
} resolution[] = {{96, 96},   {160, 120}, {128, 128}, {176, 144}, {240, 176}, {240, 240},
                  {320, 240}, {320, 320}, {400, 296}, {480, 320}, {640, 480}};
#endif

typedef struct {
    camera_fb_t frame;
    bool is_lent;
    uint64_t filled_us; /* A buffer gets the first whole frame after its return, and keeps it. */
} frame_buffer_t;

static struct {
    frame_buffer_t buffers[FRAME_BUFFERS_MAX];
    uint32_t count; /* This is 0 before the camera has started. */
    uint64_t newest_us;
    bool grabs_latest;
    bool is_mirrored;
    bool is_flipped;
    sensor_t sensor;
} camera;

/* --- pixels ------------------------------------------------------------------------------------------------------- */

static uint32_t pixel_bytes(pixformat_t format)
{
    return format == PIXFORMAT_GRAYSCALE ? 1 : format == PIXFORMAT_RGB888 ? 3 : 2;
}

/* Write a pixel's bytes for an even and for an odd column. YUV has the full range of JFIF. */
static void encode_pixel(const int16_t *pixel, pixformat_t format, uint8_t bytes[2][3])
{
    const int32_t red = pixel[0];
    const int32_t green = pixel[gs_device.colours / 2];
    const int32_t blue = pixel[gs_device.colours - 1];
    if (format == PIXFORMAT_RGB565) {
        const int32_t word = (red * 31 + 127) / 255 << 11 | (green * 63 + 127) / 255 << 5 | (blue * 31 + 127) / 255;
        bytes[0][0] = (uint8_t)(word >> 8);
        bytes[0][1] = (uint8_t)word;
    } else if (format == PIXFORMAT_RGB888) {
        bytes[0][0] = (uint8_t)blue;
        bytes[0][1] = (uint8_t)green;
        bytes[0][2] = (uint8_t)red;
    } else {
        bytes[0][0] = (uint8_t)((299 * red + 587 * green + 114 * blue + 500) / 1000);
        bytes[0][1] = (uint8_t)gs_clamp(128 + (blue - bytes[0][0]) * 564 / 1000, 0, UINT8_MAX);
    }
    memcpy(bytes[1], bytes[0], sizeof bytes[0]);
    if (format == PIXFORMAT_YUV422) {
        bytes[1][1] = (uint8_t)gs_clamp(128 + (red - bytes[0][0]) * 713 / 1000, 0, UINT8_MAX);
    }
}

/* Find the left, top, width and height of the picture in a frame. */
static void place_picture(uint32_t width, uint32_t height, uint32_t place[4])
{
    if (gs_device.region[2] > 0) {
        gs_interest_pixels(gs_device.region, (uint16_t)width, (uint16_t)height, place);
        return;
    }
    place[2] = (uint32_t)gs_clamp(gs_divide(height * gs_device.width, gs_device.height), 1, width);
    place[3] = (uint32_t)gs_clamp(gs_divide(width * gs_device.height, gs_device.width), 1, height);
    place[0] = (width - place[2]) / 2;
    place[1] = (height - place[3]) / 2;
}

static void draw_line(const camera_fb_t *frame, uint8_t *line, const uint32_t place[4], uint32_t row, uint32_t source_y)
{
    static int16_t piece[3 * PIECE_PIXELS];
    const uint32_t width = gs_device.width;
    const uint32_t colours = gs_device.colours;
    const uint32_t size = pixel_bytes(frame->format);
    const bool is_mirrored = camera.is_mirrored != IS_UPSIDE_DOWN;
    for (uint32_t source_x = 0, x = 0; source_x < width; ++source_x) {
        uint8_t bytes[2][3] = {{0}};
        if (source_x % PIECE_PIXELS == 0) {
            const uint32_t count = (uint32_t)gs_clamp(width - source_x, 1, PIECE_PIXELS);
            gs_port_copy_numbers(row, (source_y * width + source_x) * colours, count * colours, piece);
        }
        encode_pixel(piece + source_x % PIECE_PIXELS * colours, frame->format, bytes);
        for (; (2 * x + 1) * width < 2 * (source_x + 1) * place[2]; ++x) {
            const size_t column = is_mirrored ? frame->width - 1 - (place[0] + x) : place[0] + x;
            for (uint32_t i = 0; i < size; ++i) {
                line[column * size + i] = bytes[column % 2][i];
            }
        }
    }
}

/* Each pixel of the frame takes the picture's pixel that covers its centre. */
static void draw_frame(const camera_fb_t *frame, uint64_t taken_us)
{
    const size_t line_bytes = frame->width * pixel_bytes(frame->format);
    const uint8_t *drawn = NULL;
    uint32_t drawn_y = 0;
    uint32_t place[4];
    gs_scene_row_t row;
    memset(frame->buf, 0, frame->len);
    if (gs_device.kind != GS_DEVICE_CAMERA || frame->format == PIXFORMAT_JPEG || !gs_scene_find(taken_us, &row)) {
        return;
    }
    place_picture((uint32_t)frame->width, (uint32_t)frame->height, place);
    for (uint32_t y = 0; y < place[3]; ++y) {
        const uint32_t source_y = (2 * y + 1) * gs_device.height / (2 * place[3]);
        const size_t number = camera.is_flipped != IS_UPSIDE_DOWN ? frame->height - 1 - (place[1] + y) : place[1] + y;
        uint8_t *const line = frame->buf + number * line_bytes;
        if (drawn && drawn_y == source_y) {
            memcpy(line, drawn, line_bytes);
        } else {
            draw_line(frame, line, place, row.number, source_y);
        }
        drawn = line;
        drawn_y = source_y;
    }
}

/* --- the sensor --------------------------------------------------------------------------------------------------- */

static int accept_setting(sensor_t *sensor, int value)
{
    (void)sensor;
    (void)value;
    return 0;
}

static int set_mirror(sensor_t *sensor, int value)
{
    camera.is_mirrored = value != 0;
    gs_note_setting("set_hmirror is {}", value, 0);
    return accept_setting(sensor, value);
}

static int set_flip(sensor_t *sensor, int value)
{
    camera.is_flipped = value != 0;
    gs_note_setting("set_vflip is {}", value, 0);
    return accept_setting(sensor, value);
}

sensor_t *GS_STAND_IN(esp_camera_sensor_get)(void)
{
    int (*const setter)(sensor_t *, int) = accept_setting;
    /* From `init_status` on, the struct has only functions that return an int. */
    for (size_t at = offsetof(sensor_t, init_status); at < sizeof camera.sensor; at += sizeof setter) {
        memcpy((uint8_t *)&camera.sensor + at, &setter, sizeof setter);
    }
    camera.sensor.id.PID = OV2640_PID;
    camera.sensor.set_hmirror = set_mirror;
    camera.sensor.set_vflip = set_flip;
    return camera.count > 0 ? &camera.sensor : NULL;
}

/* With a wrong data pin, a real camera would start and give noise. This one refuses, and names the pin. */
static bool is_camera_wired(const camera_config_t *config)
{
#ifdef BOARD_CAMERA_D0
#define HAS_PIN(field, pin) gs_is_as_wired(#field " is {}, but the board has {}", config->field, BOARD_CAMERA_##pin)
    if (BOARD_CAMERA_CLOCK >= 0 && (config->xclk_freq_hz < 6000000 || config->xclk_freq_hz > 27000000)) {
        gs_note_trouble("xclk_freq_hz is {}, but a sensor needs 6 to 27 MHz", config->xclk_freq_hz, 0);
        return false;
    }
    return HAS_PIN(pin_pwdn, POWER_DOWN) && HAS_PIN(pin_reset, RESET) && HAS_PIN(pin_xclk, CLOCK) &&
           HAS_PIN(pin_sccb_sda, SDA) && HAS_PIN(pin_sccb_scl, SCL) && HAS_PIN(pin_vsync, VSYNC) &&
           HAS_PIN(pin_href, HREF) && HAS_PIN(pin_pclk, PCLK) && HAS_PIN(pin_d0, D0) && HAS_PIN(pin_d1, D1) &&
           HAS_PIN(pin_d2, D2) && HAS_PIN(pin_d3, D3) && HAS_PIN(pin_d4, D4) && HAS_PIN(pin_d5, D5) &&
           HAS_PIN(pin_d6, D6) && HAS_PIN(pin_d7, D7) && gs_board_has_power();
#else
    (void)config;
    return false;
#endif
}

static const char *describe_format(pixformat_t format)
{
    switch (format) {
    case PIXFORMAT_RGB565:
        return "frames have {} x {} pixels in RGB565, with the high byte first";
    case PIXFORMAT_YUV422:
        return "frames have {} x {} pixels in YUV422";
    case PIXFORMAT_GRAYSCALE:
        return "frames have {} x {} pixels in GRAYSCALE";
    case PIXFORMAT_RGB888:
        return "frames have {} x {} pixels in RGB888, with blue first";
    default:
        return "frames are in JPEG or another format that is not simulated";
    }
}

/* --- buffers ------------------------------------------------------------------------------------------------------ */

static void release_buffer(frame_buffer_t *buffer)
{
    camera.newest_us = (camera.newest_us > gs_port_now_us() ? camera.newest_us : gs_port_now_us()) + FRAME_US;
    buffer->filled_us = camera.newest_us;
    buffer->is_lent = false;
}

esp_err_t GS_STAND_IN(esp_camera_deinit)(void)
{
    for (uint32_t i = 0; i < camera.count; ++i) {
        free(camera.buffers[i].frame.buf);
    }
    memset(&camera, 0, sizeof camera);
    return ESP_OK;
}

esp_err_t GS_STAND_IN(esp_camera_init)(const camera_config_t *config)
{
    const size_t width = resolution[config->frame_size].width;
    const size_t height = resolution[config->frame_size].height;
    const pixformat_t format = config->pixel_format;
    /* The real driver assumes this ratio for JPEG. */
    const size_t len = format == PIXFORMAT_JPEG ? width * height / 5 : width * height * pixel_bytes(format);
    gs_devices_note_source();
    if (gs_device.kind == GS_DEVICE_CAMERA) {
        gs_port_sleep_until_us(gs_port_now_us() + START_US);
        if (gs_device_state.is_unplugged || !is_camera_wired(config)) {
            return ESP_ERR_NOT_FOUND;
        }
    }
    (void)GS_STAND_IN(esp_camera_deinit)();
    camera.grabs_latest = config->grab_mode == CAMERA_GRAB_LATEST && config->fb_count > 1;
    while (camera.count < config->fb_count && camera.count < FRAME_BUFFERS_MAX) {
        frame_buffer_t *const buffer = &camera.buffers[camera.count++];
        uint8_t *const bytes =
            GS_CALLOC(len, config->fb_location == CAMERA_FB_IN_PSRAM ? MALLOC_CAP_SPIRAM : MALLOC_CAP_INTERNAL);
        if (!bytes) {
            gs_note_trouble("there is no memory for a frame of {} bytes; see fb_location", (int32_t)len, 0);
            (void)GS_STAND_IN(esp_camera_deinit)();
            return ESP_ERR_NO_MEM;
        }
        buffer->frame = (camera_fb_t){.buf = bytes, .len = len, .width = width, .height = height, .format = format};
        release_buffer(buffer);
    }
    gs_note_setting(describe_format(format), (int32_t)width, (int32_t)height);
    return ESP_OK;
}

static frame_buffer_t *oldest_buffer(void)
{
    frame_buffer_t *oldest = NULL;
    if (gs_device.kind == GS_DEVICE_CAMERA && (gs_device_state.is_unplugged || gs_device_state.is_stalled)) {
        return NULL;
    }
    for (frame_buffer_t *buffer = camera.buffers; buffer < camera.buffers + camera.count; ++buffer) {
        if (!buffer->is_lent && (!oldest || buffer->filled_us < oldest->filled_us)) {
            oldest = buffer;
        }
    }
    if (!oldest) {
        gs_note_trouble("the application holds every frame buffer; call esp_camera_fb_return", 0, 0);
    }
    return oldest;
}

camera_fb_t *GS_STAND_IN(esp_camera_fb_get)(void)
{
    const uint64_t deadline_us = gs_port_now_us() + FRAME_TIMEOUT_US;
    frame_buffer_t *buffer;
    if (camera.count == 0) {
        gs_note_trouble("the camera has no frame buffer; see esp_camera_init and fb_count", 0, 0);
        gs_port_sleep_until_us(gs_port_now_us() + FRAME_US);
        return NULL;
    }
    while ((buffer = oldest_buffer()) == NULL || buffer->filled_us > gs_port_now_us()) {
        if (gs_port_now_us() >= deadline_us) {
            return NULL;
        }
        gs_port_sleep_until_us(buffer ? buffer->filled_us : gs_port_now_us() + FRAME_US);
    }
    const uint64_t taken_us = camera.grabs_latest ? gs_port_now_us() : buffer->filled_us;
    buffer->is_lent = true;
    draw_frame(&buffer->frame, taken_us);
    gs_delivery_note_frame(taken_us);
    return &buffer->frame;
}

void GS_STAND_IN(esp_camera_fb_return)(camera_fb_t *frame)
{
    for (frame_buffer_t *buffer = camera.buffers; buffer < camera.buffers + camera.count; ++buffer) {
        if (&buffer->frame == frame && buffer->is_lent) {
            release_buffer(buffer);
        }
    }
}
