idf_component_register(
    SRCS "main.c" "sensor.c"
    PRIV_REQUIRES gossamer_board gossamer_fleet esp_driver_gpio esp_driver_i2c esp_driver_usb_serial_jtag)
