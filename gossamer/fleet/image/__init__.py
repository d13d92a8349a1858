"""Build the image that all boards of a fleet read, and check that it fits (SPEC.md 15.1).

Start at `build_fleet_image` in `image`. `blocks` assembles the tagged blocks, whose contents come from modules such as
`bursts`, `actions` and `voters`. `recordings`, `windows` and `front` compute features and their scaling. `memory`,
`profiles` and `wear` check RAM and flash.
"""
