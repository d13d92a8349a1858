"""An attack of your own is a function like this one. The built-in `gaussian` does the same."""


def attack(view, sigma=30.0):
    """Send the mean of the victim's honest neighbours, with Gaussian noise."""
    return view.rng.normal(view.heard.mean(axis=0), sigma)
