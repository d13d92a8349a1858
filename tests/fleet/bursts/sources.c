/* The table of gs_sources.h, for test_sources.py. */
#include "../../../firmware/fleet/learners/bursts/gs_sources.c"

/* Each teacher has its samples and three flags. The class is counted twice, so `out` has its row, and then a doubled one. */
void sources_run(const uint16_t (*teachers)[4], uint32_t count, uint32_t withdrawn, uint32_t (*out)[6])
{
    gs_teacher_share_t shares[8] = {{0}};
    gs_sources_t rows[2] = {{0}};
    for (uint32_t i = 0; i < count; ++i) {
        shares[i] = (gs_teacher_share_t){teachers[i][0], teachers[i][1] != 0, teachers[i][2] != 0, teachers[i][3] != 0};
    }
    for (uint32_t i = 0; i < 2; ++i) {
        rows[0] = gs_sources_count(shares, count, withdrawn, &rows[1]);
        out[i][0] = rows[i].present;
        out[i][1] = rows[i].outlined;
        out[i][2] = rows[i].in_weights;
        out[i][3] = gs_sources_outlined_of_boards(&rows[i]);
        out[i][4] = rows[i].is_tainted;
        out[i][5] = rows[i].is_fragile;
    }
}
