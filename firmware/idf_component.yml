description: "A Gossamer node: decentralized federated learning, equal to its simulation to the bit"
license: Apache-2.0
targets: [esp32s3]
dependencies:
  idf: ">=5.3"
  espressif/mqtt: # a part of ESP-IDF itself before
    version: "^1.0.0"
    rules:
      - if: "idf_version >=6.0"
files: # of this folder, what the component is built of
  exclude: ["**/*"]
  include:
    - CMakeLists.txt
    - node/**/*
    - f32/*
    - q8/*
    - signal/*
    - port/bare/gs_board.h
    - port/bare/gs_flash.*
    - port/esp_idf/components/gossamer_node/**/*
    - port/esp_idf/nvs.example.csv
    - port/esp_idf/partitions.csv
    - port/esp_idf/sdkconfig.*
