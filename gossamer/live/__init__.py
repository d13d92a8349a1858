"""Show a run or a study while it goes on: its report, served to a browser on this machine and kept up to date."""

from gossamer.live.files import FileServer as FileServer
from gossamer.live.server import LiveServer
from gossamer.live.subjects import LiveRun, LiveStudy, Subject

__all__ = ["LiveRun", "LiveServer", "LiveStudy", "Subject"]
