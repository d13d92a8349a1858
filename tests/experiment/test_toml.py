"""Every kind of TOML file has the same encodings, limits and errors."""

import tracemalloc

import pytest

from gossamer.errors import ExperimentError, GossamerError
from gossamer.experiment import load_experiment
from gossamer.experiment.measurements import read_measurements
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.register import Register
from gossamer.hil.boards_file import read_desk
from gossamer.trials import load_study
from gossamer.util.settings import parse_toml, parse_value, read_toml
from tests.experiment.minimal import MINIMAL
from tests.messages import mentions


def load_with(folder, *overrides):
    (folder / "e.toml").write_text(MINIMAL, "utf-8")
    return load_experiment(folder / "e.toml", overrides)


READERS = {
    "experiment": load_experiment,
    "study": load_study,
    "fleet": load_fleet,
    "boards": read_desk,
    "measured": read_measurements,
    "absences": lambda path: load_with(path.parent, f'churn.trace="{path.name}"'),
    "register": lambda path: Register.read(path.parent),
}
REFUSED = {
    "deep lists": (b"x = " + b"[" * 5000 + b"]" * 5000, ("nested", "32 levels")),
    "deep tables": (b"x = " + b"{a = " * 40 + b"1" + b"}" * 40, ("nested", "32 levels")),
    "dots": (b"\n" + b"a." * 5000 + b"a = 1", (":2:", "32 levels")),
    "digits": (b"x = " + b"7" * 6000, (":1:", "100 digits")),
    "hexadecimal digits": (b"x = 0x" + b"f" * 6000, ("100 digits",)),
    "no-break space": ("\r\nlr =\u00a00.1".encode("utf-16"), (":2:", "column 5", "no-break space", "ordinary space")),
    "a code page": ('# Küche\nname = "żółć"'.encode("cp1250"), (":2:", "UTF-8")),
    "no byte order mark": ("x = 1".encode("utf-16-le"), ("UTF-8",)),
    "appended UTF-16": (b"x = 1\n" + "y = 2".encode("utf-16-le"), ("UTF-8",)),
    "no text": (b"\x81\x8d\xff", ("UTF-8",)),
}


@pytest.mark.parametrize("kind", READERS)
def test_every_kind_of_file_is_refused_with_the_cause(tmp_path, kind):
    path = tmp_path / "register.toml"
    for case, (content, words) in REFUSED.items():
        path.write_bytes(content)
        with pytest.raises(GossamerError) as error:
            READERS[kind](path)
        assert mentions(str(error.value), path.name, *words), case
    with path.open("wb") as file:
        file.truncate(2**27 + 1)
    with pytest.raises(GossamerError, match="134,217,728 bytes$|134,217,728 bytes; correct"):
        READERS[kind](path)
    path.unlink()


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be", "cp1252"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_encodings_and_line_ends_change_nothing(tmp_path, encoding, end):
    mark = "\ufeff" if encoding == "utf-16-be" else ""
    text = f'{mark}# 20 °C in the "Küche"\n[[board]]\nnode = 3\nport = "COM4"\n'
    (tmp_path / "b.toml").write_text(text, encoding, newline=end)
    assert read_desk(tmp_path / "b.toml") == {3: "COM4"}


def test_names_keep_their_letters_in_utf_16(tmp_path):
    (tmp_path / "f.toml").write_text('"μ" = "żółć\u00a0上"', "utf-16")
    assert read_toml(tmp_path / "f.toml").tables == {"μ": "żółć\u00a0上"}


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("lr = 0.1\u200b", ("column 9", "U+200B", "delete")),
        ("\u3000lr = 0.1", ("column 1", "ideographic space", "ordinary space")),
        ("lr = 1e\u22123", ("column 8", "minus sign", "hyphen")),
        ("lr = \u20131", ("column 6", "en dash", "hyphen")),
        ("name = \u201cring\u201d", ("column 8", "U+201C", "straight quote")),
        ('name = "Küche\u201d', ("column 14", "U+201D", "straight quote")),
        ("on = tru\u0435", ("column 9", "cyrillic", "ASCII")),
        ("lr \uff1d 1", ("column 4", "fullwidth equals", "ASCII")),
        ('file = "C:\\data\\t.csv"', ("single quotes",)),
        ('names = [a, "Küche\u201d"] # 20\u00a0°C', ("invalid value", "column 10")),
    ],
)
def test_a_character_that_looks_right_is_named(line, words):
    with pytest.raises(ExperimentError) as error:
        parse_toml(f"# é\n{line}\nz = 1\u00a0\n", "e.toml")
    assert mentions(str(error.value), "e.toml:2:", *words)


