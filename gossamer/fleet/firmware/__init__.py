"""Write what goes onto a fleet's boards: flash partitions, or an Arduino library (`gossamer fleet build`).

Start at `build_folder` in `build`, or at `arduino.library`. `cautions`, `receivers`, `chip_memory` and `stacks` find
what may go wrong on the boards.
"""
