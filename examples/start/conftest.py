"""The tests in these folders are templates, which run only in a project of `gossamer new`."""

collect_ignore_glob = ["*"]
