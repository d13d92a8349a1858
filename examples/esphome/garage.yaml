# The camera of a XIAO ESP32S3 Sense, facing a garage door. Teach each class with and without the car.
# Make the backbone first: gossamer fleet backbone pictures -o eye.zip
esphome:
  name: garage

packages:
  - !include board.yaml

psram:
  mode: octal

i2c:
  id: camera_bus
  sda: GPIO40
  scl: GPIO39

esp32_camera:
  id: eye
  name: Camera
  resolution: 320x240
  i2c_id: camera_bus
  external_clock: { pin: GPIO10, frequency: 20MHz }
  data_pins: [GPIO15, GPIO17, GPIO18, GPIO16, GPIO14, GPIO12, GPIO11, GPIO48]
  vsync_pin: GPIO38
  href_pin: GPIO47
  pixel_clock_pin: GPIO13

gossamer:
  key: !secret fleet_key
  classes: [open, closed] # the night is unknown until you teach each class at night
  camera: eye
  backbone: eye.zip
  # region: [40, 50, 25, 20] # for a small gate: left, top, width and height, in percent of the frame
  transport: none # another camera sees another door
