# What the examples share: an ESP32-S3 on Wi-Fi, in Home Assistant, with Gossamer's components.
esp32:
  variant: esp32s3
  flash_size: 8MB
  flash_mode: qio # Models load from the flash almost twice as fast as with the default, dio.
  framework:
    type: esp-idf

external_components:
  - source:
      type: local
      path: ../../firmware/port/esphome/components

wifi:
  ssid: !secret wifi_ssid
  password: !secret wifi_password

api:
  encryption:
    key: !secret api_key

ota:
  - platform: esphome
    password: !secret ota_password

logger:
  level: INFO
