dependencies:
  espressif/led_strip: "^3.0.1"
