"""Turn recordings into one trace per board: `gossamer fleet traces` (docs/fleets/traces.md).

command   the steps below, in order
target    what the traces are for: the sensor, the classes, and the length of a window
finding   the files in folders and zip files, and what their paths say about class and person
cutting   those files as examples of one class each
dealing   which board is taught and judged with which examples
writing   the boards' traces
output    the folder of the traces, which is replaced only if nothing in it would be lost
"""
