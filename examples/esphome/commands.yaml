# Spoken commands on a XIAO ESP32S3 Sense. The board knows them at once, and reports them to Home Assistant.
esphome:
  name: commands

packages:
  - !include board.yaml

i2s_audio:
  i2s_lrclk_pin: GPIO42

microphone:
  - platform: i2s_audio
    id: mic
    adc_type: external
    i2s_din_pin: GPIO41
    pdm: true
    bits_per_sample: 16bit
    correct_dc_offset: true

espnow:

wifi:
  power_save_mode: none # a sleeping radio misses ESP-NOW's packets

gossamer:
  key: !secret fleet_key
  classes: [lights on, lights off, blinds]
  typed: true
  say:
    blinds: [open the blinds, blinds up]
  microphone: mic
