"""Images with boxes: one scene in the formats of COCO, YOLO and Edge Impulse, and what can be wrong with them."""

from __future__ import annotations

import base64
import hashlib
import io
import json
import re
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from PIL import Image

import gossamer as gs
from gossamer import models
from gossamer.cli import main
from gossamer.errors import ExperimentError, GossamerError
from gossamer.experiment import load_experiment
from gossamer.experiment._dump import dump
from gossamer.twin_emu.clusters.manifest import _travelling

# Images are 80 x 40, and the grid has 2 x 4 cells of 20 x 20. A box is x, y, width and height.
CAT, DOG = ("cat", [62, 2, 16, 12]), ("dog", [4, 24, 10, 10])
SCENES = [[CAT], [DOG, CAT], [], [DOG]]
GRIDS = [[0, 0, 0, 1, 0, 0, 0, 0], [0, 0, 0, 1, 2, 0, 0, 0], [0] * 8, [0, 0, 0, 0, 2, 0, 0, 0]]


def draw(path: Path, boxes: Any, orientation: int = 1) -> None:
    """Save an image whose boxes are white when it is upright."""
    pixels = np.zeros((40, 80), np.uint8)
    for _, (x, y, width, height) in boxes:
        pixels[y : y + height, x : x + width] = 255
    exif = Image.Exif()
    exif[0x0112] = orientation
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.fromarray(np.rot90(pixels, {1: 0, 3: 2, 6: 1}[orientation])).save(path, exif=exif)


def coco(scenes: Any = SCENES, width: int = 80, height: int = 40, **changes: Any) -> dict[str, str]:
    categories = [
        {"id": 0, "name": "pets"},
        {"id": 3, "name": "cat", "supercategory": "pets"},
        {"id": 7, "name": "dog"},
    ]
    content = {
        "images": [{"id": 10 + n, "file_name": f"{n}.jpg", "width": width, "height": height} for n in range(4)],
        "categories": categories,
        "annotations": [
            {"image_id": 10 + n, "category_id": {"cat": 3, "dog": 7}[name], "bbox": box, **changes}
            for n, scene in enumerate(scenes)
            for name, box in scene
        ],
    }
    return {"instances_train.json": json.dumps(content)}


def yolo(first: str = "0 0.875 0.2 0.2 0.3", yaml: str = "train: ../images\nnames: [cat, dog]") -> dict[str, str]:
    return {
        "data.yaml": yaml,
        "labels/0.txt": first,
        "labels/1.txt": "1 0.1125 0.725 0.125 0.25\r\n0 0.875 0.2 0.2 0.3\r\n\r\n",
        "labels/2.txt": "",
        "labels/3.txt": "1 0.05 0.6 0.175 0.6 0.175 0.85",  # a polygon
    }


def edge_impulse(old: bool = False, scenes: Any = SCENES, tested: int = 4) -> dict[str, str]:
    keys = ("label", "x", "y", "width", "height")
    boxes = {
        f"images/{n}.jpg": [dict(zip(keys, (name, *box), strict=True)) for name, box in scene]
        for n, scene in enumerate(scenes)
    }
    if old:
        return {"bounding_boxes.labels": json.dumps({"version": 1, "boundingBoxes": boxes})}
    files = [
        {"path": path, "category": "testing" if n >= tested else "training", "boundingBoxes": own}
        for n, (path, own) in enumerate(boxes.items())
    ]
    return {"info.labels": json.dumps({"version": 1, "files": files[::-1]})}


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    for number, scene in enumerate(SCENES):
        draw(tmp_path / "images" / f"{number}.jpg", scene)
    return tmp_path


