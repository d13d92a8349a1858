// @ts-check
// Carry a class's lessons and actions over to its new name.
import { concat, crc32, utf8, viewOf } from "./bytes.js";

// gs_log.h and gs_ledger_internal.h in firmware/fleet/store define these records.
const HEAD_BYTES = 8;
const KIND_AT = 2;
const CRC_AT = 4;
const CLASS_AT = HEAD_BYTES + 24;
const ENTRY_KINDS = [16, 22];

/**
 * Return a copy of a board's flash in which the samples of one class belong to another name.
 * @param {Uint8Array} flash
 * @param {string} oldName
 * @param {string} name
 */
export function renamedFlash(flash, oldName, name) {
  const copy = flash.slice();
  const view = viewOf(copy);
  const oldCrc = crc32(utf8(oldName));
  for (let at = 0; at + CLASS_AT < copy.length; at += 4) {
    if (!ENTRY_KINDS.includes(copy[at + KIND_AT]) || view.getUint32(at + CLASS_AT, true) !== oldCrc) continue;
    const end = at + HEAD_BYTES + view.getUint16(at, true);
    const checked = [copy.subarray(at, at + CRC_AT), copy.subarray(at + HEAD_BYTES, end)];
    if (view.getUint32(at + CRC_AT, true) !== crc32(concat(checked))) continue;
    view.setUint32(at + CLASS_AT, crc32(utf8(name)), true);
    view.setUint32(at + CRC_AT, crc32(concat(checked)), true);
  }
  return copy;
}

/**
 * Return the present name of each class of the fleet file after a renaming.
 * A removed class that had the new name gets none, because one name cannot have the actions of both.
 * @param {string[]} fileNames
 * @param {string} oldName
 * @param {string} name
 */
export function renamedFileNames(fileNames, oldName, name) {
  if (!fileNames.includes(oldName)) return fileNames;
  return fileNames.map((present) => {
    if (present === oldName) return name;
    return present === name ? "" : present;
  });
}

/**
 * Return a fleet's description as if its file had these names for its classes.
 * @param {{classes: {name: string}[], actions: {effects: {name: string}[]}[]}} description
 * @param {string[]} fileNames
 */
export function withFileNames(description, fileNames) {
  const names = new Map(description.classes.map(({ name }, label) => [name, fileNames[label]]));
  /** @param {{name: string}} named */
  const renamed = (named) => ({ ...named, name: names.get(named.name) });
  return {
    ...description,
    classes: description.classes.map(renamed),
    actions: description.actions.map((action) => ({ ...action, effects: action.effects.map(renamed) })),
  };
}
