"""Run a fleet's tests on boards over USB: `pytest --gossamer-fleet-on hil`. firmware/port/esp_idf/hil is the other end.

installing  checks the named boards, and gives them the test build
air         runs the boards side by side, in real time
link        talks to one board from its boot until its next reset
packets     separates messages from the console's text
steps       turns a trace into the messages that a board plays
"""
