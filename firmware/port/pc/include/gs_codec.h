/* The header of the component gossamer_codec, which gs_board_pc.c implements for this PC. */
#include "../../esp_idf/board/gossamer_codec/include/gs_codec.h"
