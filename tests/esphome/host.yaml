# A board on the platform `host`, without its block `gossamer:`. The environment says which board it is.
esphome:
  name: board
  includes: [<fstream>]
  on_boot:
    priority: 1000
    then:
      - lambda: |-
          id(server).set_port(atoi(getenv("API_PORT")));
          id(loopback).set_listen_port(atoi(getenv("UDP_PORT")));
          id(loopback).set_broadcast_port(atoi(getenv("UDP_PORT")));
          if (getenv("BOARD")) id(fleet).set_board(atoi(getenv("BOARD")));

host:

external_components:
  - source: { type: local, path: "${components}" }
  - source: { type: local, path: "${test_components}" }

logger:
  level: INFO

mdns:
  disabled: true

udp:
  id: loopback
  addresses: [127.255.255.255]

api:
  id: server
  reboot_timeout: 0s
  actions:
    - action: play_sound
      variables: { path: string }
      then:
        - lambda: id(mic).play(path);
    - action: play_rows # three floats per row, again and again
      variables: { path: string }
      then:
        - lambda: |-
            std::ifstream file(std::string(path), std::ios::binary);
            id(rows).clear();
            id(place) = 0;
            for (float value; file.read(reinterpret_cast<char *>(&value), sizeof value);) id(rows).push_back(value);
    - action: set_power
      variables: { watts: string }
      then:
        - lambda: id(power).publish_state(atof(std::string(watts).c_str()));
    - action: label
      variables: { name: string }
      then:
        - gossamer.label:
            class: !lambda return name;
            last: 2s
    - action: run_for
      variables: { ms: int }
      then:
        - delay: !lambda return ms;
        - logger.log: { format: The time has passed, level: INFO }
    - action: undo
      then:
        - gossamer.undo:
    - action: forget
      then:
        - gossamer.forget:

globals:
  - { id: rows, type: std::vector<float> }
  - { id: place, type: size_t }

microphone:
  - platform: recording
    id: mic
    sample_rate: 16000

sensor:
  - platform: template
    id: x
    unit_of_measurement: g
    update_interval: 20ms
    lambda: |-
      if (id(rows).empty()) {
        id(y).publish_state(0);
        id(z).publish_state(NAN);
        return 0;
      }
      const float *row = &id(rows)[id(place)];
      id(place) = (id(place) + 3) % id(rows).size();
      id(y).publish_state(row[1]);
      id(z).publish_state(row[2]);
      return row[0];
  - { platform: template, id: power, unit_of_measurement: W, update_interval: never }
  - { platform: template, id: y, unit_of_measurement: g, update_interval: 20ms }
  - { platform: template, id: z, unit_of_measurement: g, update_interval: 20ms }

text_sensor:
  - { platform: template, id: heard, name: Heard }
  - { platform: template, id: listening, name: Listening }

switch:
  - { platform: template, id: lights, name: Lights, optimistic: true }

gossamer_model:
  - model: rows.zip
    sensors: [x, y, z]
    classes: [first, second, third]
    guess: { name: Model guess }
    outputs:
      - { name: Output 0, index: 0 }
      - { name: Output 2, index: 2 }
  - model: from_int16.zip
    sensors: [x, y, z]
    outputs: [{ name: Rounded, index: 0 }, { name: Clamped, index: 1 }]
  - model: to_int16.zip
    sensors: [x, y, z]
    outputs: [{ name: Wide output, index: 1 }]