@pytest.mark.parametrize(
    ("override", "words"),
    [
        ("model.layers=" + "[" * 5000, ("--set model.layers", "32 levels")),
        ("train.lr=" + "1" * 6000, ("--set train.lr", "100 digits")),
        ("model.layers=[64,\u00a010]", ("model.layers", "no-break space")),
        ("topology.kind=r\u0456ng", ("topology.kind", "cyrillic", "'ring'")),
        ("train.lr\u200b=1", ("unknown key", "zero width space")),
        ("experiment.name=Kü\u00a0che", ("experiment.name", "no-break space")),
        ("topology.kind=[1]", ("topology.kind", "allowed", "ring")),
        ("data.partition={}", ("data.partition", "allowed")),
        ('model.weights="a\\u0000.npz"', ("model.weights", "U+0000")),
        ('data.file=["a.csv", "\\u0000"]', ("data.file", "U+0000")),
    ],
    ids=range(10),
)
def test_overrides_are_refused_in_the_same_way(tmp_path, override, words):
    with pytest.raises(ExperimentError) as error:
        load_with(tmp_path, override)
    assert mentions(str(error.value), *words)
    assert len(str(error.value)) < 400


@pytest.mark.parametrize(
    ("text", "most"),
    [
        (lambda count: "a." * (count - 1) + "a = 1", 32),
        (lambda count: '"a" . ' * (count - 1) + "a = 1", 32),
        (lambda count: "[a.b]\nc = " + "[" * (count - 3) + "1" + "]" * (count - 3), 32),
        (lambda count: "a = -1" + "0" * (count - 1), 100),
        (lambda count: "a = 0x" + "f" * count, 100),
    ],
)
def test_the_limits_are_exact(text, most):
    assert "a" in parse_toml(text(most), "t")
    with pytest.raises(ExperimentError, match=f"limit is {most} "):
        parse_toml(text(most + 1), "t")


@pytest.mark.parametrize("quotes", ['"', "'", '"""', "'''"])
def test_strings_and_comments_count_for_no_limit(quotes):
    text = "a." * 50 + "[" * 50 + "1" * 200
    inner = f"{text}\n{quotes[0]} {text}" if len(quotes) == 3 else text
    assert parse_value(f"{quotes}{inner}{quotes} # {text}") == inner


def test_many_long_keys_are_refused_before_they_take_memory():
    text = "".join(f"k{number}{'.a' * 900} = 1\n" for number in range(20))
    tracemalloc.start()
    try:
        with pytest.raises(ExperimentError, match="32 levels"):
            parse_toml(text, "t")
        assert tracemalloc.get_traced_memory()[1] < 1 << 20
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("value", ["[" + "true, " * 12_000 + "]", "'''" + "a\n" * 40_000 + "'''"], ids=["list", "text"])
def test_a_large_file_is_judged_by_its_start_first_and_then_read_whole(value):
    assert parse_toml(f"a = {value}\nz = 1", "t")["z"] == 1
    with pytest.raises(ExperimentError, match="t:1: not TOML"):
        parse_toml(f"ms,x\na = {value}\nz = {'1' * 200}", "t")
    with pytest.raises(ExperimentError, match="not TOML"):
        parse_toml(f"a = {value}\nz =", "t")
