# An MPU-6050 on a washing machine. Press "Teach normal" a few times in each phase of a wash, and "Teach finished" after it.
esphome:
  name: vibration

packages:
  - !include board.yaml

i2c:
  sda: GPIO5
  scl: GPIO6
  frequency: 400kHz

sensor:
  - platform: mpu6050
    update_interval: 20ms
    accel_x: { id: accel_x }
    accel_y: { id: accel_y }
    accel_z: { id: accel_z }

udp:

gossamer:
  key: !secret fleet_key
  classes: [normal, finished]
  sensors: [accel_x, accel_y, accel_z]
  hold: 5min
