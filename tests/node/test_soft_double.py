"""The bare port's binary64 in software, against this machine's hardware."""

from __future__ import annotations

import subprocess
from pathlib import Path

from gossamer.native import FIRMWARE, executable

_PROGRAM = r"""
#include <math.h>
#include <stdio.h>

#include "gs_double.h"

static uint64_t draw(void)
{
    static uint64_t state = 1;
    state = state * 6364136223846793005u + 1442695040888963407u;
    return state ^ state >> 32;
}

/* Any bits, or few bits near 1 or near the ends of binary32 and binary64, for ties, cancellation and subnormals. */
static double number(void)
{
    static const double special[] = {0.0, -0.0, 1.0, (double)INFINITY, -(double)INFINITY, (double)NAN};
    static const int exponents[] = {-1074, -1040, -540, -190, -160, -50, -30, 0, 90, 980};
    if (draw() % 4 == 0) {
        return draw() % 4 ? (double_bits_t){.bits = draw()}.value : special[draw() % 6];
    }
    return ldexp((double)((int64_t)draw() >> (10 + draw() % 53)), exponents[draw() % 10]);
}

static bool same(double x, double y)
{
    return isnan(x) ? isnan(y) : (double_bits_t){.value = x}.bits == (double_bits_t){.value = y}.bits;
}

int main(void)
{
    for (int i = 0; i < 500000; ++i) {
        const double a = number(), b = number();
        const int64_t whole = (int64_t)draw() >> draw() % 64;
        if (!same(a + b, __adddf3(a, b)) || !same(a - b, __subdf3(a, b)) || !same(a * b, __muldf3(a, b)) ||
            !same(a / b, __divdf3(a, b)) || !same((double)(float)a, __extendsfdf2(__truncdfsf2(a))) ||
            !same((double)whole, __floatdidf(whole)) || (fabs(a) < 0x1p63 && (int64_t)a != __fixdfdi(a)) ||
            (a < b) != (__ltdf2(a, b) < 0) || (a >= b) != (__gedf2(a, b) >= 0) || (a == b) != (__eqdf2(a, b) == 0) ||
            !isunordered(a, b) != !__unorddf2(a, b)) {
            printf("%a %a %lld", a, b, (long long)whole);
            return 1;
        }
    }
    return 0;
}
"""


def test_it_equals_the_hardware(tmp_path: Path) -> None:
    (tmp_path / "main.c").write_text(_PROGRAM)
    program = executable("soft_double", [tmp_path / "main.c"], ["-O1", f"-I{FIRMWARE / 'port/bare'}", "-lm"])
    done = subprocess.run([program], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
