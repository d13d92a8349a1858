"""Turn a finished run into a project of the starter `arduino` (docs/fleets/rows.md). Start at `project`."""

from gossamer.fleet.new.from_run.project import Made, write_run_project
from gossamer.fleet.new.from_run.reading import find_run, refuse_model_files

__all__ = ["Made", "find_run", "refuse_model_files", "write_run_project"]
