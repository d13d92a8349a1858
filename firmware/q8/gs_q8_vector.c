#include "gs_q8_vector.h"

#include "gs_q8_vector_run.h"

void gs_q8_vector(const gs_q8_vector_t *p, const int8_t *in, int8_t *out, int8_t *scratch)
{
    gs_q8_vector_run(p, in, out, scratch);
}
