"""Turn recordings, as loggers and people save them, into traces for boards on this PC (docs/fleets/traces.md).

folders   which files are recordings, and of which board or class
formats   a file as a table; `logs` for what a serial port printed
columns   which column is the time, a channel, a pin or a label; `interleaved` for sensors that take turns
cells     the cells of a block as numbers and classes
times     the time column in milliseconds
counts    readings in the sensor's counts
reading   all of that for one file
rates     the sample rate, and resampling
history   Home Assistant's export, and readings that last until the next
lessons   the boards' traces from recordings that are sorted by class
by_row    the boards' traces from tables in which each row is a sample; `sample_files` reads them as [data] does
media     which files are traces of sound or pictures
sounds    a trace of sound; `audio` decodes it, `tracks` reads its labels
pictures  a trace of pictures, and their decoding
decoders  the optional decoders for what phones record
entries   a file on disk or in a zip file
board     the trace of one board
rows      how a trace is stored while it is in use
"""
