#include "gs_front.h"

float gs_front_sum(const float *values, uint32_t count)
{
    float sum = 0.0f;
    for (uint32_t i = 0; i < count; ++i) {
        sum = sum + values[i];
    }
    return sum;
}

float gs_front_remove_mean(float *values, uint32_t count)
{
    const float mean = gs_front_sum(values, count) / (float)count;
    float squares = 0.0f;
    for (uint32_t i = 0; i < count; ++i) {
        values[i] = values[i] - mean;
        squares = squares + values[i] * values[i];
    }
    return squares / (float)count;
}

/* Decimation in time. */
void gs_front_transform(const float *cosine, const float *sine, uint32_t count, float *re, float *im)
{
    for (uint32_t half = 1, stride = count / 2; half < count; half *= 2, stride /= 2) {
        for (uint32_t k = 0; k < half; ++k) {
            const float c = cosine[k * stride];
            const float s = sine[k * stride];
            for (uint32_t i = k; i < count; i += 2 * half) {
                const uint32_t j = i + half;
                const float x = c * re[j] - s * im[j];
                const float y = c * im[j] + s * re[j];
                const float re_i = re[i];
                const float im_i = im[i];
                re[j] = re_i - x;
                im[j] = im_i - y;
                re[i] = re_i + x;
                im[i] = im_i + y;
            }
        }
    }
}

/* A build for one fleet names its front end, so that the linker drops the others. */
#ifdef GS_ONLY_FRONT
#define FRONT_ENTRY(NAME, name) [GS_FRONT_##NAME] = GS_FRONT_##NAME == GS_ONLY_FRONT ? &gs_front_end_##name : NULL,
#else
#define FRONT_ENTRY(NAME, name) [GS_FRONT_##NAME] = &gs_front_end_##name,
#endif
static const gs_front_t *const fronts[] = {GS_EACH_FRONT(FRONT_ENTRY)};

const gs_front_t *gs_front_get(uint32_t number)
{
    return number < sizeof fronts / sizeof *fronts ? fronts[number] : NULL;
}

const char *gs_front_refusal(const gs_fleet_config_t *fleet, const gs_backbone_t *backbone)
{
    const gs_front_plan_t plan = fronts[fleet->front]->plan(fleet);
    if (plan.backbone_inputs == 0) {
        return NULL;
    }
    if (!backbone || !backbone->run) {
        return "the image needs a backbone, but this program has none; run `gossamer fleet flash`, or build it with "
               "-DGOSSAMER_BACKBONE";
    }
    if (backbone->crc != fleet->backbone_crc || backbone->inputs != plan.backbone_inputs ||
        backbone->outputs + plan.other_features != fleet->features) {
        return "this program and the image have different backbones; build and flash both from the same "
               "`gossamer fleet build`";
    }
    return NULL;
}

uint32_t gs_front_room(const gs_fleet_config_t *fleet)
{
    return fronts[fleet->front]->plan(fleet).room_floats;
}

float gs_front_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                    uint8_t *features)
{
    return fronts[fleet->front]->read(fleet, readings, oldest, room, features);
}
