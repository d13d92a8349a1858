"""Build and flash the ESP-IDF node, which reaches its broker over Wi-Fi (`gossamer run --on hil --wifi`).

Start at `wireless`, which brings boards to a broker. `nodes` flashes them with the program that `node_program` builds
for each board's module.

Flashing a fleet (`gossamer.fleet.hardware`) shares the other parts. `idf` finds ESP-IDF and runs idf.py. `contents`
reads what a board holds, `sectors` tells which sectors of its stores are in use, and `network` keeps the Wi-Fi and
broker settings.
"""
