#include "camera.h"

#include "esp_camera.h"
#include "gossamer.h"
#include "gossamer_board.h"
#include "gs_picture.h"

/* Older releases make esp32-camera use the old I2C driver, and a program with both drivers stops at its start. */
#if defined(BOARD_BUS_SDA) && defined(ESP_PLATFORM)
#include "esp_idf_version.h"
#if ESP_IDF_VERSION < ESP_IDF_VERSION_VAL(5, 4, 0)
#error "the camera of this board needs ESP-IDF 5.4 or newer"
#endif
#endif

esp_err_t camera_open(void)
{
    const camera_config_t config = {
        .pin_pwdn = BOARD_CAMERA_POWER_DOWN,
        .pin_reset = BOARD_CAMERA_RESET,
        .pin_xclk = BOARD_CAMERA_CLOCK,
        .pin_sccb_sda = BOARD_CAMERA_SDA,
        .pin_sccb_scl = BOARD_CAMERA_SCL,
        .pin_d7 = BOARD_CAMERA_D7,
        .pin_d6 = BOARD_CAMERA_D6,
        .pin_d5 = BOARD_CAMERA_D5,
        .pin_d4 = BOARD_CAMERA_D4,
        .pin_d3 = BOARD_CAMERA_D3,
        .pin_d2 = BOARD_CAMERA_D2,
        .pin_d1 = BOARD_CAMERA_D1,
        .pin_d0 = BOARD_CAMERA_D0,
        .pin_vsync = BOARD_CAMERA_VSYNC,
        .pin_href = BOARD_CAMERA_HREF,
        .pin_pclk = BOARD_CAMERA_PCLK,
        .sccb_i2c_port = BOARD_BUS_PORT, /* This applies if the camera has no SDA of its own. */
        .xclk_freq_hz = BOARD_CAMERA_CLOCK_MHZ * 1000000,
        .ledc_timer = LEDC_TIMER_0,
        .ledc_channel = LEDC_CHANNEL_0,
        .pixel_format = PIXFORMAT_RGB565,
        .frame_size = FRAMESIZE_240X240,
        .fb_count = 1,
        .fb_location = CAMERA_FB_IN_PSRAM,
        .grab_mode = CAMERA_GRAB_WHEN_EMPTY,
    };
    esp_err_t err = board_open();
    if (err == ESP_OK) {
        err = esp_camera_init(&config);
    }
    sensor_t *sensor = err == ESP_OK ? esp_camera_sensor_get() : NULL;
    if (!sensor) {
        return err;
    }
    /* Boards that teach each other must see alike. An OV3660 starts flipped. */
    if ((sensor->id.PID == OV3660_PID) != BOARD_CAMERA_UPSIDE_DOWN) {
        sensor->set_vflip(sensor, 1);
    }
    if (BOARD_CAMERA_UPSIDE_DOWN) {
        sensor->set_hmirror(sensor, 1);
    }
    return err;
}

bool camera_take(uint8_t *pixels, size_t side)
{
    camera_fb_t *frame = esp_camera_fb_get();
    if (frame) { /* this frame is stale, since it was taken right after the last one */
        esp_camera_fb_return(frame);
        frame = esp_camera_fb_get();
    }
    if (!frame) {
        return false;
    }
    const gs_picture_t picture = {.width = (uint32_t)side, .height = (uint32_t)side, .channels = 3, .element_bytes = 1};
    const gs_camera_frame_t taken = {frame->buf, frame->len, frame->width, frame->height, GS_RGB565};
    gs_view_t view = gs_picture_view(&taken, picture.width, picture.height, GS_CROP);
    uint32_t region[4];
    const gossamer_err_t err = gossamer_region((uint16_t)frame->width, (uint16_t)frame->height, region);
    if (err == GOSSAMER_OK) {
        view.from = (gs_rectangle_t){region[0], region[1], region[2], region[3]};
    }
    const bool is_whole = err != GOSSAMER_BUSY && gs_picture_read(&picture, &taken, &view, pixels);
    esp_camera_fb_return(frame);
    return is_whole;
}
