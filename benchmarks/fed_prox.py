"""Measure what the method fedprox costs on arrays, against its form with loops and the built-in dpsgd.

Run: python benchmarks/fed_prox.py [--nodes 100] [--rounds 200] [--on native numpy cycles]

All run the digits experiment on one thread, a round each in turn, so that they meet the same load. The figures are
medians of the rounds' CPU time. `Neighbours` is dpsgd as a rule, which shows what rules cost by themselves. The numpy
engine runs a tenth of the nodes. The cycle model of the ESP32-S3 times one call of `see_gradient` in internal RAM.
"""

from __future__ import annotations

import argparse
import statistics
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path

from engines import EXPERIMENT, job_of

from gossamer import toolchain, twin_sim
from gossamer.experiment import load_experiment
from gossamer.native import core_sources
from gossamer.rules import c_source, load
from gossamer.rules.methods import source_of
from gossamer.twin_emu.cycles.board import IN_RAM
from gossamer.twin_emu.cycles.chip import link, run

PLACES = ("native", "numpy", "cycles")
RULES = """from gossamer.rules import Rules, f32, option


class Neighbours(Rules):
    def share(self):
        self.pack(f32(self.peers))
        for place in range(self.peers):
            self.send(place)

    def message_weight(self, field):
        return 1.0 / (1.0 + max(f32(self.peers), field))

    def own_weight(self, others):
        return 1.0 - others


class Loops(Neighbours):
    mu = option(f32, 0.1, low=0.0)

    def see_gradient(self):
        for i in range(self.parameters):
            self.gradient[i] += self.mu * (self.w[i] - self.start[i])
"""
PROGRAM = """#include "gs_board.h"
#include "gs_rules.h"

extern const gs_rules_t gs_rules;
extern float gs_memory_begin[];
static gs_rules_node_t node;

_Noreturn void gs_board_on_fault(const gs_trap_t *trap)
{
    (void)trap;
    gs_board_stop();
}

void measured(void);
__attribute__((noipa)) void measured(void)
{
    gs_rules.policy.see_gradient(&node);
}

int main(void)
{
    static const uint32_t mu = 0x3dcccccd; /* 0.1 */
    float *w = gs_memory_begin, *start = w + PARAMETERS, *gradient = start + PARAMETERS;
    gs_board_init();
    for (uint32_t i = 0; i < 3 * PARAMETERS; ++i) {
        w[i] = (float)i;
    }
    node = (gs_rules_node_t){.parameters = PARAMETERS, .options = &mu, .w = w, .start = start, .gradient = gradient};
    measured();
    for (uint32_t i = 0; i < PARAMETERS * sizeof *w; ++i) {
        gs_board_put(((const uint8_t *)gradient)[i]);
    }
    return 0;
}
"""


def round_times_us(
    policies: Mapping[str, str], engine: str, nodes: int, rounds: int, changes: Sequence[str]
) -> dict[str, float]:
    """Return each policy's median CPU time per node and round."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        places = {}
        for name, policy in policies.items():
            job = job_of(nodes, rounds, EXPERIMENT, [f"policy.name={policy}", *changes])
            places[name] = stack.enter_context(twin_sim.open_place(job, "sim", engine, folder / name, threads=1))
            places[name].start(0)
        seconds: dict[str, list[float]] = {name: [] for name in places}
        for number in range(rounds):
            for name, place in places.items():
                begun = time.process_time()
                place.round(number)
                seconds[name].append(time.process_time() - begun)
    return {name: 1e6 * statistics.median(own) / nodes for name, own in seconds.items()}


def step_cycles(policy: str, parameters: int, folder: Path) -> tuple[int, bytes]:
    """Return the cycles of a class's `see_gradient`, and the gradient that it leaves."""
    (folder / "main.c").write_text(PROGRAM, "utf-8")
    (folder / "rules.c").write_text(c_source(load(policy), None), "utf-8")
    flags = (*toolchain.WIDE_LOADS, f"-DPARAMETERS={parameters}u")
    image = link([folder / "main.c", folder / "rules.c", *core_sources()], folder / "step.elf", flags=flags)
    found = run(image, "measured", IN_RAM)
    return found.invocations[0].counts.cycles, found.written


def main() -> None:
    """Print a line for each policy and place."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, default=100)
    parser.add_argument("--rounds", type=int, default=200)
    parser.add_argument("--set", action="append", default=[], help="change an option of the experiment")
    parser.add_argument("--on", nargs="+", choices=PLACES, default=PLACES)
    chosen = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        file = Path(temporary, "rules.py")
        file.write_text(RULES, "utf-8")
        policies = {"dpsgd": "dpsgd", "Neighbours": f"{file}:Neighbours", "loops": f"{file}:Loops"}
        policies["arrays"] = source_of("fedprox")
        for engine, nodes in ("native", chosen.nodes), ("numpy", max(10, chosen.nodes // 10)):
            if engine in chosen.on:
                times = round_times_us(policies, engine, nodes, chosen.rounds, chosen.set)
                for name, us in times.items():
                    ratios = "".join(f"{us / times[other]:8.3f} x {other}" for other in ("dpsgd", "loops"))
                    print(f"{engine:8}{name:12}{us:8.1f} us a node and round{ratios}")
        if "cycles" in chosen.on:
            parameters = load_experiment(EXPERIMENT, chosen.set).network.parameters
            found = {name: step_cycles(policies[name], parameters, file.parent) for name in ("loops", "arrays")}
            if found["loops"][1] != found["arrays"][1]:
                raise SystemExit("the two forms gave different gradients")
            for name, (cycles, _) in found.items():
                ratio = cycles / found["loops"][0]
                print(f"{'cycles':8}{name:12}{cycles:8} for {parameters} parameters{ratio:8.3f} x loops")


if __name__ == "__main__":
    main()
