"""The functions that `import gossamer` offers (docs/experiments/python.md). Each is imported on first use."""