def write(folder: Path, files: dict[str, str], **data: Any) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)
    sections = {
        "experiment": {"name": "boxes", "seed": 1, "nodes": 1, "rounds": 1},
        "data": {"file": next(iter(files)), **data},
        "model": {"architecture": "fomo", "input": [16, 32, 1], "classes": len(data.get("classes", "ab"))},
        "train": {"task": "detection", "batch": 1, "local_steps": 1, "lr": 0.1},
        "policy": {"name": "local"},
        "topology": {"kind": "full"},
    }
    (folder / "experiment.toml").write_text(dump(sections))
    return folder / "experiment.toml"


def load(folder: Path, files: dict[str, str], *overrides: str, **data: Any) -> Any:
    return models.deal(load_experiment(write(folder, files, **data), overrides)).dataset


def assert_is_the_scene(dataset: Any) -> None:
    assert dataset.targets.tolist() == GRIDS and dataset.objects.names == ("cat", "dog")
    bright = dataset.x.reshape(4, 2, 8, 4, 8).mean(axis=(2, 4)).reshape(4, 8) > 30
    assert np.array_equal(bright, np.array(GRIDS) > 0)


@pytest.mark.parametrize(
    "files",
    [
        coco(),
        yolo(),
        yolo(yaml="path: /elsewhere\ntrain: list.txt\nnames: {1: dog, 0: cat}")
        | {"list.txt": "\n".join(f"./images/{n}.jpg" for n in range(4))},
        {"labels/classes.txt": "cat\ndog\n"} | yolo(),
        edge_impulse(),
        edge_impulse(old=True),
    ],
)
def test_every_format_gives_the_same_scene(files: dict[str, str], folder: Path) -> None:
    dataset = load(folder, files)
    assert_is_the_scene(dataset)
    assert dataset.notes == () and dataset.test is None


@pytest.mark.parametrize("orientation", [3, 6])
@pytest.mark.parametrize("files", [coco(), yolo(), edge_impulse()])
def test_images_are_turned_upright(files: dict[str, str], orientation: int, folder: Path) -> None:
    draw(folder / "images" / "1.jpg", SCENES[1], orientation)
    dataset = load(folder, files)
    assert_is_the_scene(dataset)
    assert "EXIF rotation are turned upright" in dataset.notes[0]


def test_a_declared_size_shows_that_the_stored_pixels_were_labelled(folder: Path) -> None:
    with Image.open(path := folder / "images" / "1.jpg") as image:
        (exif := image.getexif())[0x0112] = 6
        image.copy().save(path, exif=exif)
    dataset = load(folder, coco())
    assert_is_the_scene(dataset)
    assert "EXIF rotation is ignored" in dataset.notes[0]


@pytest.mark.long
def test_files_mark_their_test_images(folder: Path) -> None:
    lists = {"a.txt": "images/0.jpg\nimages/1.jpg\nimages/2.jpg", "b.txt": "images/3.jpg"}
    marked = yolo(yaml="train: a.txt\nval: b.txt\ntest: none\nnames: [cat, dog]") | lists
    for files in (marked, edge_impulse(tested=3)):
        dataset = load(folder, files, test_fraction=0.5)
        assert dataset.test.tolist() == [False, False, False, True]
        assert dataset.notes == ("has test samples of its own, so data.test_fraction has no effect",)
    old = json.loads(edge_impulse(old=True)["bounding_boxes.labels"])
    last = {"boundingBoxes": dict([old["boundingBoxes"].popitem()])}
    dataset = load(folder, {"a.labels": json.dumps(old), "b.labels": json.dumps(last)}, test_file="b.labels")
    assert dataset.test.tolist() == [False, False, False, True]


