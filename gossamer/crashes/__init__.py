"""Name the function and the line at which a board has crashed.

`reports` reads what a board prints, `symbols` finds the build that it names, and `explaining` joins the two.
"""
