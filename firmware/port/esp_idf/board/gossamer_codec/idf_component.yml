dependencies:
  espressif/esp_codec_dev: "~1.5.2"
