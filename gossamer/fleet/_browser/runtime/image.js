// Give a fleet's image other classes, as gossamer/fleet/image.py would have built it (SPEC.md 11, 15.1).
// `layout` comes from fleet.json, and says where the words are.
import { concat, crc32, u32, utf8, viewOf } from "./bytes.js";

const BLOCK_HEAD_BYTES = 8;
const LENGTH_AT = 8;
const CRC_AT = 12;

/** Throw unless an image is intact. A patched image gets a new checksum, which would hide any damage from the boards. */
export function checkImage(image, { layout }) {
  if (viewOf(image).getUint32(CRC_AT, true) !== crc32(image.subarray(layout.headerBytes))) {
    throw new Error("the image has a wrong checksum");
  }
}

/** Return a Map from the tag of each block to a copy of its contents, in the image's order. */
function readBlocks(image, layout) {
  const view = viewOf(image);
  const blocks = new Map();
  for (let at = layout.blocksAt; at < image.length; at += view.getUint32(at + 4, true)) {
    blocks.set(view.getUint32(at, true), image.slice(at + BLOCK_HEAD_BYTES, at + view.getUint32(at + 4, true)));
  }
  return blocks;
}

/** Return the word `model`, by which boards tell whether they learn the same. */
function modelNumber(blocks, layout, names) {
  const fleet = blocks.get(layout.tags.FLEET);
  const words = layout.fleetWordsAt;
  const shape = fleet.subarray(words.front, words.step + 4);
  const numbers = fleet.subarray(layout.numbersAt, layout.numbersEnd);
  const options = blocks.get(layout.tags.FRONT) ?? new Uint8Array();
  return crc32(concat([utf8([layout.learner, ...names].join("\0")), shape, numbers, options]));
}

function pack(head, blocks, layout) {
  const packed = [...blocks].flatMap(([tag, contents]) => [u32(tag, BLOCK_HEAD_BYTES + contents.length), contents]);
  const image = concat([head, ...packed]);
  viewOf(image).setUint32(LENGTH_AT, image.length, true);
  viewOf(image).setUint32(CRC_AT, crc32(image.subarray(layout.headerBytes)), true);
  return image;
}

/** Return the image of the fleet file with these classes, given the image and description of the unchanged file. */
export function withClasses(image, description, classes) {
  const { layout, background } = description;
  const names = classes.map(({ name }) => name);
  const head = image.slice(0, layout.blocksAt);
  const blocks = readBlocks(image, layout);
  const fleet = viewOf(blocks.get(layout.tags.FLEET));
  viewOf(head).setUint32(layout.classesAt, names.length, true);
  fleet.setUint32(layout.fleetWordsAt.model, modelNumber(blocks, layout, names), true);
  fleet.setUint32(layout.fleetWordsAt.background, background === null ? names.length : names.indexOf(background), true);
  blocks.set(layout.tags.CLASSES, u32(...names.map((name) => crc32(utf8(name)))));
  return pack(head, blocks, layout);
}
