"""What the instructions of the ESP32-S3's vector unit do, read once more, in numpy.

Where an instruction does two things, it reads all operands first. Low bits of addresses do not count; a step is added
to the address as it was.
"""

from __future__ import annotations

import numpy as np


def saturate(values, bits):
    return np.clip(np.asarray(values, np.int64), -(1 << bits - 1), (1 << bits - 1) - 1)


def shifted(values, count, bits):
    """Real chips give 0 where all bits are shifted out, for negative values, too."""
    return np.asarray(values, np.int64) >> count if count < bits else np.zeros_like(values, np.int64)


def signed(value, bits):
    value = int(value) & (1 << bits) - 1
    return value - (value >> bits - 1 << bits)


def rounded(values, register, bits):
    """The last operand 1: chips add half of the whole register to what is not negative, and subtract it elsewhere."""
    half = signed(register, 32) >> 1
    half = (half & (1 << bits - 1) - 1) - ((half < 0) << bits - 1)
    return np.array([signed(v + half if v >= 0 else v - half, bits) for v in map(int, np.atleast_1d(values))], np.int64)


class Chip:
    """Registers and a memory that begins at address `base`, a multiple of 16."""

    def __init__(self, q, qacc, accx, sar, sar_byte, a, f, memory, base):
        self.q, self.qacc, self.accx = np.array(q, np.int8).reshape(8, 16), int(qacc), int(accx)
        self.sar, self.sar_byte, self.a, self.f = int(sar), int(sar_byte), [int(x) for x in a], [int(x) for x in f]
        self.memory, self.base = bytearray(memory), base

    # QACC as lanes of 20 or 40 bits, vectors as elements of 1, 2 or 4 bytes.

    def lanes(self, bits):
        return np.array([signed(self.qacc >> bits * i, bits) for i in range(320 // bits)], np.int64)

    def set_lanes(self, values, bits):
        self.qacc = sum((int(value) & (1 << bits) - 1) << bits * i for i, value in enumerate(values))

    def get(self, register, size=1):
        return self.q[register].view(f"<i{size}").astype(np.int64)

    def put(self, register, values, size=1):
        self.q[register] = np.asarray(values, np.int64).astype(f"<i{size}").view(np.int8)

    def fetch(self, address, size):
        start = (self.a[address] & -size) - self.base
        return bytes(self.memory[start : start + size])

    def keep(self, address, data):
        start = (self.a[address] & -len(data)) - self.base
        self.memory[start : start + len(data)] = data

    def step(self, address, by):
        self.a[address] = self.a[address] + by & 0xFFFFFFFF

    # Instructions by what their names are made of.

    def run(self, name, operands):
        """Do one instruction; operands are numbers, in the order in which they are written."""
        stem, moves, step = name.removeprefix("ee."), None, None
        for tail in (".ld.ip", ".ld.xp", ".ld.incp", ".ldbc.incp"):
            if stem.endswith(tail) and stem.startswith(("v", "src")):
                stem, moves = stem.removesuffix(tail), tail
        if moves is None:
            self.single(stem, operands)
            return
        target, address, *rest = operands
        data = np.frombuffer(self.fetch(address, 1 if "bc" in moves else 16), np.int8)
        step = {".ld.incp": 16, ".ldbc.incp": 1}.get(moves)
        if step is None:
            number, *rest = rest
            step = self.a[number] if "xp" in moves else number
        if stem == "src.q":
            rest = [rest[0], *rest]
        self.single(stem, rest)
        self.step(address, step)
        self.q[target] = data

    def single(self, name, o):
        words = name.split(".")
        if name in MOVES:
            MOVES[name](self, o)
        elif words[0] in ("vld", "vst", "ld", "st") and "qacc" not in name and "accx" not in name:
            self.move(words, o)
        elif "qacc_" in name:  # ee.ld.qacc_l.h.32.ip
            first = {"qacc_l.l": 0, "qacc_l.h": 16, "qacc_h.l": 20, "qacc_h.h": 36}[".".join(words[1:3])]
            data, size = bytearray(self.qacc.to_bytes(40, "little")), int(words[3]) // 8
            if words[0] == "st":
                self.keep(o[0], data[first : first + size])
            else:
                data[first : first + size] = self.fetch(o[0], size)
                self.qacc = int.from_bytes(data, "little")
            self.step(o[0], o[1])
        elif words[0] == "vmulas":
            size = int(words[1][1:]) // 8
            products = self.get(o[0], size) * self.get(o[1], size)
            if words[2] == "accx":
                self.accx = int(saturate(self.accx + products.sum(), 40))
            else:
                self.set_lanes(saturate(self.lanes(20 * size) + products, 20 * size), 20 * size)
        elif words[0] == "srcmb":
            size = int(words[1][1:]) // 8
            lanes, word = self.lanes(20 * size), self.a[o[1]]
            lanes = rounded(lanes, word, 20 * size) if o[2] else lanes
            lanes = shifted(lanes, word & (31 if size == 1 else 63), 20 * size)
            self.set_lanes(lanes, 20 * size)
            self.put(o[0], saturate(lanes, 8 * size), size)
        elif words[0] in ("vzip", "vunzip"):
            size = int(words[1]) // 8
            both = self.q[o[:2]].reshape(-1, size)
            both = (
                both.reshape(2, -1, size).swapaxes(0, 1)
                if words[0] == "vzip"
                else both.reshape(-1, 2, size).swapaxes(0, 1)
            )
            self.q[o[0]], self.q[o[1]] = both.reshape(2, 16).copy()
        else:
            size = int(words[1][1:]) // 8
            x, y = self.get(o[1], size), self.get(o[2], size)
            self.put(o[0], PAIRS[words[0]](self, x, y, 8 * size), size)

    def move(self, words, o):
        """Load or store a vector or its half: vld.128.ip, vld.l.64.xp, ld.128.usar.ip."""
        register, address, step = o
        first, size = (8 if "h" in words else 0), int(next(word for word in words if word.isdigit())) // 8
        by = self.a[step] if words[-1] == "xp" else step
        if "usar" in words:
            self.sar_byte = self.a[address] & 15
        if words[0] == "vst":
            self.keep(address, self.q[register].tobytes()[first : first + size])
        else:
            self.q[register, first : first + size] = np.frombuffer(self.fetch(address, size), np.int8)
        self.step(address, by)


PAIRS = {
    "vadds": lambda c, x, y, bits: saturate(x + y, bits),
    "vsubs": lambda c, x, y, bits: saturate(x - y, bits),
    "vmax": lambda c, x, y, bits: np.maximum(x, y),
    "vmin": lambda c, x, y, bits: np.minimum(x, y),
    "vmul": lambda c, x, y, bits: shifted(x * y, c.sar, 2 * bits),
}


def _floats(chip, o, step, store):
    for number, register in enumerate(reversed(o[:4])):
        start = (chip.a[o[4]] & -16) - chip.base + 4 * number
        if store:
            chip.memory[start : start + 4] = chip.f[register].to_bytes(4, "little")
        else:
            chip.f[register] = int.from_bytes(chip.memory[start : start + 4], "little")
    chip.step(o[4], step)


def _broadcast(chip, o):
    chip.q[o[0]] = np.frombuffer(chip.fetch(o[1], 1), np.int8)
    chip.step(o[1], o[2] if len(o) > 2 else 0)


def _shift_accx(chip, o):
    word = chip.a[o[1]]
    value = rounded(chip.accx, word, 40)[0] if o[2] else chip.accx
    chip.accx = int(shifted(value, word & 63, 40))
    chip.a[o[0]] = int(saturate(chip.accx, 32)) & 0xFFFFFFFF


def _join(chip, o, shift_register=False):
    both = np.concatenate([chip.q[o[1]], chip.q[o[2]]])
    if shift_register:
        chip.q[o[1]] = chip.q[o[2]]
    chip.q[o[0]] = both[chip.sar_byte :][:16]


def _load_accx(chip, o):
    chip.accx = signed(int.from_bytes(chip.fetch(o[0], 8), "little"), 40)
    chip.step(o[0], o[1])


def _store_accx(chip, o):
    chip.keep(o[0], (chip.accx & (1 << 40) - 1).to_bytes(8, "little"))
    chip.step(o[0], o[1])


def _left(chip, o):
    words = chip.get(o[1], 4)
    chip.put(o[0], words << chip.sar if chip.sar < 32 else saturate(words << 31, 32), 4)


def _set(name, value):
    return lambda chip, o: setattr(chip, name, value(chip, o))


def _scaled(chip, o, size=1):
    products = chip.get(o[0], size) * int(chip.get(o[1], size)[o[2]])
    chip.set_lanes(saturate(chip.lanes(20 * size) + products, 20 * size), 20 * size)


MOVES = {
    "ldf.128.ip": lambda c, o: _floats(c, o, o[5], store=False),
    "ldf.128.xp": lambda c, o: _floats(c, o, c.a[o[5]], store=False),
    "stf.128.ip": lambda c, o: _floats(c, o, o[5], store=True),
    "stf.128.xp": lambda c, o: _floats(c, o, c.a[o[5]], store=True),
    "vldbc.8": _broadcast,
    "vldbc.8.ip": _broadcast,
    "ld.accx.ip": _load_accx,
    "st.accx.ip": _store_accx,
    "movi.32.a": lambda c, o: c.a.__setitem__(o[1], int(c.get(o[0], 4)[o[2]]) & 0xFFFFFFFF),
    "movi.32.q": lambda c, o: c.q[o[0]].view("<u4").__setitem__(o[2], c.a[o[1]]),
    "zero.accx": _set("accx", lambda c, o: 0),
    "zero.qacc": _set("qacc", lambda c, o: 0),
    "zero.q": lambda c, o: c.put(o[0], np.zeros(16)),
    "mov.s8.qacc": lambda c, o: c.set_lanes(c.get(o[0]), 20),
    "mov.s16.qacc": lambda c, o: c.set_lanes(c.get(o[0], 2), 40),
    "andq": lambda c, o: c.put(o[0], c.q[o[1]] & c.q[o[2]]),
    "orq": lambda c, o: c.put(o[0], c.q[o[1]] | c.q[o[2]]),
    "xorq": lambda c, o: c.put(o[0], c.q[o[1]] ^ c.q[o[2]]),
    "notq": lambda c, o: c.put(o[0], ~c.q[o[1]]),
    "vsmulas.s8.qacc": _scaled,
    "vsmulas.s16.qacc": lambda c, o: _scaled(c, o, 2),
    "srs.accx": _shift_accx,
    "src.q": _join,
    "src.q.qup": lambda c, o: _join(c, o, shift_register=True),
    "vsl.32": _left,
    "mulsh": lambda c, o: c.a.__setitem__(o[0], signed(c.a[o[1]], 32) * signed(c.a[o[2]], 32) >> 32 & 0xFFFFFFFF),
    "muluh": lambda c, o: c.a.__setitem__(o[0], c.a[o[1]] * c.a[o[2]] >> 32),
    "salt": lambda c, o: c.a.__setitem__(o[0], int(signed(c.a[o[1]], 32) < signed(c.a[o[2]], 32))),
    "saltu": lambda c, o: c.a.__setitem__(o[0], int(c.a[o[1]] < c.a[o[2]])),
    "rur.accx_0": lambda c, o: c.a.__setitem__(o[0], c.accx & 0xFFFFFFFF),
    "rur.accx_1": lambda c, o: c.a.__setitem__(o[0], c.accx >> 32 & 255),
    "rur.sar_byte": lambda c, o: c.a.__setitem__(o[0], c.sar_byte),
    "wur.sar_byte": _set("sar_byte", lambda c, o: c.a[o[0]] & 15),
}
