/* Ranking on processors with vectors, which have memory for a second copy of the order.

   Keys are floats that are not negative, and are compared by their bits. Of equal keys, the lower number ranks first.
   `room` has a word for each key. */
#ifndef GS_RANK_LANES_H
#define GS_RANK_LANES_H

#include <stdint.h>

#include "../base/gs_lane_count.h"

#if GS_LANES > 1
/* Fill order[count] with the numbers of keys[count], the greatest key first. */
void gs_rank_lanes_sort(const float *keys, uint32_t count, uint32_t *order, uint32_t *room);

/* Write the first `top` numbers of that order, 0 < top <= count, in ascending order. The rest of order[count] is undefined. */
void gs_rank_lanes_select(const float *keys, uint32_t count, uint32_t top, uint32_t *order, uint32_t *room);

/* Sort distinct numbers[count], which are below `end`, in ascending order. */
void gs_rank_lanes_ascend(uint32_t *numbers, uint32_t count, uint32_t end, uint32_t *room);
#endif

#endif
