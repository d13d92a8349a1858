# A washing machine on a smart plug that Home Assistant knows. The board needs no wiring. Press "Teach running" in each
# phase of one wash, and "Teach finished" a few times from five minutes after it. For a dryer, also press "Teach running"
# in the last minutes of its cooling, and from three minutes later "Teach finished" right after each of several tumbles.
esphome:
  name: washer

packages:
  - !include board.yaml

sensor:
  - platform: homeassistant
    id: power
    entity_id: sensor.washing_machine_power
    unit_of_measurement: W

gossamer:
  key: !secret fleet_key
  classes: [running, finished]
  sensors: [power]
  levels: 2min
  hold: 5min
  transport: none
