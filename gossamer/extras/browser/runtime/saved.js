// The format in which a page stores a fleet: "GSAV", u32 format, u32 CRC-32 of the rest, u32 length of a JSON text, that
// text, and then the bytes that it lists. These are each board's flash without its erased end, and the recordings.
import { concat, crc32, u32, utf8, viewOf } from "./bytes.js";
import { FleetError } from "./errors.js";

const MAGIC = 0x56415347;
const FORMAT = 1;
const CHECKED_FROM = 12;
const TEXT_AT = 16;
const ERASED = 0xff;

export function erasedFlash(bytes) {
  return new Uint8Array(bytes).fill(ERASED);
}

function withoutErasedEnd(flash) {
  return flash.subarray(0, flash.findLastIndex((byte) => byte !== ERASED) + 1);
}

/** Return what the fleet file says about all that the page can change. */
function fileEdition({ classes, pronounce }) {
  return { classes, pronounce };
}

export function packSaved(description, { classes, pronounce, fileNames, flashes, recordings }) {
  const used = flashes.map(withoutErasedEnd);
  const text = utf8(
    JSON.stringify({
      storageKey: description.storageKey,
      file: fileEdition(description),
      classes: classes.map(({ name, say }) => ({ name, say })),
      pronounce,
      fileNames,
      flashBytes: used.map((flash) => flash.length),
      recordings: recordings.map(({ data, ...about }) => ({ ...about, bytes: data.length })),
    }),
  );
  const checked = concat([u32(text.length), text, ...used, ...recordings.map(({ data }) => data)]);
  return concat([u32(MAGIC, FORMAT, crc32(checked)), checked]);
}

function checkIntact(saved) {
  const isOurs = saved instanceof Uint8Array && saved.length >= TEXT_AT && viewOf(saved).getUint32(0, true) === MAGIC;
  if (!isOurs || viewOf(saved).getUint32(8, true) !== crc32(saved.subarray(CHECKED_FROM))) {
    throw new FleetError("damaged", "The saved lessons are damaged and cannot be loaded.");
  }
  if (viewOf(saved).getUint32(4, true) !== FORMAT) {
    throw new FleetError("other-fleet", "The saved lessons need a newer version of Gossamer.");
  }
}

/** Return what `packSaved` was given. If the fleet file's classes have been edited since, they win, and `displaced` names
 *  the saved classes that are not among them. Throws FleetError. */
export function unpackSaved(description, saved) {
  checkIntact(saved);
  let at = TEXT_AT;
  const take = (bytes) => {
    at += bytes;
    return saved.slice(at - bytes, at);
  };
  const about = JSON.parse(new TextDecoder().decode(take(viewOf(saved).getUint32(CHECKED_FROM, true))));
  if (about.storageKey !== description.storageKey) {
    throw new FleetError("other-fleet", "The saved lessons were taught with another fleet file, and do not fit this one.");
  }
  const flashes = about.flashBytes.map((bytes) => {
    const flash = erasedFlash(description.flashBytes);
    flash.set(take(bytes));
    return flash;
  });
  const recordings = about.recordings.map(({ bytes, ...recording }) => ({ ...recording, data: take(bytes) }));
  const namesOf = (list) => list.map(({ name }) => name);
  const isSameFile = JSON.stringify(about.file) === JSON.stringify(fileEdition(description));
  const { classes, pronounce, fileNames = namesOf(description.classes) } = isSameFile ? about : description;
  const displaced = namesOf(about.classes).filter((name) => !namesOf(classes).includes(name));
  return { classes, pronounce, fileNames, flashes, recordings, displaced };
}
