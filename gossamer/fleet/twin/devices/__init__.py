"""Set up the simulated device of a board, and compare what its driver delivers (docs/fleets/devices.md).

A microphone is PDM, I2S, or behind an ES7210 or ES8311, and sends the trace divided by the board's `microphone.gain`. A
PDM microphone rounds to 16 bits before that gain, and a camera to its pixel format. A camera's picture fills the
fleet's `region`, or the middle of the frame.

An I2C sensor answers only at its address and on the board's `sensor` pins, and transfers take the time that the bus
clock gives them. The real `board_open` and `board_light` run too, so a board that switches its parts on has no sensor
before `board_open`. On the PC, stand-ins replace the components that set up a codec and an addressable LED; the whole
chip runs the real ones. A button on I2C, as on the CoreS3, is down for as long as the trace says, although the real one
cannot report a long press.
"""
