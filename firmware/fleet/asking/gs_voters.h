/* The models with which boards answer questions: the block VOTERS (SPEC.md 15.18). Board i runs model i. */
#ifndef GS_VOTERS_H
#define GS_VOTERS_H

#include "gs_config.h"

typedef struct {
    uint32_t kind;  /* of their answers: GS_ANSWER_VOTES or GS_ANSWER_LOGITS */
    uint32_t count; /* 0: the image has none */
    gs_model_t model;
    const float *weights; /* [count][model.parameters], in the image */
} gs_voters_t;

/* Returns false if the image has the block and it is not valid. */
bool gs_voters_load(gs_voters_t *voters, const gs_config_t *config);

/* Bytes of an answer's body: GS_ANSWER_... is `kind`. 0: there is no such kind. */
size_t gs_voters_body_bytes(uint32_t kind, uint32_t classes);

/* Write the body of model `number`'s answer. `scratch` has gs_nn_scratch_floats for one sample. */
void gs_voters_answer(const gs_voters_t *voters, const gs_config_t *config, uint32_t number, const uint8_t *features,
                      float *scratch, uint8_t *body);

/* The two likeliest classes of a model, and their probabilities. Of equal logits the lower class comes first. */
typedef struct {
    uint8_t label[2];
    float probability[2];
} gs_best_two_t;

gs_best_two_t gs_voters_best_two(const gs_model_t *model, const float *weights, const gs_config_t *config,
                                 const uint8_t *features, float *scratch);

/* Whether a body names only classes that exist. */
bool gs_voters_is_valid(uint32_t kind, const uint8_t *body, uint32_t classes);

/* Add a valid body to sums[classes]. They are integers, so the order in which answers arrive does not matter. */
void gs_voters_add(uint32_t kind, const uint8_t *body, uint32_t classes, int32_t *sums);

/* The class with the greatest sum of `answers` bodies, the lower one if equal, and its probability. */
uint8_t gs_voters_decide(uint32_t kind, const int32_t *sums, uint32_t classes, uint32_t answers, float *probability);

#endif
