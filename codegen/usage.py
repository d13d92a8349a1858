"""Tell the user how to call a model: which argument is which, how inputs are normalized, and when to reset it."""

from __future__ import annotations

from collections.abc import Iterator

from gossamer.codegen.camera.picture import picture_of, stated_values
from gossamer.codegen.emit import comment, named_ends
from gossamer.codegen.ir import shape_text
from gossamer.codegen.program import Program


def usage_lines(program: Program) -> Iterator[str]:
    """Yield lines for the export's report."""
    graph = program.graph
    for ends in named_ends(graph):
        for end, tensor in ends.items():
            description = graph.description(tensor)
            if len(ends) > 1:
                yield f"{end:<10}{comment(description.name or tensor.name)}, {shape_text(tensor.shape)}"
            if description.normalization:
                values = stated_values(graph) if tensor in graph.inputs else None
                option = f", which is --camera {values}" if values else ""
                yield f"{end:<10}is normalized as {description.normalization} according to the metadata{option}"
    if program.layout.state_bytes:
        yield (
            f"{'state':<10}{program.layout.state_bytes:>11,} bytes of the arena remember earlier input; "
            f"call {program.settings.name}_reset before each separate window or stream"
        )


def usage_warnings(program: Program, camera: str | None, *, was_quantized: bool) -> Iterator[str]:
    """Yield a warning for each likely cause of wrong answers. `camera` is the value of --camera."""
    graph = program.graph
    name = program.settings.name
    sequences = [one.input(0) for one in graph.operators if one.kind == "UNIDIRECTIONAL_SEQUENCE_LSTM"]
    if any(sequence.size > sequence.shape[-1] for sequence in sequences):
        yield (
            f"the model's LSTM remembers the previous window, unlike an ordinary LSTM of Keras; call {name}_reset "
            f"before each {name}_invoke, unless the model was trained on a continuous stream"
        )
    if (values := stated_values(graph)) is None:
        return
    stated = picture_of(graph, values, program.file)
    metadata = f"the model's metadata, which normalizes pixels as {graph.description(stated.tensor).normalization}"
    if camera is not None and not picture_of(graph, camera, program.file).is_like(stated):
        yield f"--camera {camera} contradicts {metadata}; use --camera {values}"
    elif camera is None and was_quantized and stated.mismatch():
        yield f"the range of the samples of --quantize does not fit {metadata}; normalize them in that way"
