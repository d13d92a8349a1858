#include "gs_f32_detect.h"

#include <stdbool.h>
#include <string.h>

#include "gs_f32.h"

enum { TOP, LEFT, BOTTOM, RIGHT, SIDES };

typedef struct {
    float *boxes;
    float *classes;
    float *scores;
    uint32_t count;
} found_t;

/* e^x to about 1 ulp of binary64, in which TensorFlow Lite decodes. Beyond the bounds a float is 0 or infinite anyway. */
static double exp_of(double x)
{
    if (!(x >= -300.0 && x <= 300.0)) {
        return x < 0.0 ? 0.0 : x * 0x1p1000;
    }
    const int32_t k = (int32_t)(x * 1.4426950408889634 + (x < 0.0 ? -0.5 : 0.5));
    const double r = (x - k * 0x1.62e42feep-1) - k * 0x1.a39ef35793c76p-33; /* log 2 in two parts */
    double sum = 1.0;
    double coefficient = 1.0;
    for (int32_t n = 13; n > 0; --n) { /* Taylor's series times 13!, whose coefficients are whole */
        coefficient *= n;
        sum = sum * r + coefficient;
    }
    const union {
        uint64_t bits;
        double value;
    } power = {(uint64_t)(k + 1023) << 52};
    return sum / coefficient * power.value;
}

static void decode_axis(const float *encoding, const float *anchor, float centre_scale, float size_scale, float *box)
{
    const float centre = (float)((double)encoding[0] / (double)centre_scale * (double)anchor[2] + (double)anchor[0]);
    const float half = (float)(0.5 * exp_of((double)encoding[2] / (double)size_scale) * (double)anchor[2]);
    box[0] = centre - half;
    box[2] = centre + half;
}

/* The length that two boxes share along the axis of a side. */
static float shared(const float *one, const float *other, int side)
{
    const float begin = one[side] < other[side] ? other[side] : one[side];
    const float end = other[side + 2] < one[side + 2] ? other[side + 2] : one[side + 2];
    return end - begin < 0.0f ? 0.0f : end - begin;
}

static float overlap(const float *one, const float *other)
{
    const float area = (one[BOTTOM] - one[TOP]) * (one[RIGHT] - one[LEFT]);
    const float other_area = (other[BOTTOM] - other[TOP]) * (other[RIGHT] - other[LEFT]);
    if (area <= 0.0f || other_area <= 0.0f) {
        return 0.0f;
    }
    const float both = shared(one, other, TOP) * shared(one, other, LEFT);
    return both / (area + other_area - both);
}

/* The first of the greatest values; NaN is none of them. Returns `count` if there is none. */
static uint32_t best_of(const float *values, uint32_t count)
{
    uint32_t best = count;
    for (uint32_t i = 0; i < count; ++i) {
        best = (best == count ? values[i] == values[i] : values[i] > values[best]) ? i : best;
    }
    return best;
}

/* Put a box behind those that score as well; the worst drops out. Returns false if that is the new one. */
static bool insert(found_t *found, uint32_t room, const float *box, uint32_t label, float score)
{
    uint32_t at = found->count;
    while (at > 0 && found->scores[at - 1] < score) {
        --at;
    }
    if (at == room) {
        return false;
    }
    found->count += found->count < room;
    const uint32_t moved = found->count - 1 - at;
    memmove(found->boxes + SIDES * (at + 1), found->boxes + SIDES * at, SIDES * moved * sizeof(float));
    memmove(found->classes + at + 1, found->classes + at, moved * sizeof(float));
    memmove(found->scores + at + 1, found->scores + at, moved * sizeof(float));
    memcpy(found->boxes + SIDES * at, box, SIDES * sizeof(float));
    found->classes[at] = (float)label;
    found->scores[at] = score;
    return true;
}

void gs_f32_detect(const gs_f32_detect_t *p, const float *encodings, const float *scores, const float *anchors,
                   float *boxes, float *box_classes, float *box_scores, float *count, void *scratch)
{
    found_t found = {boxes, box_classes, box_scores, 0};
    float *const waiting = scratch; /* the scores of this pass; NaN once an anchor has been looked at */
    float *const kept = waiting + p->anchors;
    const uint32_t score_step = p->background + p->classes;
    const uint32_t most = p->per_class ? p->per_class : p->detections;
    memset(boxes, 0, SIDES * p->detections * sizeof(float));
    memset(box_classes, 0, p->detections * sizeof(float));
    memset(box_scores, 0, p->detections * sizeof(float));
    scores += p->background;
    for (uint32_t pass = 0; pass < (p->per_class ? p->classes : 1); ++pass) {
        for (uint32_t i = 0; i < p->anchors; ++i) {
            const float *own = scores + i * score_step;
            waiting[i] = own[p->per_class ? pass : best_of(own, p->classes) % p->classes];
        }
        /* Boxes are decoded only when their turn comes, which for most it never does. */
        for (uint32_t taken = 0; taken < most;) {
            const uint32_t i = best_of(waiting, p->anchors);
            if (i == p->anchors || waiting[i] < p->least_score) {
                break;
            }
            const float score = waiting[i];
            waiting[i] = gs_float_of(GS_CANONICAL_NAN);
            float *box = kept + SIDES * taken;
            decode_axis(encodings + i * p->encoding_step, anchors + 4 * i, p->y_scale, p->h_scale, box + TOP);
            decode_axis(encodings + i * p->encoding_step + 1, anchors + 4 * i + 1, p->x_scale, p->w_scale, box + LEFT);
            bool is_suppressed = false;
            for (uint32_t other = 0; other < taken && !is_suppressed; ++other) {
                is_suppressed = overlap(kept + SIDES * other, box) > p->most_overlap;
            }
            if (is_suppressed) {
                continue;
            }
            const uint32_t label = p->per_class ? pass : best_of(scores + i * score_step, p->classes);
            if (!insert(&found, p->detections, box, label, score)) {
                break;
            }
            ++taken;
        }
    }
    *count = (float)found.count;
}
