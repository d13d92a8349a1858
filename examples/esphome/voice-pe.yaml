# A Home Assistant Voice PE on which a word of your own starts the voice assistant. The ring is lit while the assistant
# runs; the dial and the button do nothing. The pins are those of github.com/esphome/home-assistant-voice-pe.
# Start the device with its original firmware once before, because that installs the program of its XMOS audio chip.
esphome:
  name: voice-pe
  on_boot:
    # The XMOS chip filters the microphones and clocks both I2S buses. It starts after a pulse on its reset pin.
    - output.turn_on: xmos_reset
    - delay: 10ms
    - output.turn_off: xmos_reset
    - delay: 3s
    # After a reset, its channel 1 has only echo cancellation. Add noise suppression, as the original firmware does.
    - lambda: |-
        const uint8_t message[] = {0xf1, 0x40, 1, 3};  // Resource, command, length and stage.
        if (id(xmos).write(message, sizeof message) != i2c::ERROR_OK) {
          ESP_LOGE("xmos", "The audio chip does not answer; start the original firmware once");
        }
    - output.turn_on: amplifier

packages:
  - !include board.yaml

esp32:
  flash_size: 16MB

psram:
  mode: octal
  speed: 80MHz

gossamer:
  key: !secret fleet_key
  classes: [hey luna]
  typed: true
  microphone: { microphone: mic, channels: 1, gain_factor: 4 } # The original wake word uses this channel too.
  on_guess:
    - voice_assistant.start:
        wake_word: !lambda return x;

udp:

voice_assistant:
  microphone: { microphone: mic, channels: 0 }
  media_player: player

# The speaker has its own bus, so the board listens during music, but not during a conversation or while it is muted.
binary_sensor:
  - platform: gpio
    id: muted
    name: Muted
    pin: { number: GPIO3, ignore_strapping_warning: true }
  - platform: template
    id: in_conversation
    condition:
      voice_assistant.is_running:
    on_press:
      - light.turn_on: { id: ring, brightness: 40% }
    on_release:
      - light.turn_off: ring

interval:
  - interval: 100ms
    then:
      - if:
          condition:
            or:
              - binary_sensor.is_on: in_conversation
              - binary_sensor.is_on: muted
          then:
            - gossamer.stop_listening:
          else:
            - gossamer.start_listening:

media_player:
  - platform: speaker
    id: player
    name: Speaker
    volume_min: 40%
    volume_max: 85%
    announcement_pipeline: { speaker: resampled, format: FLAC, sample_rate: 48000, num_channels: 2 }

i2c: { sda: GPIO5, scl: GPIO6, frequency: 400kHz }

i2c_device: { id: xmos, address: 0x42 }

i2s_audio:
  - { id: microphone_bus, i2s_bclk_pin: GPIO13, i2s_lrclk_pin: GPIO14 }
  - { id: speaker_bus, i2s_bclk_pin: GPIO8, i2s_lrclk_pin: GPIO7 }

microphone:
  - platform: i2s_audio
    id: mic
    i2s_audio_id: microphone_bus
    i2s_mode: secondary
    i2s_din_pin: GPIO15
    adc_type: external
    channel: stereo
    sample_rate: 16000
    bits_per_sample: 32bit

audio_dac:
  - { platform: aic3204, id: codec }

speaker:
  - platform: i2s_audio
    id: loudspeaker
    i2s_audio_id: speaker_bus
    i2s_mode: secondary
    i2s_dout_pin: GPIO10
    dac_type: external
    audio_dac: codec
    channel: stereo
    sample_rate: 48000
    bits_per_sample: 32bit
  - { platform: resampler, id: resampled, output_speaker: loudspeaker, sample_rate: 48000, bits_per_sample: 16 }

output:
  - { platform: gpio, id: xmos_reset, pin: GPIO4 }
  - { platform: gpio, id: amplifier, pin: GPIO47 }

power_supply:
  - id: ring_power
    pin: { number: GPIO45, ignore_strapping_warning: true }

light:
  - platform: esp32_rmt_led_strip
    id: ring
    pin: GPIO21
    chipset: WS2812
    rgb_order: GRB # Newer versions of ESPHome call this channel_colors.
    num_leds: 12
    power_supply: ring_power
    default_transition_length: 0s
