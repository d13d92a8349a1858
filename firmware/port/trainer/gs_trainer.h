/* Train and run a classifier on this PC with the core's own arithmetic, many steps in one call (gossamer/fitting).
   Results have the same bits on every machine. Functions return false if the model is invalid or memory runs out. */
#ifndef GS_TRAINER_H
#define GS_TRAINER_H

#include <stdbool.h>
#include <stdint.h>

/* cffi: begin */

/* A model without dropout or frozen layers, and samples for it. */
typedef struct {
    const uint8_t *words;    /* the configuration words of an image; only the model's are read */
    const uint8_t *features; /* as in gs_samples_t, like the next four */
    const uint8_t *labels;
    uint32_t type;
    float scale;
    float offset;
    uint32_t count; /* of samples */
} gs_trainer_data_t;

/* The steps of a training with Adam. */
typedef struct {
    uint32_t steps;
    uint32_t batch;
    const uint32_t *rows; /* [steps][batch], each below `count` */
    const float *rates;   /* [steps] */
    float weight_decay;
    const float *centre;    /* [inputs]: subtracted from every sample */
    uint32_t shards;        /* copies of the model whose logits add up; 1 for an ordinary model */
    const uint8_t *present; /* [steps][shards]: which of several shards take part in a step */
} gs_trainer_plan_t;

/* Train w[shards][parameters] in place. */
bool gs_trainer_train(const gs_trainer_data_t *data, const gs_trainer_plan_t *plan, float *w);

/* Write logits[count][classes], and widen ranges[layers][2], the least and the greatest output of each layer. */
bool gs_trainer_run(const gs_trainer_data_t *data, const float *w, float *logits, float *ranges);

/* cffi: end */

#endif
