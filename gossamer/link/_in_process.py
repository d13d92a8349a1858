"""Tell transports apart that need no protection of control frames."""


class InProcess:
    """Mark a transport whose nodes are in this process, where nothing can change, forge or repeat a control frame.

    The frames that begin and end the rounds of free nodes then need no tags and no checks.
    """
