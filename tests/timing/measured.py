"""Files of measured figures, written without the product's writer."""

from __future__ import annotations

import json

ORIGIN = {"chip": "esp32s3", "clock_mhz": 240, "firmware": "0.24.0", "boards": 3, "source": "boards"}
COMPUTING = ("training", "sharing", "merging", "inference")


def slower(**factors):
    """Return the keys of a processor that takes so many times the modelled cycles."""
    return {
        key: round(cycles)
        for name, factor in factors.items()
        for key, cycles in ((f"{name}_cycles", factor * 10**6), (f"{name}_modelled_cycles", 10**6))
    }


def heap(less_bytes):
    """Return the keys of a heap that is smaller than the emulator's, and so is its largest block.

    There, static RAM and free heap added up to 391,000 bytes beside an MQTT client of 10,000. Static RAM and the
    largest block added up to 339,271.
    """
    sizes = {"heap_free_bytes": 301_000 - less_bytes, "heap_block_bytes": 239_271 - less_bytes}
    return sizes | {"heap_program_bytes": 100_000}


# The processor is 1.3 times slower, erases take twice as long, and the radio sends 60 kB/s and loses 15 %.
PLANTED = {
    **slower(**dict.fromkeys(COMPUTING, 1.3)),
    "sector_erase_us": 140_000,
    "unicast_kbps": 480.0,
    "unicast_loss_percent": 15.0,
}


def write_measured(folder, name="measured.toml", **keys):
    """Write a file with some figures; None leaves a key out."""
    values = {"format": 1, **ORIGIN, **keys}
    lines = [f"{key} = {json.dumps(value)}\n" for key, value in values.items() if value is not None]
    (folder / name).write_text("".join(lines))
    return folder / name
