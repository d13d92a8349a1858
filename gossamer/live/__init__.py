"""Show a run or a study while it goes on: its report, served to a browser on this machine and kept up to date."""

from gossamer.live._files import FileServer as FileServer
from gossamer.live._server import LiveServer
from gossamer.live._subjects import LiveRun, LiveStudy, Subject

__all__ = ["LiveRun", "LiveServer", "LiveStudy", "Subject"]
