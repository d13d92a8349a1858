"""Turn a pretrained model file into a fleet's front end (`gossamer fleet backbone`).

Start at `build`. `sources` recognizes the user's file, and `recipes` turns it into an int8 graph.
"""
