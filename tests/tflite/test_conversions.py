"""NAME_io.h rounds and clamps, and names the classes with labels as people have them."""

from __future__ import annotations

import io
import subprocess
import zipfile
from dataclasses import replace

import pytest

import gossamer as gs
from gossamer.codegen.conversions import conversions
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import DType, ModelError, Options, Tensor
from gossamer.codegen.label_files import read_labels
from gossamer.codegen.labels import find_classes
from gossamer.codegen.program import compile_graph
from gossamer.native import find_compiler
from tests.tflite.single import int8, one_operator, plain, quantized

NAMES = ("cat", "big dog", "Käse")


def relu(size=3):
    return one_operator("RELU", [int8("x", (1, size), 0.5, -3)], int8("y", (1, size), 0.5, -3), Options())


def printed(folder, statements, compiler="cc"):
    text = f'#include <math.h>\n#include <stdio.h>\n#include "model_io.h"\nint main(void) {{ {statements} }}\n'
    (folder / "main.c").write_text(text)
    flags = ["-Wall", "-Wextra", "-Wconversion", "-Werror"]
    if find_compiler(compiler).is_gcc():  # Zig would first spend many seconds on building the sanitizer's library.
        flags += ["-fsanitize=undefined", "-fno-sanitize-recover"]
    subprocess.run([compiler, *flags, "main.c", "-o", "main"], cwd=folder, check=True)
    return subprocess.check_output([folder / "main"]).decode()


def stored(folder, values):
    return printed(
        folder,
        f"const float reals[] = {{{values}}}; model_in_t in[32];"
        "for (size_t i = 0; i < sizeof reals / sizeof *reals; ++i) {"
        '    model_set_in(in, i, reals[i]); printf("%d ", in[i]); }',
    )


def test_inputs_are_rounded_away_from_zero_and_clamped(tmp_path):
    gs.export(write(relu()), out=tmp_path)
    values = "0.24999999f, 0.25f, -0.25f, -0.74f, -0.75f, 65, 65.3f, -62.8f, 1e30f, -INFINITY, NAN"
    assert stored(tmp_path, values) == "-3 -2 -4 -4 -5 127 127 -128 127 -128 -3 "


@pytest.mark.long
@pytest.mark.parametrize(
    ("dtype", "scales", "zero_points", "expected"),
    [
        (DType.INT16, 0.001, 0, "1000 -1000 32767 -32768 "),
        (DType.UINT8, 0.5, 100, "102 98 200 0 "),
        (DType.INT8, [0.5, 10], [0, 7], "2 -2 12 -1 "),  # Each of the two rows has its own scale.
    ],
)
def test_other_inputs(dtype, scales, zero_points, expected, tmp_path):
    gs.export(write(relu()), out=tmp_path)
    first = Tensor("x", (1, 2, 2), dtype, quantized(scales, zero_points, 1))
    program = compile_graph(relu())
    program = replace(program, graph=replace(program.graph, inputs=[first]))
    (tmp_path / "model_io.h").write_bytes(conversions(program)["model_io.h"])
    if first.quantization.is_per_tensor:
        (tmp_path / "model.h").write_text(
            f"#include <stdint.h>\n#define MODEL_IN_SCALE {scales}f\n#define MODEL_IN_ZERO_POINT {zero_points}\n"
            "#define MODEL_OUT_SCALE 1.0f\n#define MODEL_OUT_ZERO_POINT 0\n"
        )
    assert stored(tmp_path, "1, -1, 50, -80") == expected


@pytest.mark.long
def test_any_label_survives_the_compiler(tmp_path):
    labels = ['a "b" \\ c', "what??!", "ü1 */ %s"]
    gs.export(write(relu()), out=tmp_path, labels=labels)
    statements = (
        "const model_out_t out[] = {1, 9, 9};"
        'printf("%zu %g", model_class(out), (double)model_get_out(out, 0));'
        'for (size_t i = 0; i < 4; ++i) printf("|%s", model_label(i));'
    )
    assert printed(tmp_path, statements) == "|".join(["1 2", *labels, ""])


@pytest.mark.parametrize(
    ("name", "data"),
    [
        ("labels.txt", "cat\nbig dog\nKäse".encode()),
        ("notepad.txt", "cat\r\nbig dog \r\nKäse\r\n\r\n".encode("utf-8-sig")),
        ("powershell.txt", "cat\r\nbig dog\r\nKäse\r\n".encode("utf-16")),
        ("excel.txt", "cat\r\nbig dog\r\nKäse\r\n".encode("cp1252")),
        ("numbered.txt", "0 cat\n2 Käse\n1 big dog\n".encode()),
        ("list.json", b'["cat", "big dog", "K\\u00e4se"]'),
        ("config.json", '{"id2label": {"1": "big dog", "0": "cat", "2": "Käse"}}'.encode()),
        ("class_to_idx.json", '{"Käse": 2, "cat": 0, "big dog": 1}'.encode()),
        ("map.csv", 'index,mid,display_name\n0,/m/1,cat\n1,/m/2,"big dog"\n2,/m/3,Käse\n'.encode()),
        ("sheet.csv", "My classes\n\nid\tName\n0\tcat\n\t\n1\tbig dog\n2\tKäse\n".encode()),
    ],
)
def test_files_of_labels(name, data, tmp_path):
    (tmp_path / name).write_bytes(data)
    assert read_labels(tmp_path / name) == NAMES


