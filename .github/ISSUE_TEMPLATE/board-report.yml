name: Report from a real board
description: Tell us what happened on your ESP32-S3. A report that everything worked is as useful as a fault.
title: "Board report: "
body:
  - type: markdown
    attributes:
      value: >-
        Gossamer's firmware is tested on a PC and in emulators, so reports from real boards are what the project needs
        most. Remove passwords and keys from everything that you paste. For a vulnerability, read SECURITY.md first.
  - type: input
    id: board
    attributes:
      label: Board
      description: The product name that is printed on the board, and the text on the module's metal shield.
      placeholder: ESP32-S3-DevKitC-1 with ESP32-S3-WROOM-1 N16R8
    validations:
      required: true
  - type: textarea
    id: check
    attributes:
      label: Output of the board check
      description: >-
        Connect the board over USB, run `gossamer board list --check`, and paste the whole output, even if it ends with
        an error. The check takes about two minutes. It overwrites a part of the flash and then restores it.
      render: text
    validations:
      required: true
  - type: dropdown
    id: firmware
    attributes:
      label: What else did you run on the board?
      multiple: true
      options:
        - An experiment with --on hil
        - A fleet or a node with ESP-IDF
        - The ESPHome components
        - The Arduino or PlatformIO library
        - A model from gossamer codegen
  - type: textarea
    id: outcome
    attributes:
      label: What happened?
      description: >-
        Give the commands, what you expected and what you saw, and the version of ESP-IDF, ESPHome or Arduino.
  - type: textarea
    id: log
    attributes:
      label: The board's log
      render: text
