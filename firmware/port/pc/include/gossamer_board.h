/* The component gossamer_board, for this PC. Its functions are renamed, so that they take no name from an application that
   does not include them. */
#pragma once
#include <esp_log.h> /* Quotes would prefer the header beside this one to that of another port. */

#include "driver/gpio.h"

#define board_open gs_pc_board_open
#define board_light gs_pc_board_light
#define board_is_pressed gs_pc_board_is_pressed
#define board_start_codec gs_pc_board_start_codec

#include "../../esp_idf/board/gossamer_board/include/gossamer_board.h"
