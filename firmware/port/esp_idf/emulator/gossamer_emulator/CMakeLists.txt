# What `gossamer fleet try --on chip` links into a project: stand-ins for the devices that Espressif's QEMU lacks, and
# the virtual time that the boards share. No source of the project or of the firmware changes for it.
get_filename_component(firmware "${CMAKE_CURRENT_LIST_DIR}/../../../.." ABSOLUTE)
include("${firmware}/node/sources.cmake")

idf_component_register(
    SRCS gs_clock.c gs_host.c gs_margins.c gs_os_emulator.c gs_player.c gs_waits.c
        gs_watchdogs.c "${firmware}/port/pc/parts/gs_console.c"
    PRIV_INCLUDE_DIRS
        ${GOSSAMER_NODE_FOLDERS} "${firmware}/fleet" "${firmware}/fleet/include" "${firmware}/port/bare" "${firmware}/port/pc"
    PRIV_REQUIRES esp_driver_gpio esp_driver_i2c esp_driver_i2s esp_driver_usb_serial_jtag esp_timer nvs_flash
    WHOLE_ARCHIVE)
# ESP-IDF 6 warns if a component registers the folders of another.
set(node "${firmware}/port/esp_idf/components/gossamer_node")
target_include_directories(${COMPONENT_LIB} PRIVATE "${node}/src" "${node}/portable")
target_compile_options(${COMPONENT_LIB} PRIVATE -ffp-contract=off -Wall -Wextra -Wno-unused-parameter)

set(devices "${firmware}/port/devices")
file(GLOB device_sources CONFIGURE_DEPENDS "${devices}/*.c")
list(REMOVE_ITEM device_sources "${devices}/gs_camera.c") # It needs the component esp32-camera; see below.
target_sources(${COMPONENT_LIB} PRIVATE gs_devices_chip.c ${device_sources})
target_include_directories(${COMPONENT_LIB} PRIVATE "${devices}" "${CMAKE_BINARY_DIR}/gossamer_pins")
target_compile_definitions(${COMPONENT_LIB} PRIVATE GS_WRAPS_DRIVERS)
set(in_board gpio_config gpio_set_level gpio_get_level)
list(TRANSFORM in_board REPLACE ".+" "\\0=gs_board_\\0")

# The linker sends every call of these functions to __wrap_NAME.
set(wrapped
    app_main esp_log_timestamp esp_restart sleep usleep
    gossamer_feed gossamer_feed_picture
    gs_os_open gs_os_start gs_os_sleep_until_us gs_os_rest gs_os_receive gs_os_has_sensor gs_os_open_sensor gs_os_read
    gs_os_on_label gs_os_on_add gs_os_on_window gs_os_on_round
    gs_settings_load gs_network_listen gs_topics_open
    board_light led_strip_set_pixel led_strip_refresh
    i2c_new_master_bus i2c_master_bus_add_device i2c_master_bus_rm_device i2c_master_bus_reset
    i2c_master_transmit i2c_master_receive i2c_master_transmit_receive i2c_master_probe i2c_master_cmd_begin
    i2s_new_channel i2s_del_channel i2s_channel_init_pdm_rx_mode i2s_channel_init_std_mode
    i2s_channel_register_event_callback i2s_channel_enable i2s_channel_disable i2s_channel_read
    esp_camera_init esp_camera_deinit esp_camera_fb_get esp_camera_fb_return esp_camera_sensor_get
    usb_serial_jtag_driver_install usb_serial_jtag_vfs_use_driver usb_serial_jtag_read_bytes)
list(TRANSFORM wrapped PREPEND "-Wl,--wrap=")
target_link_libraries(${COMPONENT_LIB} INTERFACE ${wrapped})

# ESP-IDF's own code must keep the real form of the functions in port/pc/rtos. So the compiler renames them to
# gs_virtual_NAME in the application, and renames a few in the firmware.
file(GLOB shared_sources CONFIGURE_DEPENDS "${firmware}/port/pc/rtos/*.c")
target_sources(${COMPONENT_LIB} PRIVATE ${shared_sources})
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${shared_sources})
foreach(source IN LISTS shared_sources)
    file(READ "${source}" text)
    string(REGEX MATCHALL "GS_VIRTUAL\\([A-Za-z0-9_]+" names "${text}")
    list(APPEND in_application ${names})
endforeach()
list(REMOVE_DUPLICATES in_application)
list(TRANSFORM in_application REPLACE "GS_VIRTUAL\\((.+)" "\\1=gs_virtual_\\1")
set(in_firmware
    xTaskGetTickCount vTaskDelay xTaskDelayUntil vTaskDelete xQueueReceive ulTaskGenericNotifyTake xEventGroupWaitBits)
list(TRANSFORM in_firmware REPLACE ".+" "\\0=gs_virtual_\\0")
foreach(name esp_timer_get_time xTaskCreatePinnedToCore xQueueSemaphoreTake)
    list(APPEND in_firmware "${name}=gs_firmware_${name}")
endforeach()

include("${CMAKE_CURRENT_LIST_DIR}/../../renaming.cmake")
gossamer_rename_in_application(${in_application})
idf_build_get_property(components BUILD_COMPONENTS)
foreach(component IN LISTS components)
    if(component MATCHES "esp32-camera$")
        target_sources(${COMPONENT_LIB} PRIVATE "${devices}/gs_camera.c")
        idf_component_optional_requires(PRIVATE ${component})
    elseif(component STREQUAL "gossamer_board")
        gossamer_rename_in(${component} ${in_board} vTaskDelay=gs_virtual_vTaskDelay)
    elseif(component MATCHES "^gossamer_(fleet|node)$")
        gossamer_rename_in(${component} ${in_firmware})
    endif()
endforeach()
