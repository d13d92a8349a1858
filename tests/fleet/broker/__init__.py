"""The owner's commands for running boards, and Home Assistant."""
