idf_component_register(
    SRCS "main.c" "controls.c" "microphone.c"
    PRIV_REQUIRES gossamer_board gossamer_fleet esp_driver_gpio esp_driver_i2s esp_driver_usb_serial_jtag vfs)
