"""The real Docker SDK against a stand-in daemon: which address is used, and what `emu clean` reports."""

from __future__ import annotations

import hashlib
import json
import re
import socketserver
import tempfile
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.twin_emu.containers import container_image, docker

pytest.importorskip("docker", reason="Docker's Python package is missing: pip install -e '.[emu]'")
# Docker's package leaves a socket open where no daemon answers.
pytestmark = pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")


class Daemon(BaseHTTPRequestHandler):
    """Offer one container of an ended process for each of the server's `removals`, and one image."""

    def do_GET(self):
        path = re.sub(r"^/v[\d.]+|\?.*", "", self.path)
        labels = {docker.OWNER_LABEL: f"{docker.machine()} 4194305 5"}
        answers = {
            "/version": {"ApiVersion": "1.41"},
            "/_ping": "OK",
            "/containers/json": [{"Id": name} for name in self.server.removals if name != "image"],
            "/images/json": [] if "reference" in self.path else [{"Id": "image", "RepoTags": ["gossamer:old"]}],
        }
        for name in self.server.removals:
            container = {"Id": name, "Name": f"/{name}", "Config": {"Labels": labels}, "Mounts": []}
            answers[f"/containers/{name}/json"] = container
        if path == self.server.failing:
            self.answer(500, {"message": "the daemon is shutting down"})
        elif path in answers:
            self.answer(200, answers[path])
        else:  # Another job has removed the image since it was listed.
            self.answer(404, {"message": "No such image"})

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.answer(500, {"message": "no space left on device"})

    def do_DELETE(self):
        status, message = self.server.removals[re.search(r"/(\w+)\?", self.path)[1]]
        self.answer(status, {"message": message})

    def answer(self, status, content):
        body = json.dumps(content).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def server(tmp_path, monkeypatch):
    """Run the daemon, and hide the user's own settings of Docker."""
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    for name in ("DOCKER_HOST", "DOCKER_CONTEXT"):
        monkeypatch.delenv(name, raising=False)
    with tempfile.TemporaryDirectory() as short, socketserver.UnixStreamServer(f"{short}/socket", Daemon) as server:
        server.failing = None
        server.removals, server.url = {}, f"unix://{short}/socket"
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()


def add_context(folder: Path, name: str, address: str) -> None:
    """Store a context and make it the current one, as `docker context create` and `use` do."""
    meta = folder / "contexts" / "meta" / hashlib.sha256(name.encode()).hexdigest()
    meta.mkdir(parents=True)
    endpoints = {"docker": {"Host": address, "SkipTLSVerify": False}}
    (meta / "meta.json").write_text(json.dumps({"Name": name, "Metadata": {}, "Endpoints": endpoints}))
    (folder / "config.json").write_text(json.dumps({"currentContext": name}))


@pytest.mark.long
def test_the_address_of_a_context_is_checked_used_and_named(server, tmp_path, monkeypatch, capsys):
    def clean():
        return main(["emu", "clean"]), "".join(capsys.readouterr())

    server.removals["left"] = 200, ""
    add_context(tmp_path, "rootless", server.url)
    assert clean() == (0, "removed container left\n")

    add_context(tmp_path, "dead", f"unix://{tmp_path}/none")
    code, said = clean()
    assert code == 2 and f"unix://{tmp_path}/none: no Docker daemon answers" in said

    with socketserver.TCPServer(("127.0.0.1", 0), Daemon) as remote:
        address = f"tcp://127.0.0.1:{remote.server_address[1]}"
        monkeypatch.setattr(docker, "_API_TIMEOUT_S", 1)
        add_context(tmp_path, "remote", address)
        code, said = clean()
    assert code == 2 and address in said and "Unix socket" in said and "docker context use default" in said

    monkeypatch.setenv("DOCKER_CONTEXT", "rootless")
    assert clean()[0] == 0
    monkeypatch.setenv("DOCKER_CONTEXT", "misspelt")
    code, said = clean()
    assert code == 2 and "unset DOCKER_CONTEXT" in said
    monkeypatch.setenv("DOCKER_HOST", server.url)
    assert clean()[0] == 0


@pytest.mark.parametrize(("image_status", "is_image_reported"), [(409, False), (500, True)])
def test_a_failed_removal_is_reported(image_status, is_image_reported, server, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("DOCKER_HOST", server.url)
    server.removals |= {
        "stuck": (500, "device or resource busy"),
        "fine": (200, ""),
        "gone": (404, "No such container"),
        "going": (409, "removal of container going is already in progress"),
        "image": (image_status, "refused"),
    }
    assert main(["emu", "clean", "--images"]) == 2
    out, err = capsys.readouterr()
    assert re.findall(r"removed \w+ (\S+)", out) == ["fine", "gone", "going"]
    assert "stuck: device or resource busy" in err and ("gossamer:old" in err) == is_image_reported


@pytest.mark.parametrize(("status", "said"), [(404, "nothing is left"), (200, "removed image gossamer:old")])
def test_an_image_that_another_job_removes_is_no_error(status, said, server, monkeypatch, capsys):
    monkeypatch.setenv("DOCKER_HOST", server.url)
    server.removals["image"] = status, ""
    assert main(["emu", "clean", "--images"]) == 0
    assert said in capsys.readouterr().out


@pytest.mark.parametrize("kind", ["containers", "images"])
def test_a_failed_listing_is_reported_in_the_daemons_words(kind, server, monkeypatch, capsys):
    monkeypatch.setenv("DOCKER_HOST", server.url)
    server.failing = f"/{kind}/json"
    assert main(["emu", "clean", "--images"]) == 2
    said = capsys.readouterr().err
    assert f"{kind}: the daemon is shutting down" in said and "http" not in said


def test_a_failed_import_is_reported_in_the_daemons_words(server, tmp_path, monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", server.url)
    (tmp_path / "loader").write_bytes(b"ELF")
    monkeypatch.setattr(container_image, "find_emulator", lambda: "qemu")
    monkeypatch.setattr(container_image, "_files", lambda _: [("/lib/ld-linux.so", tmp_path / "loader")])
    with closing(docker.connect()) as client, pytest.raises(RunError, match=r"emulator:\w+: no space left") as error:
        container_image.ensure_image(client, None)
    assert "http" not in str(error.value)
