/* A sum as the C of rules writes it, for test_selection.py. */
#include "gs_rules_sums.h"

float selection_sum(float total, const float *terms, uint32_t first, uint32_t end);

float selection_sum(float total, const float *terms, uint32_t first, uint32_t end)
{
    GS_RULES_SUM_FOR(total, i, first, end)
    {
        GS_RULES_SUM_ADD(total, terms[i]);
    }
    return total;
}
