# A XIAO ESP32S3 Sense that switches a relay module on its pin D1, also while Wi-Fi or Home Assistant is down.
esphome:
  name: relay

packages:
  - !include board.yaml

api:
  reboot_timeout: 0s # A restart would switch the relay off.

wifi:
  reboot_timeout: 0s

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

switch:
  - platform: gpio
    id: lights
    name: Lights
    pin: GPIO2
    restore_mode: ALWAYS_OFF

udp:

gossamer:
  key: !secret fleet_key
  classes: [lights on, lights off]
  typed: true
  microphone: mic
  # With these lines and a light whose id is `led`, say the wake word first, and the command while that light is on.
  # wake_word: hey jarvis
  # on_wake: [light.turn_on: led]
  # on_sleep: [light.turn_off: led]
  on_guess:
    - if:
        condition:
          lambda: return x == "lights on";
        then:
          - switch.turn_on: lights
    - if:
        condition:
          lambda: return x == "lights off";
        then:
          - switch.turn_off: lights
