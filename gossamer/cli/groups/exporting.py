"""Declare what turns models and experiments into C: `codegen`, and `board bench`, which times it."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from gossamer.cli.groups.trial_arguments import opened
from gossamer.cli.options import (
    PARTED_EXIT,
    Feature,
    ForestLayout,
    Json,
    ModelTarget,
    Overrides,
    Package,
    Precision,
    Target,
)

Node = Annotated[
    str | None,
    typer.Option(
        metavar="N|mean",
        help="Runs only: the node whose weights are exported, and whose data calibrates them, or the mean of all nodes."
        " The mean and the default leave out Byzantine nodes [default: the first].",
        show_default=False,
    ),
]


def codegen(
    context: typer.Context,
    source: Annotated[
        Path | None,
        typer.Argument(
            metavar="MODEL|RUN|EXPERIMENT.toml",
            help="A .tflite model (also as a C array), an .onnx model, a Keras model (.keras, .h5), a tree ensemble"
            " (.joblib, or a file saved by XGBoost or LightGBM), a run folder, or an experiment file.",
            callback=opened,
            show_default=False,
        ),
    ] = None,
    out: Annotated[Path, typer.Option("--out", "-o", metavar="DIR", help="Output folder.")] = Path("generated"),
    name: Annotated[str, typer.Option(help="Prefix of the generated files and functions.")] = "model",
    weights: Annotated[
        int, typer.Option(metavar="8|4|2|1", help="Bits per weight. Below 8, the weights are requantized.")
    ] = 8,
    data: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE.npz",
            help="Inputs x and labels y, used to measure the accuracy lost with fewer bits. With --package: the"
            " example runs x[0]. For trees: the inputs x for --check.",
            show_default=False,
        ),
    ] = None,
    ram_limit: Annotated[
        str | None,
        typer.Option(
            metavar="BYTES",
            help="Maximum arena size, such as 64k or 2M. Layers run row by row where needed to meet it.",
            show_default=False,
        ),
    ] = None,
    flash_limit: Annotated[
        str | None,
        typer.Option(metavar="BYTES", help="Fail if the constants need more flash than this.", show_default=False),
    ] = None,
    psram: Annotated[
        bool, typer.Option("--psram", help="Move tensors to a second arena in PSRAM until --ram-limit is met.")
    ] = False,
    plan: Annotated[
        Path | None,
        typer.Option(metavar="FILE.html", help="Write a chart of the memory plan to this file.", show_default=False),
    ] = None,
    with_core: Annotated[
        bool, typer.Option("--with-core", help="Also write the firmware source files that the model needs.")
    ] = False,
    check_: Annotated[
        bool,
        typer.Option(
            "--check",
            help="Run the generated C, and compare its outputs with TensorFlow Lite Micro, ONNX Runtime or the library"
            " that trained the trees.",
        ),
    ] = False,
    layers: Annotated[
        bool, typer.Option("--layers", help="Like --check, but compare every tensor and report the first that differs.")
    ] = False,
    samples: Annotated[int, typer.Option(min=1, max=100_000, help="Number of random inputs for --check.")] = 100,
    operators: Annotated[bool, typer.Option("--operators", help="List the supported operators and exit.")] = False,
    set_: Overrides = None,
    samples_file: Annotated[
        Path | None,
        typer.Argument(
            metavar="DATA.npz",
            help="Trees only: the same as --data, so that you can write --check DATA.npz.",
            show_default=False,
        ),
    ] = None,
    target: ModelTarget = Target.PORTABLE,
    input_: Annotated[Feature, typer.Option("--input", help="Trees only: the type of the features.")] = Feature.FLOAT32,
    layout: Annotated[
        ForestLayout,
        typer.Option(
            help="Trees only: table is small, code is fast, and index suits shallow trees. auto chooses by size."
        ),
    ] = ForestLayout.AUTO,
    quantize: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE.npz",
            help="First quantize a float32 or uint8 model to int8. The inputs x calibrate the ranges, and the labels y"
            " measure the loss of accuracy.",
            show_default=False,
        ),
    ] = None,
    votes: Annotated[
        bool,
        typer.Option(
            "--votes",
            help="Random forests only: let each tree vote for one class. The code is smaller and faster, but"
            " predictions can change.",
        ),
    ] = False,
    cut: Annotated[
        list[str] | None,
        typer.Option(
            metavar="OPERATOR|TENSOR",
            help="End the model after this operator number or at this tensor. `--cut list` shows the choices. Can be"
            " repeated.",
            show_default=False,
        ),
    ] = None,
    integer_ends: Annotated[
        bool, typer.Option("--integer-ends", help="Remove the float32 conversions at the model's inputs and outputs.")
    ] = False,
    split: Annotated[
        bool, typer.Option("--split", help="With --cut: export both parts, as NAME_head and NAME_tail.")
    ] = False,
    stream: Annotated[
        bool,
        typer.Option(
            "--stream",
            help="Generate a streaming model, which takes only the newest rows of a time window and gives the same"
            " outputs.",
        ),
    ] = False,
    stream_rows: Annotated[
        int | None,
        typer.Option(
            metavar="N", help="With --stream: rows per invocation [default: the fewest possible].", show_default=False
        ),
    ] = None,
    fast_bytes: Annotated[
        str | None,
        typer.Option(
            metavar="BYTES",
            help="ESP32-S3 only: keep this many bytes of constants in internal RAM [default: all, if they fit in 32k].",
            show_default=False,
        ),
    ] = None,
    cores: Annotated[
        int,
        typer.Option(
            metavar="1|2", help="ESP32-S3 with ESP-IDF only: with 2, large layers are split across both cores."
        ),
    ] = 1,
    sdkconfig: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help="Use this ESP-IDF configuration for the time that --check estimates [default: QIO flash, 32 KB cache,"
            " 240 MHz].",
            show_default=False,
        ),
    ] = None,
    json_: Json = False,
    weights_file: Annotated[
        bool, typer.Option("--weights-file", help="Write the constants to NAME_weights.bin, to be loaded at run time.")
    ] = False,
    camera: Annotated[
        str | None,
        typer.Option(
            metavar="RANGE",
            help="Also generate C that converts camera frames to the model's input. RANGE is the pixel range that the"
            " model expects: 0..1, -1..1, 0..255, imagenet or MEAN/STD.",
            show_default=False,
        ),
    ] = None,
    boxes: Annotated[
        str | None,
        typer.Option(
            metavar="fomo|yolov5|yolov8|yolo11",
            help="With --camera: also generate C that decodes the output to bounding boxes.",
            show_default=False,
        ),
    ] = None,
    node: Node = None,
    constant: Annotated[
        list[str] | None,
        typer.Option(
            metavar="INPUT=VALUE",
            help="Replace an input by a constant, such as sr=16000, which also removes the branches that depend on it."
            " Can be repeated.",
            show_default=False,
        ),
    ] = None,
    shape: Annotated[
        list[str] | None,
        typer.Option(
            metavar="INPUT=SHAPE",
            help="The shape of an input that the file leaves open, such as input=1x576. Can be repeated.",
            show_default=False,
        ),
    ] = None,
    precision: Annotated[
        Precision,
        typer.Option(
            help="With --quantize or a run: the type of the activations. auto is int8 if that keeps the accuracy, and"
            " otherwise the fastest mix with int16 and float32, which may change the types of inputs and outputs. With"
            " --weights, the default is int8."
        ),
    ] = Precision.AUTO,
    pin: Annotated[
        list[str] | None,
        typer.Option(
            metavar="LAYER=TYPE",
            help="With --quantize: keep a layer in int8, int16 or float32. LAYER is a name, in which * matches"
            " anything, an operator's number, or a range such as 0-8. Can be repeated.",
            show_default=False,
        ),
    ] = None,
    min_snr: Annotated[
        float | None,
        typer.Option(
            metavar="DB",
            help="With --quantize: exit with 1 if an output channel has a lower signal-to-noise ratio, such as 20.",
            show_default=False,
        ),
    ] = None,
    package: Annotated[
        Package | None,
        typer.Option(
            help="Write an ESP-IDF component or an Arduino library, with an example that runs. It uses the vector unit"
            " on an ESP32-S3, and portable C elsewhere.",
            show_default=False,
        ),
    ] = None,
    labels: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help="The names of the classes, one per line, or as JSON or CSV [default: from the model's metadata].",
            show_default=False,
        ),
    ] = None,
) -> None:
    """Compile a model, a run's result or an experiment to C.

    The model can be a neural network (TensorFlow Lite, ONNX, Keras) or a tree ensemble. From a run folder, a node's
    trained model is exported as a quantized .tflite and C. The exit code is 1 if a check or --min-snr fails, or if
    --precision auto cannot keep the accuracy.
    """
    given = {key.rstrip("_"): value for key, value in locals().items() if _is_typed(context, key)}
    from gossamer.cli import codegen as generating

    if json_ and (operators or cut == ["list"]):
        raise typer.BadParameter("--json reports an export, not a list")
    if operators:
        generating.print_operators()
    elif source is None:
        raise typer.BadParameter("name a model file, a run folder or an experiment's .toml")
    elif not generating.export(source, out, given, samples_file, as_json=json_):
        raise typer.Exit(PARTED_EXIT)


def _is_typed(context: typer.Context, parameter: str) -> bool:
    """Tell whether the command line gives an option that says how to export."""
    source = context.get_parameter_source(parameter)
    is_option = parameter not in ("source", "samples_file", "out", "json_")
    return is_option and source is not None and source.name == "COMMANDLINE"


def bench(
    model: Annotated[Path, typer.Argument(metavar="MODEL", help="A .tflite model.", show_default=False)],
    port: Annotated[
        str | None,
        typer.Option(
            metavar="PATH",
            help="Serial port of a board. Its flash is restored afterwards [default: use the emulator].",
            show_default=False,
        ),
    ] = None,
    out: Annotated[Path, typer.Option("--out", "-o", metavar="FILE", help="Output file for the report.")] = Path(
        "bench.json"
    ),
) -> None:
    """Time a model's layers on a board.

    The measured cycles are shown next to the predicted ones. The exit code is 1 if the outputs differ from the expected
    ones.
    """
    from gossamer.cli import bench as benchmarking

    if not benchmarking.bench(model, port, out):
        raise typer.Exit(PARTED_EXIT)