@pytest.mark.parametrize(
    ("data", "expected"),
    [(b"", "no list"), (b"a\n\nb", "class 1 is empty"), (b"K\x81se", "UTF-8"), (b'{"1": "a", "5": "b"}', "no list")],
)
def test_unusable_labels(data, expected, tmp_path):
    (tmp_path / "labels.txt").write_bytes(data)
    with pytest.raises(ModelError, match=expected):
        read_labels(tmp_path / "labels.txt")


def test_a_note_names_the_encoding_of_labels_that_are_not_unicode(tmp_path):
    (tmp_path / "excel.txt").write_bytes("\n".join(NAMES).encode("cp1252"))
    notes = []
    assert find_classes(relu(), None, tmp_path / "excel.txt", notes.append).labels == NAMES
    assert len(notes) == 1 and "excel.txt" in notes[0] and "Windows-1252" in notes[0]


def test_labels_come_from_the_metadata_if_they_fit(tmp_path):
    packed = io.BytesIO(write(relu()))
    with zipfile.ZipFile(packed, "a") as archive:
        archive.writestr("vocab.txt", "a\nb\nc")
        archive.writestr("labels.txt", "\n".join(NAMES))
    (tmp_path / "m.tflite").write_bytes(packed.getvalue())
    notes = []
    assert find_classes(relu(), tmp_path / "m.tflite", None, notes.append).labels == NAMES
    assert find_classes(relu(4), tmp_path / "m.tflite", None, notes.append) is None
    assert len(notes) == 1 and "3 labels in the model's metadata are left out" in notes[0]
    (tmp_path / "m.h").write_text(f"const unsigned char model[] = {{{', '.join(map(hex, packed.getvalue()))}}};")
    assert find_classes(relu(), tmp_path / "m.h", None, notes.append).labels == NAMES


def test_labels_of_ultralytics(tmp_path):
    onnx = pytest.importorskip("onnx")
    model = onnx.helper.make_model(onnx.helper.make_graph([], "empty", [], []))
    onnx.helper.set_model_props(model, {"task": "classify", "names": str(dict(enumerate(NAMES)))})
    onnx.save(model, tmp_path / "m.onnx")
    assert find_classes(relu(), tmp_path / "m.onnx", None, print).labels == NAMES


@pytest.mark.parametrize(("kind", "threshold"), [("LOGISTIC", 0.5), ("NEG", 0)])
def test_one_score_decides_between_two_labels(kind, threshold, tmp_path):
    (tmp_path / "labels.txt").write_text("no\nyes\n")
    x, y = (plain(name, (1, 1), DType.FLOAT32) for name in "xy")
    assert (
        find_classes(one_operator(kind, [x], y, Options()), None, tmp_path / "labels.txt", print).threshold == threshold
    )


@pytest.mark.parametrize("name", ["labels.csv", "labels.txt"])
@pytest.mark.parametrize(
    "text",
    [
        "index,name\n2,Pointer\n0,Open\n1,Close",
        "Name;Class ID\nPointer;3\nOpen;1\nClose;2",
        "Label,No.\nPointer,3\nOpen,1\nClose,2",
        "Nummer;Geste;\n3;Pointer;\n1;Open;\n2;Close;",
        "label,class\n2,Pointer\n0,Open\n1,Close",
        "code,gesture\n2.0,Pointer\n0.0,Open\n1.0,Close",
        ",class_name,label,count\n0,Pointer,2,70\n1,Open,0,90\n2,Close,1,80",
        "\tname\n2\tPointer\n0\tOpen\n1\tClose",
        "id,name\n1,Open\n5,Close\n90,Pointer",
        "name,count\nOpen,90\nClose,7\nPointer,20",
        "name,priority\nOpen,3\nClose,1\nPointer,2",
        "Pointer,2\nOpen,0\nClose,1",
        '3, "Pointer"\n1, "Open"\n2, "Close"',
        "Pointer: 2\nOpen: 0\nClose: 1",
        "Pointer 2\nOpen 0\nClose 1",
        "2. Pointer\n0. Open\n1. Close",
    ],
)
def test_a_column_of_numbers_orders_the_labels(name, text, tmp_path):
    (tmp_path / name).write_text(text)
    assert read_labels(tmp_path / name) == ("Open", "Close", "Pointer")


@pytest.mark.parametrize(
    "text", ["1 finger\n2 fingers", "Class 1\nClass 0", "none\n1\n0", "1,5 kg\n2,5 kg", "2\n0\n1", "fan 2\npump 1"]
)
def test_numbers_can_be_part_of_the_names(text, tmp_path):
    (tmp_path / "labels.txt").write_text(text)
    assert read_labels(tmp_path / "labels.txt") == tuple(text.splitlines())


@pytest.mark.parametrize("text", ["id,name\n0,a\n0,b", "id,name\n7,a\n0,b", "id,index,name\n0,1,a\n1,0,b", "2 a\n1 b"])
def test_numbers_that_leave_the_order_unclear_are_refused(text, tmp_path):
    (tmp_path / "labels.csv").write_text(text)
    with pytest.raises(ModelError, match="number the lines from 0"):
        read_labels(tmp_path / "labels.csv")
