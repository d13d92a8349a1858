"""Mock USB boards below esptool, pyserial's list of ports and the reset lines, which are all the real ones."""

from tests.hil.usb_desk.board import Board
from tests.hil.usb_desk.desk import Desk
from tests.hil.usb_desk.programs import Process, Text

__all__ = ["Board", "Desk", "Process", "Text"]
