# What `pytest --gossamer-fleet-on hil` links into a project: the hooks through which a test presses buttons, cuts the
# radio and plays recordings over USB. No source of the project or of the firmware changes for it.
get_filename_component(firmware "${CMAKE_CURRENT_LIST_DIR}/../../../.." ABSOLUTE)
include("${firmware}/node/sources.cmake")

idf_component_register(
    SRCS gs_hil.c gs_hil_gpio.c gs_hil_line.c gs_hil_player.c
    PRIV_INCLUDE_DIRS
        ${GOSSAMER_NODE_FOLDERS} "${firmware}/fleet" "${firmware}/fleet/include" "${firmware}/port/bare" "${firmware}/port/pc"
    PRIV_REQUIRES gossamer_node esp_driver_gpio esp_driver_usb_serial_jtag esp_timer vfs
    WHOLE_ARCHIVE)
target_compile_options(${COMPONENT_LIB} PRIVATE -Wall -Wextra)

# The linker sends every call of these functions to __wrap_NAME.
set(wrapped
    app_main esp_restart board_light board_is_pressed gossamer_feed_picture
    gs_os_open gs_os_start gs_os_receive gs_os_has_sensor gs_os_on_window
    usb_serial_jtag_driver_install usb_serial_jtag_read_bytes)
list(TRANSFORM wrapped PREPEND "-Wl,--wrap=")
target_link_libraries(${COMPONENT_LIB} INTERFACE ${wrapped})

# The pins of ESP-IDF's drivers and of the board are not the application's, so only its calls are renamed.
set(renamed
    gpio_config gpio_reset_pin gpio_set_direction gpio_set_level gpio_get_level
    gpio_set_intr_type gpio_intr_enable gpio_intr_disable gpio_isr_handler_add gpio_isr_handler_remove)
list(TRANSFORM renamed REPLACE ".+" "\\0=gs_hil_\\0")
include("${CMAKE_CURRENT_LIST_DIR}/../../renaming.cmake")
gossamer_rename_in_application(${renamed})
