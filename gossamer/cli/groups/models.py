"""Declare `gossamer models`, and `fit`, which searches for the best model within a chip's limits."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from gossamer.cli.options import PARTED_EXIT, Commands, Jobs, Json, RayAddress, WorkersEngine

app = typer.Typer(
    cls=Commands, name="models", help="Work with bundled, speech and ESPHome models.", rich_markup_mode=None
)


ModelName = Annotated[
    str, typer.Argument(metavar="NAME", help="A name from `gossamer models list`.", show_default=False)
]
ModelFolder = Annotated[Path, typer.Option("--out", "-o", metavar="DIR", help="Output folder.")]


@app.command("list")
def list_() -> None:
    """List the bundled models."""
    from gossamer.cli.codegen import list_models

    list_models()


@app.command()
def train(name: ModelName, out: ModelFolder = Path("build")) -> None:
    """Retrain a bundled model. Needs TensorFlow."""
    from gossamer.cli.codegen import train_model

    train_model(name, out)


@app.command()
def quantize(name: ModelName, out: ModelFolder = Path("build")) -> None:
    """Convert the output of `train` to int8 .tflite. Needs TensorFlow."""
    from gossamer.cli.codegen import quantize_model

    quantize_model(name, out)


@app.command()
def export(
    name: ModelName,
    out: ModelFolder = Path("generated"),
    check_: Annotated[
        bool, typer.Option("--check", help="Compare the generated C with TensorFlow Lite Micro.")
    ] = False,
) -> None:
    """Compile a bundled model to C."""
    from gossamer.cli.codegen import export_zoo_model

    if not export_zoo_model(name, out, check_):
        raise typer.Exit(PARTED_EXIT)


@app.command()
def esphome(
    model: Annotated[Path, typer.Argument(metavar="MODEL.tflite", help="The model.", show_default=False)],
    out: Annotated[Path, typer.Option("--out", "-o", metavar="FILE.zip", help="Output file.", show_default=False)],
    ram_limit: Annotated[
        str | None,
        typer.Option(
            metavar="BYTES", help="Maximum arena size, such as 64k. Works as in `gossamer codegen`.", show_default=False
        ),
    ] = None,
) -> None:
    """Export a model as one file for ESPHome.

    ESPHome can run the model by itself, or use it as a fleet's backbone if both ends are int8.
    """
    from gossamer.exporting.common import number_of_bytes
    from gossamer.extras.esphome import export_bundle

    print(export_bundle(model, out, number_of_bytes(ram_limit, "--ram-limit")))


@app.command()
def speech(
    corpora: Annotated[
        list[Path],
        typer.Argument(
            metavar="CORPUS",
            help="Folders in the layout of LibriSpeech, Kaldi or Common Voice, or with a folder per word.",
            show_default=False,
        ),
    ],
    out: ModelFolder = Path("speech"),
    dictionary: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="Pronunciations, as in CMUdict. Without them, letters stand for sounds."),
    ] = None,
    noise: Annotated[
        list[Path] | None, typer.Option(metavar="DIR", help="Noise and music to train with. Can be repeated.")
    ] = None,
    without: Annotated[
        str, typer.Option(metavar="WORD,...", help="Keep these words out of training, to test with them later.")
    ] = "",
    commands: Annotated[
        Path | None, typer.Option(metavar="DIR", help="Recordings WORD/SPEAKER_N.wav to set the detection threshold.")
    ] = None,
    talk: Annotated[
        list[Path] | None,
        typer.Option(metavar="DIR", help="Talk and music to set the threshold against false alarms. Can be repeated."),
    ] = None,
    steps: Annotated[int, typer.Option(min=1, help="Training steps; a core does about 4 per second.")] = 10_000,
    seed: Annotated[int, typer.Option(min=0, help="On one machine, the same seed gives the same model.")] = 1,
) -> None:
    """Train a speech model for spoken commands. Needs PyTorch.

    English commands need no training, because a model is built in. Repeat an interrupted command to continue.
    """
    from gossamer.cli.speech import train_speech_model
    from gossamer.extras.speech.request import SpeechRequest

    train_speech_model(SpeechRequest(corpora, out, steps, seed, dictionary, noise or (), without, commands, talk or ()))


def fit(
    source: Annotated[
        Path,
        typer.Argument(
            metavar="DATA|EXPERIMENT.toml|FLEET.toml|FOLDER",
            help="A data file or built-in set, a folder with a folder of pictures per class, an experiment, a fleet"
            " with labelled traces, or a folder with a fleet's journals.",
            show_default=False,
        ),
    ],
    out: Annotated[
        Path | None,
        typer.Option("--out", "-o", metavar="DIR", help="Output folder [default: runs/NAME-fit].", show_default=False),
    ] = None,
    ram: Annotated[
        str | None,
        typer.Option(
            metavar="BYTES",
            help="Limit on RAM, such as 16k: the arena with input and output, or what a fleet's board needs to learn.",
            show_default=False,
        ),
    ] = None,
    flash: Annotated[
        str | None, typer.Option(metavar="BYTES", help="Limit on the int8 model's constants.", show_default=False)
    ] = None,
    ms: Annotated[
        float | None,
        typer.Option(help="Limit on one int8 inference, in milliseconds on the cycle model.", show_default=False),
    ] = None,
    overrides: Annotated[
        list[str] | None,
        typer.Option(
            "--set",
            metavar="KEY=VALUE",
            help="Set an option, such as data.label=kind or model.input=[28,28,1]. Can be repeated.",
        ),
    ] = None,
    seed: Annotated[int, typer.Option(help="The same seed gives the same files.")] = 1,
    effort: Annotated[float, typer.Option(help="Amount of work; 1 is at most about a minute on two cores.")] = 1.0,
    boards: Annotated[
        int, typer.Option(help="Also train an ensemble of this many models, one per board, which vote.")
    ] = 1,
    together: Annotated[
        bool, typer.Option("--together", help="With --boards: train the models jointly, and add their logits.")
    ] = False,
    jobs: Jobs = None,
    engine: WorkersEngine = "local",
    ray_address: RayAddress = None,
    json_: Json = False,
) -> None:
    """Find the best int8 model within limits on RAM, flash and time.

    It writes the model as .tflite and C, its weights, and a report. Repeat an interrupted command to continue. Given a
    folder with a fleet's journals, it tunes the fleet's settings instead.
    """
    from gossamer.cli.fit import run_fit
    from gossamer.fitting.run import FitRequest

    limits = ram, flash, ms
    where = jobs, engine, ray_address
    run_fit(FitRequest(source, out, *limits, tuple(overrides or ()), seed, effort, boards, together, *where), json_)
