"""Store a built fleet on disk: its image, its keys, its register of boards and its releases.

Start at `FleetFolder` in `folder`. `changes` works out what a new image means for boards that run the previous one.
"""
