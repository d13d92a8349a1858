"""Run emulators in Docker containers."""
