/* The header of the component gossamer_strip, which gs_board_pc.c implements for this PC. */
#include "../../esp_idf/board/gossamer_strip/include/gs_strip.h"
