"""Check and measure firmware and generated code on emulated processors."""
