#pragma once

#include "esphome/core/defines.h"

#ifdef USE_GOSSAMER_CAMERA

#include <array>

#include "esphome/components/esp32_camera/esp32_camera.h"
#include "gs_picture.h"
#include "input.h"

namespace esphome::gossamer_base
{

// One picture per second: the middle or a region of a frame, in the size that a model reads.
class CameraInput : public Input, camera::CameraListener
{
  public:
    CameraInput(esp32_camera::ESP32Camera *camera, uint32_t height, uint32_t width, uint32_t colours)
        : camera_(camera), height_(height), width_(width), colours_(colours)
    {
    }

    void setup() override;

    // In hundredths of a percent of the frame's sides.
    void set_region(uint32_t left, uint32_t top, uint32_t width, uint32_t height)
    {
        region_ = {left, top, width, height};
    }

  private:
    void on_camera_image(const std::shared_ptr<camera::CameraImage> &image) override;
    const char *convert(const camera_fb_t &buffer); // in the worker task; returns why it failed, or NULL
    gs_view_t view_of(size_t frame_width, size_t frame_height) const;

    esp32_camera::ESP32Camera *camera_;
    uint32_t height_, width_, colours_;
    std::array<uint32_t, 4> region_{}; // Its width is 0 if there is none.
    bool is_due_{false};
    uint32_t frame_ms_{0};

    // Of the worker task; in PSRAM if there is any.
    uint8_t *pixels_{nullptr};
    uint8_t *decoded_{nullptr};
    size_t decoded_bytes_{0};
    const char *failure_{nullptr};
};

} // namespace esphome::gossamer_base

#endif
