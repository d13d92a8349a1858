idf_component_register(
    SRCS "main.c" "camera.c" "controls.c"
    PRIV_REQUIRES gossamer_board gossamer_fleet esp_driver_gpio esp_driver_usb_serial_jtag vfs esp_psram)
