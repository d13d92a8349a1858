"""Talk to one board as Home Assistant does; this runs in ESPHome's environment.

usage: home_assistant.py PORT

Prints each state or event as a line of JSON, [name, value].
Reads lines of JSON: [button] presses, [action, data] calls.
"""

import asyncio
import json
import sys

import aioesphomeapi


async def main(port):
    client = aioesphomeapi.APIClient("127.0.0.1", port, None)
    for _ in range(600):
        try:
            await client.connect(login=True)
            break
        except aioesphomeapi.APIConnectionError:
            await asyncio.sleep(0.1)
    entities, actions = await client.list_entities_services()
    names = {entity.key: entity.name for entity in entities}

    def show(state):
        value = state.event_type if isinstance(state, aioesphomeapi.Event) else state.state
        print(json.dumps([names[state.key], value]), flush=True)

    client.subscribe_states(show)
    while line := await asyncio.to_thread(sys.stdin.readline):
        name, *data = json.loads(line)
        if data:
            await client.execute_service(next(action for action in actions if action.name == name), *data)
        else:
            client.button_command(next(entity.key for entity in entities if entity.name == name))


asyncio.run(main(int(sys.argv[1])))
