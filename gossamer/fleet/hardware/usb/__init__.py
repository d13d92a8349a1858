"""Run a fleet's tests on boards over USB (`pytest --gossamer-fleet-on hil`).

`installing` flashes the test build, and `air` runs the boards side by side in real time. `link` talks to one board,
`packets` separates its messages from the console's text, and `steps` turns a trace into the messages that it plays.
The board's side is firmware/port/esp_idf/hil.
"""
