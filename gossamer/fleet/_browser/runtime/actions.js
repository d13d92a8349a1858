// The fleet file's actions, for the classes that the page has now (SPEC.md 15.23).
import { concat, padded, u16, u32 } from "./bytes.js";

/** Return the actions without the effects of removed classes. An output that no class switches any more is left out. */
export function actionsFor(description, classes) {
  const names = new Set(classes.map(({ name }) => name));
  return description.actions
    .map((action) => ({ ...action, effects: action.effects.filter(({ name }) => names.has(name)) }))
    .filter(({ effects }) => effects.length > 0)
    .map((action) => ({ ...action, pulseMs: action.effects.some(({ verb }) => verb === "pulse") ? action.pulseMs : 0 }));
}

/** Return the contents of the block ACTIONS. */
export function actionsBlock(description, classes) {
  const { effects: numbers, outputs } = description.layout;
  const rows = actionsFor(description, classes).map(({ pin, activeLow, start, boards, pulseMs, effects }) => {
    const flags = (activeLow ? outputs.ACTIVE_LOW : 0) | (start === "on" ? outputs.STARTS_ON : 0);
    const verbs = classes.map(({ name }) => effects.find((effect) => effect.name === name)?.verb ?? "none");
    const head = [Uint8Array.of(pin, flags), u16(boards.length), u32(pulseMs), u16(...boards)];
    return padded(concat([...head, Uint8Array.from(verbs, (verb) => numbers[verb])]));
  });
  return concat(rows);
}
