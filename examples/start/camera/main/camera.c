#include "camera.h"

#include "esp_camera.h"

#define FRAME_SIDE 240u

esp_err_t camera_open(void)
{
    const camera_config_t config = {
        .pin_pwdn = -1,
        .pin_reset = -1,
        .pin_xclk = 10,
        .pin_sccb_sda = 40,
        .pin_sccb_scl = 39,
        .pin_d7 = 48,
        .pin_d6 = 11,
        .pin_d5 = 12,
        .pin_d4 = 14,
        .pin_d3 = 16,
        .pin_d2 = 18,
        .pin_d1 = 17,
        .pin_d0 = 15,
        .pin_vsync = 38,
        .pin_href = 47,
        .pin_pclk = 13,
        .xclk_freq_hz = 20000000,
        .ledc_timer = LEDC_TIMER_0,
        .ledc_channel = LEDC_CHANNEL_0,
        .pixel_format = PIXFORMAT_RGB565,
        .frame_size = FRAMESIZE_240X240,
        .fb_count = 1,
        .fb_location = CAMERA_FB_IN_PSRAM,
        .grab_mode = CAMERA_GRAB_WHEN_EMPTY,
    };
    const esp_err_t err = esp_camera_init(&config);
    sensor_t *sensor = err == ESP_OK ? esp_camera_sensor_get() : NULL;
    if (sensor && sensor->id.PID == OV3660_PID) {
        sensor->set_vflip(sensor, 1); /* it starts upside down, and boards that teach each other must see alike */
    }
    return err;
}

/* Write the mean of a rectangle of the frame, whose pixels have 5, 6 and 5 bits with the high byte first. */
static void mean_of(const uint8_t *frame, size_t top, size_t bottom, size_t left, size_t right, uint8_t rgb[3])
{
    const size_t count = (bottom - top) * (right - left);
    size_t red = 0, green = 0, blue = 0;
    for (size_t y = top; y < bottom; ++y) {
        for (size_t x = left; x < right; ++x) {
            const uint8_t *bytes = frame + 2 * (y * FRAME_SIDE + x);
            const size_t pixel = (size_t)bytes[0] << 8 | bytes[1];
            red += pixel >> 11;
            green += pixel >> 5 & 63;
            blue += pixel & 31;
        }
    }
    rgb[0] = (uint8_t)(255 * red / (31 * count));
    rgb[1] = (uint8_t)(255 * green / (63 * count));
    rgb[2] = (uint8_t)(255 * blue / (31 * count));
}

bool camera_take(uint8_t *pixels, size_t side)
{
    camera_fb_t *frame = esp_camera_fb_get();
    if (frame) { /* it was taken right after the last picture; the next one is of now */
        esp_camera_fb_return(frame);
        frame = esp_camera_fb_get();
    }
    if (!frame) {
        return false;
    }
    const bool is_whole = frame->len == 2 * FRAME_SIDE * FRAME_SIDE && side <= FRAME_SIDE;
    for (size_t y = 0; is_whole && y < side; ++y) {
        for (size_t x = 0; x < side; ++x) {
            mean_of(frame->buf, y * FRAME_SIDE / side, (y + 1) * FRAME_SIDE / side, x * FRAME_SIDE / side,
                    (x + 1) * FRAME_SIDE / side, pixels + 3 * (y * side + x));
        }
    }
    esp_camera_fb_return(frame);
    return is_whole;
}
