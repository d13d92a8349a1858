#include "gs_math.h"

float gs_expf(float x)
{
    return gs_exp(x);
}

float gs_logf(float x)
{
    return gs_log(x);
}

float gs_sqrtf(float x)
{
    return gs_sqrt(x);
}
