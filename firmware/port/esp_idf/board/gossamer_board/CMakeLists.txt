# The board that `fleet.board` names: gossamer_board.h. fleet.cmake selects it, and provides its gossamer_pins.h.
# ESP-IDF collects requirements in another process, which sees the environment but no variables.
set(optional $ENV{GOSSAMER_BOARD_COMPONENTS})

idf_component_register(
    SRCS "gossamer_board.c"
    INCLUDE_DIRS "include" "${CMAKE_BINARY_DIR}/gossamer_pins"
    PRIV_REQUIRES esp_driver_gpio esp_driver_i2c ${optional})

if("gossamer_codec" IN_LIST optional)
    target_compile_definitions(${COMPONENT_LIB} PRIVATE GS_HAS_CODEC)
endif()
