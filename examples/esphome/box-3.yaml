# An ESP32-S3-BOX-3 on which a word of your own starts Home Assistant's voice assistant. The display stays dark.
# The pins and codec settings are those of github.com/esphome/wake-word-voice-assistants.
esphome:
  name: box-3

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
  microphone: mic
  on_guess:
    - voice_assistant.start:
        wake_word: !lambda return x;

udp:

voice_assistant:
  microphone: mic
  media_player: player
  noise_suppression_level: 2
  auto_gain: 31dBFS
  volume_multiplier: 2

# The microphone and the speaker share one I2S bus, which only one of them can use at a time. Checking the state
# repeatedly also resumes listening after an error or a lost connection.
interval:
  - interval: 100ms
    then:
      - if:
          condition:
            or:
              - voice_assistant.is_running:
              - media_player.is_announcing: player
              - media_player.is_playing: player
              - speaker.is_playing: loudspeaker
          then:
            - gossamer.stop_listening:
          else:
            - gossamer.start_listening:

media_player:
  - platform: speaker
    id: player
    name: Speaker
    volume_min: 50%
    volume_max: 80%
    announcement_pipeline: { speaker: loudspeaker, format: FLAC, sample_rate: 48000, num_channels: 1 }
    on_announcement:
      - gossamer.stop_listening: # A speaker that finds the bus busy waits for a second.

i2c: { sda: GPIO8, scl: GPIO18 }

i2s_audio:
  i2s_mclk_pin: GPIO2
  i2s_bclk_pin: GPIO17
  i2s_lrclk_pin: { number: GPIO45, ignore_strapping_warning: true }

audio_adc:
  - { platform: es7210, sample_rate: 16000, bits_per_sample: 16bit }

microphone:
  - platform: i2s_audio
    id: mic
    i2s_din_pin: GPIO16
    adc_type: external
    sample_rate: 16000
    bits_per_sample: 16bit

audio_dac:
  - { platform: es8311, id: codec, sample_rate: 48000, bits_per_sample: 16bit }

speaker:
  - platform: i2s_audio
    id: loudspeaker
    i2s_dout_pin: GPIO15
    dac_type: external
    audio_dac: codec
    channel: left
    sample_rate: 48000
    bits_per_sample: 16bit

switch:
  - platform: gpio
    id: amplifier
    pin: { number: GPIO46, ignore_strapping_warning: true }
    restore_mode: ALWAYS_ON
