# An MPU-6050 on a pump, a fan or a motor. Run the machine in all of its normal states for the first four minutes.
# Guess then shows `normal`, `changed` or `louder`. Press "Teach normal" to accept a change.
esphome:
  name: machine

packages:
  - !include board.yaml

i2c:
  sda: GPIO5
  scl: GPIO6
  frequency: 400kHz

gossamer:
  key: !secret fleet_key
  accelerometer:
