"""Use one extra as a user would: python uses_of_extras.py EXTRA.

scripts/check_extras.py runs this in an empty folder, with a Python that has only Gossamer's wheel and that extra,
or the extras that its INSTALLED_WITH names.
"""

import os
import subprocess
import sys
from pathlib import Path

import numpy as np

import gossamer as gs

PROGRAMS = Path(sys.executable).parent
RUN = "run mine/experiment.toml --set experiment.rounds=2 --set experiment.nodes=6"
X = np.random.default_rng(0).normal(size=(200, 4)).astype(np.float32)
Y = (X[:, 0] > 0).astype(np.int64)


def gossamer(arguments, **variables):
    done = subprocess.run(
        [PROGRAMS / "gossamer", *arguments.split()], env=os.environ | variables, capture_output=True, text=True
    )
    assert done.returncode == 0 and "Traceback" not in done.stderr, done.stdout + done.stderr
    return done.stdout + done.stderr


def use_base():
    gossamer(f"{RUN} --engine numpy --out first")
    gossamer(f"{RUN} --on host --equal-to first")


def use_dev():
    Path("test_mine.py").write_text("def test(): import ai_edge_litert.interpreter, onnx, playwright.sync_api\n")
    subprocess.run([PROGRAMS / "pytest", "-n1", "--timeout=600", "test_mine.py"], check=True)


def use_docs():
    Path("docs").mkdir()
    Path("docs", "index.md").write_text("# Mine\n")
    Path("mkdocs.yml").write_text("site_name: Mine\n")
    subprocess.run([PROGRAMS / "zensical", "build", "-f", "mkdocs.yml"], check=True)
    assert Path("site/index.html").is_file()


def use_check():
    model = Path(gs.__file__).parent / "models/zoo/digits_mlp/digits_mlp_int8.tflite"
    assert "tflite-micro" in gossamer(f"codegen {model} --check")


def use_cc():
    gossamer(f"{RUN} --engine native", PATH=str(PROGRAMS), CC="")  # No other compiler can be found.


def use_tf():
    import keras
    import tf_keras

    for library, file in (keras, "new.keras"), (tf_keras, "old.h5"):
        library.Sequential([library.Input((4,)), library.layers.Dense(2)]).save(file)
        gossamer(f"codegen {file} --out {file}-c")
        assert Path(f"{file}-c/model.c").is_file()


def use_torch():
    import torch

    gs.export(torch.nn.Sequential(torch.nn.Linear(4, 3), torch.nn.ReLU(), torch.nn.Linear(3, 2)), X[:1], out="c")
    assert Path("c/model.c").is_file()


def use_onnx():
    import onnx

    text = """<ir_version: 10, opset_import: ["" : 20]>
    mine (float[1, 2] x) => (float[1, 2] y) <float[2, 2] w = {1, 2, 3, 4}> { y = MatMul(x, w) }"""
    onnx.save(onnx.parser.parse_model(text), "mine.onnx")
    said = gossamer("codegen mine.onnx --check")
    assert "ONNX Runtime" in said and "not compared with ONNX Runtime" not in said


def use_forests():
    import lightgbm
    import xgboost

    np.savez("data.npz", x=X, y=Y)
    xgboost.XGBClassifier(n_estimators=3).fit(X, Y).save_model("xgboost.json")
    lightgbm.LGBMClassifier(n_estimators=3).fit(X, Y).booster_.save_model("lightgbm.txt")
    for file in "xgboost.json", "lightgbm.txt":
        gossamer(f"codegen {file} --out {file}-c --check data.npz")


def use_zoo():
    from gossamer import models

    assert models.load("mnist").classes == 10 and models.load("basic_motions").classes == 4


def use_hub():
    gossamer("fleet backbone pictures timm/resnet18.a1_in1k --out eye.tflite")
    assert Path("eye.tflite").is_file()


def use_privacy():
    assert "epsilon" in gossamer(f"{RUN} --set train.dp_epsilon=4")


def use_figures():
    gossamer(f"{RUN} --figures --out run")
    assert list(Path("run").rglob("*.pdf"))


def use_parquet():
    import pyarrow.parquet

    pyarrow.parquet.write_table(pyarrow.table({**dict(zip("abcd", X.T, strict=True)), "label": Y}), "mine.parquet")
    experiment = Path("mine/experiment.toml")
    text = experiment.read_text().replace('set = "digits"', 'file = "../mine.parquet"')
    experiment.write_text(text.replace("[64, 32, 10]", "[4, 2]"))
    gossamer(f"{RUN} --out table")


def use_heic():
    import pillow_heif
    from PIL import Image

    from gossamer.fleet.traces.decoders import heif_formats

    pillow_heif.from_pillow(Image.new("RGB", (64, 48), "red")).save("photo.heic")
    with Image.open("photo.heic", formats=heif_formats(Path("photo.heic").read_bytes(), "photo.heic")) as photo:
        assert photo.size == (64, 48) and photo.getpixel((5, 5))[0] > 200


def use_emu():
    import docker

    from gossamer.link import broker
    from gossamer.link.mqtt_client import Client

    broker.require_broker = lambda: None  # Use amqtt, even where Mosquitto is installed.
    with broker.LocalBroker(Path("broker.log")) as local:
        Client(local.address, "mine", "watcher", probe_bytes=100).close()  # It waits for its own message.
    assert docker.errors.NotFound


def use_hil():
    import esp_idf_nvs_partition_gen.nvs_partition_gen  # noqa: F401

    from gossamer.toolchain import esptool

    Path("part").write_bytes(b"abcd")
    esptool({"do": "merge", "chip": "esp32s3", "parts": [(4, "part")], "whole": "whole"}, "image", 600)
    assert Path("whole").read_bytes() == b"\xff\xff\xff\xffabcd"


def use_scale():
    Path("study.toml").write_text('[study]\nname = "mine"\nexperiment = "mine/experiment.toml"\nseeds = 2\n')
    gossamer("study study.toml --engine ray --out study")
    assert Path("study/summary.md").is_file()


def use_track():
    from mlflow import MlflowClient

    gossamer(f"{RUN} --track sqlite:///mlflow.db")
    client = MlflowClient("sqlite:///mlflow.db")
    assert len(client.search_runs([client.get_experiment_by_name("gossamer").experiment_id])) == 1
    use_parquet()


if __name__ == "__main__":
    assert Path(gs.__file__).is_relative_to(sys.prefix), "this is not the installed package"
    gossamer("new mine")
    globals()[f"use_{sys.argv[1]}"]()
