/* A linear discriminant of a pool's samples, solved class by class with conjugate gradients (SPEC.md 15.13). It keeps no
   matrix: a turn goes through the samples twice. The result depends only on the set of samples. */
#ifndef GS_DISCRIMINANT_H
#define GS_DISCRIMINANT_H

#include "../../board/gs_given.h"

typedef struct {
    float *weights;   /* of a dense layer: [classes][features], then the biases */
    uint32_t classes; /* that have samples */
} gs_head_t;

typedef struct {
    gs_pool_t *pool;
    gs_head_t heads[2];
    gs_head_t *head; /* that is being solved; the other one answers */
    int8_t *means;   /* [classes][features] of the head that answers, rounded, as bytes less 128 */
    float *centre;   /* [features], as are the next three: the mean of all samples */
    float *residual;
    float *direction;
    float *product;
    float *dots; /* [samples] */
    uint32_t label;
    uint32_t begin; /* the rank of the class's first sample */
    uint32_t end;   /* and of the next class's */
    uint32_t turns; /* that the class may still take */
    float squares;  /* of the residual */
    float enough;   /* so small a value of that ends the class */
    float widest;   /* gap between a class and the centre, in scores */
    uint8_t stage;
} gs_discriminant_t;

size_t gs_discriminant_bytes(const gs_config_t *config, const gs_given_t *given);

/* `memory` has gs_discriminant_bytes, zeroed and aligned to 4. Returns the head that answers, which has learned nothing. */
const gs_head_t *gs_discriminant_open(gs_discriminant_t *solver, gs_pool_t *pool, void *memory);

/* Begin anew. Call it after every change of the ledger's entries. The next piece of work sorts the pool. */
void gs_discriminant_begin(gs_discriminant_t *solver);

/* Do a piece of work: 131,072 products and at most one more turn. Returns the head once it is solved, and NULL before. From
   the next gs_discriminant_begin on, the head that was returned before it is overwritten. */
const gs_head_t *gs_discriminant_work(gs_discriminant_t *solver);

/* Replace the class means by those of the head that was just solved, in one pass over the samples. There is only one set of
   them, so nobody may ask for a distance meanwhile. */
void gs_discriminant_set_means(gs_discriminant_t *solver);

/* 1 - the cosine between a window's features, less 128, and a direction. It is 1 if either has no length. */
float gs_cosine_distance(const uint8_t *features, const int8_t *direction, uint32_t count);

/* The same for the mean of a class. */
float gs_discriminant_distance(const gs_discriminant_t *solver, const uint8_t *features, uint32_t label);

#endif
