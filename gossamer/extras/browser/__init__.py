"""Run a fleet in a browser, with its firmware compiled to WebAssembly.

Start at `site`, which writes the static files. `module` compiles the firmware, and `server` serves the page locally.
The JavaScript in runtime/ runs three boards, and that in page/ shows them.
"""
