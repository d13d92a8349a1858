"""Run a fleet in a browser: the firmware as WebAssembly, a runtime for three boards, and a page that shows them."""
