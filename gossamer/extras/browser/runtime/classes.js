// Check the classes that a visitor asks for, by the rules of a fleet file.
import { crc32, utf8 } from "./bytes.js";
import { FleetError } from "./errors.js";

function refuse(message) {
  throw new FleetError("classes", message);
}

/** Return a copy of the classes, each with `name` and `say`. Throws FleetError. */
export function checkedClasses(description, wanted) {
  const { minClasses, maxClasses, background, typing } = description;
  if (wanted.length < minClasses) refuse(`The boards need at least ${minClasses} ${minClasses > 1 ? "classes" : "class"}.`);
  if (wanted.length > maxClasses) refuse(`This page has room for ${maxClasses} classes.`);
  const namesByCrc = new Map();
  for (const { name, say = [] } of wanted) {
    if (typeof name !== "string" || !name.trim()) refuse("Each class needs a name.");
    if (/\p{Surrogate}/u.test(name)) refuse(`“${name}” has a broken character; type it again.`);
    if (say.length > 0 && !typing) refuse("This fleet cannot recognize typed commands; teach the class instead.");
    if (say.length > 0 && name === background) refuse(`“${name}” is the background class, which is never reported.`);
    const crc = crc32(utf8(name));
    if (namesByCrc.get(crc) === name) refuse(`There is already a class “${name}”.`);
    if (namesByCrc.has(crc)) refuse(`Boards would confuse the names “${namesByCrc.get(crc)}” and “${name}”; change one.`);
    namesByCrc.set(crc, name);
  }
  if (background !== null && !wanted.some(({ name }) => name === background)) {
    refuse(`“${background}” is the background class of this fleet, so it cannot be removed.`);
  }
  return wanted.map(({ name, say = [] }) => ({ name, say: [...say] }));
}
