"""Take the measurements of `gossamer board calibrate --on hil` that need a dialogue with the boards."""
