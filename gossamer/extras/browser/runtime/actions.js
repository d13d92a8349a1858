// The fleet file's actions, for the classes that the page has now (SPEC.md 15.23).
import { concat, padded, u16, u32 } from "./bytes.js";

/** Drop the options that have lost their classes, because a fleet file with them would be refused. */
function withoutIdleOptions(action) {
  const has = (...verbs) => action.effects.some(({ verb }) => verbs.includes(verb));
  const start = action.start === "last" && !has("on", "toggle") ? "off" : action.start;
  return { ...action, start, pulseMs: has("pulse") ? action.pulseMs : 0 };
}

/** Return the actions without the effects of removed classes. An output that no class switches any more is left out. */
export function actionsFor(description, classes) {
  const names = new Set(classes.map(({ name }) => name));
  return description.actions
    .map((action) => ({ ...action, effects: action.effects.filter(({ name }) => names.has(name)) }))
    .filter(({ effects }) => effects.length > 0)
    .map(withoutIdleOptions);
}

/** Return the contents of the block ACTIONS. */
export function actionsBlock(description, classes) {
  const { effects: numbers, outputs } = description.layout;
  const startFlags = { off: 0, on: outputs.STARTS_ON, last: outputs.RESTORES };
  const rows = actionsFor(description, classes).map(({ pin, activeLow, start, isShared, boards, pulseMs, effects }) => {
    const flags = (activeLow ? outputs.ACTIVE_LOW : 0) | (isShared ? outputs.SHARED : 0) | startFlags[start];
    const verbs = classes.map(({ name }) => effects.find((effect) => effect.name === name)?.verb ?? "none");
    const head = [Uint8Array.of(pin, flags), u16(boards.length), u32(pulseMs), u16(...boards)];
    return padded(concat([...head, Uint8Array.from(verbs, (verb) => numbers[verb])]));
  });
  return concat(rows);
}
