"""Lower the signal operators between streams and frames, which hold samples from one invocation to the next."""

from __future__ import annotations

from math import prod

from gossamer.codegen.ir import DType, Operator, SignalOptions, Tensor
from gossamer.codegen.lower.calls import Alias, Call, Lowered, Struct, lowers_plain
from gossamer.codegen.lower.signal import chosen_type, state, typed


@lowers_plain("SignalFramer")
def _framer(operator: Operator) -> Lowered:
    ends = typed(operator, [DType.INT16], [DType.INT16, DType.BOOL])
    cut = _frames_fields(operator, operator.output)
    if operator.options_as(SignalOptions)["prefill"]:  # frames end with the newest sample
        span, wait = cut["size"], 0
    else:  # they begin with the very first
        wait = (cut["size"] - 1) // cut["step"]
        span = (wait + 1) * cut["step"]
    fields = {f"cut.{name}": value for name, value in cut.items()} | {"span": span, "wait": wait}
    kept = _held(operator, cut["streams"] * span)
    return Call(operator, "gs_signal_framer", Struct("gs_signal_framer_t", fields), *ends, state=kept)


@lowers_plain("SignalOverlapAdd")
def _overlap_add(operator: Operator) -> Lowered:
    dtype = chosen_type(operator, DType.INT16, DType.FLOAT32)
    ends, cut = typed(operator, [dtype], [dtype]), _frames_fields(operator, operator.input(0))
    struct, held = Struct("gs_signal_frames_t", cut), state(operator, "held", dtype, cut["streams"] * cut["size"])
    return Call(operator, f"gs_signal_overlap_add_{dtype.value}", struct, *ends, state=(held,))


@lowers_plain("SignalDelay")
def _delay(operator: Operator) -> Lowered:
    ends, delay = typed(operator, [DType.INT16], [DType.INT16]), operator.options_as(SignalOptions)["delay_length"]
    if not delay:
        return Alias(operator, operator.input(0), operator.output)
    *streams, size = operator.output.shape
    struct = Struct("gs_signal_delay_t", {"streams": prod(streams), "size": size, "delay": delay})
    return Call(operator, "gs_signal_delay", struct, *ends, in_place=(0,), state=_held(operator, prod(streams) * delay))


@lowers_plain("SignalStacker")
def _stacker(operator: Operator) -> Lowered:
    ends, options = typed(operator, [DType.INT16], [DType.INT16, DType.BOOL]), operator.options_as(SignalOptions)
    fields = {
        "channels": options["num_channels"],
        "rows": operator.output.size // options["num_channels"],
        "wait": options["stacker_right_context"],
        "step": options["stacker_step"],
    }
    kept = _held(operator, operator.output.size)
    return Call(operator, "gs_signal_stacker", Struct("gs_signal_stacker_t", fields), *ends, state=kept)


def _frames_fields(operator: Operator, framed: Tensor) -> dict[str, int]:
    """Return the members of gs_signal_frames_t."""
    *streams, frames, size = framed.shape
    step = operator.options_as(SignalOptions)["frame_step"]
    return {"streams": prod(streams), "frames": frames, "size": size, "step": step}


def _held(operator: Operator, samples: int) -> tuple[Tensor, Tensor]:
    """Make a state of samples and a counter."""
    return state(operator, "held", DType.INT16, samples), state(operator, "counter", DType.UINT32)
