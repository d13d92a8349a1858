"""Flash a fleet's boards (`gossamer fleet flash`), and test its ESP-IDF program on real or emulated chips.

Start at `command`, which has the steps of flashing in order. `program` builds the program and checks it against the
fleet and the boards. `plan` decides each board's number and what needs the owner's consent. `writing` writes a board in
an order that survives a pulled cable, and `cable` writes a release into a board's free half. These modules build on
`gossamer.hil.idf`, which runs ESP-IDF and reads what a board holds.

`console` reads a board's log, `monitor` turns typed lines into lessons, and `report` describes a board for a bug
report. `usb` and `emulated` run tests, with a program that `hooked` builds.
"""
