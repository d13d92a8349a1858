#include "camera_input.h"

#ifdef USE_GOSSAMER_CAMERA

#include <jpeg_decoder.h>
#include <utility>

#include "esphome/core/hal.h"
#include "esphome/core/log.h"
#include "gs_interest.h"

namespace esphome::gossamer_base
{

static const char *const TAG = "gossamer";
static const char *const NO_RAM = "there is not enough RAM; add `psram:`, or lower the camera's resolution";
static constexpr uint32_t INTERVAL_MS = 1000, LATE_MS = 5000;

// A bit that ESPHome does not use: its API sends every frame that IDLE requested to Home Assistant.
static constexpr auto REQUESTER = static_cast<camera::CameraRequester>(7);

void CameraInput::setup()
{
    camera_->add_listener(this);
    set_interval(INTERVAL_MS, [this] {
        if (millis() - frame_ms_ > LATE_MS) {
            deliver_gap();
        }
        is_due_ = true;
        camera_->request_image(REQUESTER);
    });
}

// The camera takes no further frame while the job holds this one.
void CameraInput::on_camera_image(const std::shared_ptr<camera::CameraImage> &image)
{
    if (!std::exchange(is_due_, false)) {
        return; // a stream for someone else
    }
    frame_ms_ = millis();
    deliver([this, image](Sink &sink) {
        const char *failure = convert(*static_cast<esp32_camera::ESP32CameraImage &>(*image).get_raw_buffer());
        if (failure && failure != failure_) {
            ESP_LOGW(TAG, "A picture is skipped: %s", failure);
        }
        failure_ = failure;
        failure ? sink.on_gap() : sink.on_picture(pixels_);
    });
}

gs_view_t CameraInput::view_of(size_t frame_width, size_t frame_height) const
{
    const auto width = static_cast<uint16_t>(frame_width);
    const auto height = static_cast<uint16_t>(frame_height);
    if (region_[2] == 0) {
        return gs_picture_view_of({0, 0, width, height}, width_, height_, GS_CROP);
    }
    uint32_t pixels[4];
    gs_interest_pixels(region_.data(), width, height, pixels);
    return gs_picture_view_of({pixels[0], pixels[1], pixels[2], pixels[3]}, width_, height_, GS_STRETCH);
}

const char *CameraInput::convert(const camera_fb_t &buffer)
{
    RAMAllocator<uint8_t> allocator;
    const gs_pixel_format_t format = buffer.format == PIXFORMAT_GRAYSCALE ? GS_GREY
                                     : buffer.format == PIXFORMAT_YUV422  ? GS_YUV422
                                                                          : GS_RGB565;
    gs_camera_frame_t frame = {buffer.buf, buffer.len, buffer.width, buffer.height, format};
    if (buffer.format == PIXFORMAT_JPEG) {
        const gs_rectangle_t seen = view_of(buffer.width, buffer.height).from;
        int halvings = 0; // the decoder halves up to three times, which saves most of its work
        while (halvings < 3 && seen.width >> (halvings + 1) >= width_ && seen.height >> (halvings + 1) >= height_) {
            ++halvings;
        }
        const size_t width = buffer.width >> halvings, height = buffer.height >> halvings;
        if (decoded_bytes_ != 2 * width * height) {
            allocator.deallocate(decoded_, decoded_bytes_);
            decoded_ = allocator.allocate(2 * width * height);
            decoded_bytes_ = decoded_ ? 2 * width * height : 0;
        }
        if (!decoded_) {
            return NO_RAM;
        }
        // Not jpg2rgb565, which writes as many pixels as a damaged header says.
        esp_jpeg_image_cfg_t job = {};
        job.indata = buffer.buf;
        job.indata_size = buffer.len;
        job.outbuf = decoded_;
        job.outbuf_size = decoded_bytes_;
        job.out_format = JPEG_IMAGE_FORMAT_RGB565;
        job.out_scale = static_cast<esp_jpeg_image_scale_t>(halvings);
        esp_jpeg_image_output_t size = {};
        if (esp_jpeg_decode(&job, &size) != ESP_OK || size.width != width || size.height != height) {
            return "its JPEG is damaged; if this repeats, check the camera's cable";
        }
        frame = {decoded_, decoded_bytes_, width, height, GS_RGB565_LE};
    }
    pixels_ = pixels_ ? pixels_ : allocator.allocate(height_ * width_ * colours_);
    if (!pixels_) {
        return NO_RAM;
    }
    const gs_picture_t picture = {width_, height_, colours_, 1, nullptr, false, false};
    const gs_view_t view = view_of(frame.width, frame.height);
    return gs_picture_read(&picture, &frame, &view, pixels_) ? nullptr : "its frame is incomplete";
}

} // namespace esphome::gossamer_base

#endif