@pytest.mark.parametrize(
    ("files", "data", "first", "note"),
    [
        (coco([[("dog", [66, 6, 4, 4]), CAT]]), {}, 1, "1 of 2 objects share a cell of the 2 x 4 grid"),
        (coco([[("dog", [62, 2, 30, 12]), ("cat", [0, 0, 0, 0])]]), {}, 2, r"beyond their image are cut to it \(0.jpg"),
        (coco([[("dog", [124, 4, 32, 24]), CAT]], 160, 80), {}, 2, "another size than declared"),
        (coco([[CAT]]), {}, 1, r"some classes have no box; .* \(dog\)"),
        (coco(), {"classes": ["dog"]}, 0, r"does not name count as background \(cat\)"),
        (yolo() | {"labels/9.txt": ""}, {}, 1, r"label files without an image .* \(9.txt\)"),
        ({k: v for k, v in yolo().items() if k != "labels/0.txt"}, {}, 0, "without a label file"),
        (yolo(yaml="train: images\nval: images\nnames: [cat, dog]"), {}, 1, "tests on its training images"),
    ],
)
def test_what_is_noted(files: dict[str, str], data: dict[str, Any], first: int, note: str, folder: Path) -> None:
    dataset = load(folder, files, **data)
    assert dataset.targets[0, 3] == first and re.search(note, "\n".join(dataset.notes))


@pytest.mark.parametrize(
    ("files", "message"),
    [
        (coco(bbox=[90, 2, 16, 12]), r"centre is outside its image \(0.jpg and 3 more\)"),
        (coco(bbox=[0.1, 0.1, 0.5, 0.5]), "all its boxes within the first pixel"),
        (coco(bbox=[1, 2, -3, 4]), "malformed box"),
        (coco(bbox=[1, 2, float("nan"), 4]), "malformed box"),
        (coco(bbox=None), "malformed box"),
        (coco(category_id=5), r"unknown class \(category_id 5"),
        (coco(image_id=5), r"unknown image \(image_id 5"),
        (coco(iscrowd=1), "has no boxes"),
        (coco(width=40), r"other proportions than an image has \(0.jpg: 40 x 40 for 80 x 40"),
        ({"a.coco.json": "[1"}, "is not valid JSON"),
        ({"a.coco.json": "[]"}, "'images' is missing"),
        ({"a.json": "{}"}, 'set it to "coco"'),
        (yolo("0 70 8 16 12"), "outside its image .* in fractions"),
        (yolo("2 0.5 0.5 0.1 0.1"), r"unknown class 2 \(0.txt:1\)"),
        (yolo("0 0.5 0.5 0.1 0.1 0.98"), r"malformed line \(0.txt:1\)"),
        (yolo("cat 0.5 0.5 0.1 0.1"), "malformed line"),
        (yolo(yaml="train: [images"), "is not valid YAML"),
        (yolo(yaml="train: images"), "does not name the classes"),
        (yolo(yaml="train: images\nnames: [a, a]"), "two classes the same name"),
        (yolo(yaml="train: pictures\nnames: [a, b]"), "no images in train: pictures"),
        (yolo(yaml="train: images\nval: gone\nnames: [a, b]"), "no images in val: gone"),
        (yolo(yaml="train: images\nval: b.txt\nnames: [a, b]") | {"b.txt": "images/3.jpg"}, "more than once"),
        (yolo() | {"images/1.jpg": "text"}, r"cannot be decoded \(1.jpg\)"),
        (edge_impulse(scenes=[*SCENES, [CAT]]), r"image that is missing \(.*4.jpg\)"),
        (edge_impulse(tested=0), "only test images"),
        (edge_impulse(scenes=[[CAT], [DOG], [("cow", CAT[1])]]), "model.classes: .* has 3: cat, cow, dog; give 3"),
    ],
)
def test_what_is_refused(files: dict[str, str], message: str, folder: Path) -> None:
    with pytest.raises(ExperimentError, match=message):
        load(folder, files)


@pytest.mark.long(after=4)
@pytest.mark.parametrize(
    ("overrides", "message"),
    [
        (['data.classes=["cat", "dgo"]'], "no box of 'dgo', .* did you mean 'dog'"),
        (["model.input=[16, 32, 2]"], "has 2 channels"),
        (["train.task=classification", "model.architecture=mobilenet_v1"], 'set it to "detection"'),
        (["data.file=gone.labels"], "gone.labels: cannot be read"),
        (["data.set=shapes"], r"the images of shapes are 48 x 48 x 1; give \[48, 48, 1\]"),
        (["data.set=digits"], "digits has one class for each sample; give images with boxes"),
    ],
)
def test_an_experiment_must_suit_its_boxes(overrides: list[str], message: str, folder: Path) -> None:
    with pytest.raises(ExperimentError, match=message):
        load(folder, coco(), *overrides)


