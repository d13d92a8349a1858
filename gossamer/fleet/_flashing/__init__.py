"""Take a fleet's project to running boards: `gossamer fleet flash`.

command      the steps in their order
idf          finds ESP-IDF, and runs idf.py
program      builds the program, and checks it against the fleet and the boards
hooked       builds it with the stand-ins or hooks that tests need
contents     reads what a board holds
sectors      tells which sectors of a board's stores are in use
plan         decides each board's number, and what needs the owner's consent
network      keeps the Wi-Fi and broker settings
broker_name  remembers the boards' name at the broker
writing      writes a board in an order that survives a pulled cable
console      reads a board's log
monitor      turns typed lines into lessons
cable        writes a release into a board's free half
report       describes a board for a bug report
nodes        flashes the ESP-IDF nodes of an experiment with the same parts
node_program builds such a node for a board's module
"""
