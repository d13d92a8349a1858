"""Watch, teach and update running boards through their MQTT broker (docs/fleets/fleet-watching.md).

`at_broker` connects to the boards, and `watch` records what they report. `questions`, `answering` and `person` handle
the questions of unsure boards. `rollout` and `courier` deliver releases. `home_assistant` publishes the entities.
"""