@pytest.mark.parametrize("changed", ["labels/2.txt", "images/2.jpg"])
def test_the_digest_covers_labels_and_images(changed: str, folder: Path) -> None:
    experiment = load_experiment(path := write(folder, yolo()))
    with (folder / changed).open("ab") as file:
        file.write(b"\n")
    assert load_experiment(path).identity() != experiment.identity()
    with pytest.raises(ExperimentError, match="SHA-256 of its labels and images"):
        models.deal(experiment)


@pytest.mark.long
def test_data_show_counts_objects_and_draws_them(folder: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["experiment", "data", "show", str(write(folder, yolo())), "-o", str(folder / "page.html")]) == 0
    shown, page = capsys.readouterr().out, (folder / "page.html").read_text()
    assert re.search("dog +2 objects in 2 images", shown) and "1 without objects, on a grid of 2 x 4" in shown
    assert "Objects per class" in page and "3 samples of 2 classes" in shown
    assert '<rect class="c0" x="24.0" y="0.0" width="8.0" height="8.0"' in page
    pictures = [Image.open(io.BytesIO(base64.b64decode(text))) for text in re.findall('png;base64,(.*?)"', page)]
    assert np.array_equal(np.array(pictures).reshape(4, -1), load(folder, yolo()).x)


@pytest.mark.long
def test_the_shapes_are_where_their_boxes_say_and_never_change() -> None:
    dataset = models.load("shapes")
    objects, images = dataset.objects, dataset.x.reshape(-1, 48, 48).astype(int)
    x, y = np.rint(24 * (objects.box[:, :2] + objects.box[:, 2:]) - 0.5).astype(int).T
    whole = ((objects.box > 0) & (objects.box < 1)).all(axis=1)
    above = (images[objects.image, y, x] - np.median(images, axis=(1, 2))[objects.image])[whole]
    assert [above[objects.label[whole] == label].mean() > 60 for label in range(3)] == [True, False, True]  # the ring
    digest = hashlib.sha256(dataset.x.tobytes() + objects.on_grid(2000, 6, 6).tobytes()).hexdigest()
    assert digest[:16] == "80e963c9f2c1f9d5"


@pytest.mark.parametrize(
    ("y", "message"),
    [
        (np.reshape(GRIDS, (4, 4, 2)), r"targets are \[4, 2\], and the model's grid is \[2, 4\]"),
        (np.zeros(4), r"targets are \[1\]"),
        (2 * np.array(GRIDS), "no class of the model .* from 1 to 2"),
    ],
)
def test_arrays_must_be_the_models_grid(y: Any, message: str, tmp_path: Path) -> None:
    path = write(tmp_path, {"data.npz": ""})
    np.savez(tmp_path / "data.npz", x=np.zeros((4, 16, 32)), y=y)
    with pytest.raises(ExperimentError, match=message):
        models.deal(load_experiment(path))


def test_a_cluster_says_that_it_takes_no_files_of_boxes(folder: Path) -> None:
    with pytest.raises(GossamerError, match="grids.*.npz"):
        _travelling(load_experiment(write(folder, coco())))


@pytest.mark.long
def test_predict_refuses_images_whose_sides_are_swapped(folder: Path) -> None:
    run = gs.run(write(folder, coco()), out=folder / "run", show=False)
    assert run.predict(np.zeros((1, 16, 32)), node=0).shape == (1, 8)
    with pytest.raises(GossamerError, match=r"give each image as \[16, 32, 1\]"):
        run.predict(np.zeros((1, 32, 16)), node=0)
