/* The driver esp32-camera, for projects that have it. As on the PC, it sees darkness. */
#include "esp_camera.h"
#include "esp_heap_caps.h"
#include "gs_waits.h"

#define FRAME_MS 40u

static camera_fb_t frame;

esp_err_t __wrap_esp_camera_init(const camera_config_t *config)
{
    const resolution_info_t *const size = &resolution[config->frame_size];
    const size_t pixels = (size_t)size->width * size->height;
    const size_t len = config->pixel_format == PIXFORMAT_JPEG        ? pixels / 5 /* The driver assumes this ratio. */
                       : config->pixel_format == PIXFORMAT_GRAYSCALE ? pixels
                                                                     : 2 * pixels;
    const uint32_t where = config->fb_location == CAMERA_FB_IN_PSRAM ? MALLOC_CAP_SPIRAM : MALLOC_CAP_INTERNAL;
    free(frame.buf);
    frame = (camera_fb_t){.buf = heap_caps_calloc(config->fb_count, len, where | MALLOC_CAP_8BIT),
                          .len = len,
                          .width = size->width,
                          .height = size->height,
                          .format = config->pixel_format};
    return frame.buf ? ESP_OK : ESP_ERR_NO_MEM;
}

camera_fb_t *__wrap_esp_camera_fb_get(void)
{
    gs_virtual_vTaskDelay(pdMS_TO_TICKS(FRAME_MS));
    return frame.buf ? &frame : NULL;
}

void __wrap_esp_camera_fb_return(camera_fb_t *used)
{
}

static int accept_setting(sensor_t *sensor, int value)
{
    return 0;
}

sensor_t *__wrap_esp_camera_sensor_get(void)
{
    static sensor_t sensor = {.id.PID = OV2640_PID};
    /* From `init_status` on, the struct has only functions that return an int. */
    int (**const end)(sensor_t *, int) = (void *)(&sensor + 1);
    for (int (**setter)(sensor_t *, int) = (void *)&sensor.init_status; setter < end; ++setter) {
        *setter = accept_setting;
    }
    return frame.buf ? &sensor : NULL;
}
