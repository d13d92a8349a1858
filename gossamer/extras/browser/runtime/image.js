// Give a fleet's image other classes, as gossamer/fleet/image/image.py would have built it (SPEC.md 11, 15.1).
// `layout` comes from fleet.json, and says where the words are.
import { actionsBlock } from "./actions.js";
import { concat, crc32, padded, u32, utf8, viewOf } from "./bytes.js";

const BLOCK_HEAD_BYTES = 8;
const GIVEN_HEAD_BYTES = 8;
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

/** Return the given examples of the fleet file as `{label, features}`, with the labels that their classes have now. */
function givenExamples(block, description, names) {
  const rowBytes = 1 + description.layout.features;
  const rows = Array.from({ length: block ? viewOf(block).getUint32(0, true) : 0 }, (_, row) => {
    const at = GIVEN_HEAD_BYTES + row * rowBytes;
    return { label: names.indexOf(description.classes[block[at]].name), features: block.subarray(at + 1, at + rowBytes) };
  });
  return rows.filter(({ label }) => label >= 0).sort((a, b) => a.label - b.label); // Within a class, they stay sorted.
}

/** Return the names of the classes for which the fleet file's image has examples. */
export function givenClasses(image, description) {
  const { layout, classes } = description;
  const names = classes.map(({ name }) => name);
  const examples = givenExamples(readBlocks(image, layout).get(layout.tags.GIVEN), description, names);
  return new Set(examples.map(({ label }) => names[label]));
}

/** Return the contents of the block GIVEN (SPEC.md 15.21). */
function givenBlock(examples, wordings) {
  const rows = [...examples, ...wordings].flatMap(({ label, features }) => [Uint8Array.of(label), features]);
  return rows.length > 0 ? padded(concat([u32(examples.length, wordings.length), ...rows])) : new Uint8Array();
}

/** Return the contents of the block COMMANDS (SPEC.md 15.22). */
function commandsBlock({ margin = 0, rivals = [], wakeWords = [] } = {}) {
  if (margin === 0 && rivals.length + wakeWords.length === 0) return new Uint8Array();
  const block = padded(concat([u32(0, rivals.length, wakeWords.length), ...rivals, ...wakeWords]));
  viewOf(block).setFloat32(0, margin, true);
  return block;
}

function pack(head, blocks, layout) {
  const packed = [...blocks].flatMap(([tag, contents]) => [u32(tag, BLOCK_HEAD_BYTES + contents.length), contents]);
  const image = concat([head, ...packed]);
  viewOf(image).setUint32(LENGTH_AT, image.length, true);
  viewOf(image).setUint32(CRC_AT, crc32(image.subarray(layout.headerBytes)), true);
  return image;
}

/** Return the image of the fleet file with these classes, given the image and description of the unchanged file.
 *  `wordings` are the rows of the typed commands, each `{label, features}`, and `rules` say when they are obeyed. */
export function withClasses(image, description, classes, wordings, rules) {
  const { layout, background } = description;
  const names = classes.map(({ name }) => name);
  const head = image.slice(0, layout.blocksAt);
  const blocks = readBlocks(image, layout);
  const fleet = viewOf(blocks.get(layout.tags.FLEET));
  viewOf(head).setUint32(layout.classesAt, names.length, true);
  fleet.setUint32(layout.fleetWordsAt.model, modelNumber(blocks, layout, names), true);
  fleet.setUint32(layout.fleetWordsAt.background, background === null ? names.length : names.indexOf(background), true);
  blocks.set(layout.tags.CLASSES, u32(...names.map((name) => crc32(utf8(name)))));
  const examples = givenExamples(blocks.get(layout.tags.GIVEN), description, names);
  const optional = [
    [layout.tags.ACTIONS, actionsBlock(description, classes)],
    [layout.tags.GIVEN, givenBlock(examples, wordings)],
    [layout.tags.COMMANDS, commandsBlock(rules)],
  ];
  blocks.delete(layout.tags.COMMANDS); // It must follow a new block GIVEN.
  for (const [tag, contents] of optional) {
    if (contents.length > 0) blocks.set(tag, contents); // Only GIVEN and COMMANDS may be new, and they come last.
    else blocks.delete(tag);
  }
  return pack(head, blocks, layout);
}
