"""Store a built fleet on disk: its image, its keys, its register of boards and its releases.

Start at `FleetFolder` in `folder`. `changes` works out what a new image means for boards that run the previous one.

Besides the files that `folder` lists, the folder of a build has these:

- `identity-N.bin` holds the number of board N and the fleet's key, with which anyone can impersonate any board. Git
  ignores the identities, `fleet.key` and `owner.key`.
- `key-fingerprint.txt` tells this fleet's boards from others, even if the keys are lost.
- `built-from.txt` names the fleet file, so that no other one gets this key by default.
- `register.toml` has each board's number, MAC address and kind. Without it, all existing identities count as taken.
- `network.json` has the Wi-Fi and broker settings, and `broker-name.txt` the boards' name at the broker.
"""
