// Pack the recordings of lessons as a trace folder (docs/fleets/traces.md), with a new version of the fleet file that names it.
//
// As in the page, every board senses all recordings, and is told the class of those that were taught on it. They are then
// played once more without labels, because `gossamer fleet try` scores the second half of the time.
import { actionsFor } from "./actions.js";
import { concat, utf8 } from "./bytes.js";
import { FleetError } from "./errors.js";
import { png, unzip, wav, zip } from "./formats.js";

const SAVED_ENDING = ".page";
const MARGIN_MS = 0.5; // A label's span is this much shorter at each end, so that rounding cannot move it by a row.

/** Write a string as TOML and the label tracks read it. */
function quoted(text) {
  return JSON.stringify(text).replace(/[\x7f\x85\u2028\u2029]/g, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

function list(texts) {
  return `[${texts.map(quoted).join(", ")}]`;
}

/** Return the span that makes `fleet try` give a label at the same time, and for the same windows, as the page did. */
function spanMs({ rateHz, window, labels }, firstSample, { labelAt, lastMs }) {
  const windowMs = (1000 * window) / rateHz;
  const labelMs = (1000 * (firstSample + labelAt)) / rateHz;
  if (labels === "state") return [labelMs - lastMs - windowMs, labelMs];
  return [labelMs - lastMs - windowMs / 2, labelMs - windowMs / 2];
}

function track(spans) {
  const lines = spans.map(({ beginMs, endMs, name }) => {
    const times = [beginMs + MARGIN_MS, endMs - MARGIN_MS].map((ms) => (ms / 1000).toFixed(4));
    return `${times.join("\t")}\t${/^[\p{L}\p{N}]([\p{L}\p{N} ]*[\p{L}\p{N}])?$/u.test(name) ? name : quoted(name)}\n`;
  });
  return utf8(lines.join(""));
}

function soundFiles(description, recordings, boards) {
  const played = [...recordings, ...recordings];
  const spans = [];
  let samples = 0;
  for (const recording of played) {
    const [beginMs, endMs] = spanMs(description, samples, recording);
    spans.push({ beginMs, endMs, name: recording.name, board: recording.board });
    samples += recording.data.length / 2;
  }
  const sound = wav(concat(played.map(({ data }) => data)), description.rateHz);
  return boards.flatMap((board) => [
    [`${board}.wav`, sound],
    [`${board}.txt`, track(spans)],
    [`${board}.told.txt`, track(spans.slice(0, recordings.length).filter((span) => span.board === board))],
  ]);
}

async function pictureFiles({ picture, rateHz, region }, recordings, boards) {
  const pictures = await Promise.all(recordings.map(({ data }) => png(data, picture)));
  const periodMs = Math.max(Math.round(1000 / rateHz), 20); // A trace needs 11 ms for a picture and its label.
  const [heading, cutTo] = region ? [",region", `,${region.join(" ")}`] : ["", ""]; // So that nothing crops them again.
  return boards.flatMap((board) => {
    const lines = [...recordings, ...recordings].map((recording, row) => {
      const name = `"${recording.name.replaceAll('"', '""')}"`;
      const isTold = row < recordings.length && recording.board === board;
      return `${(row + 1) * periodMs},${row % recordings.length}.png,${isTold ? name : ""},${name}${cutTo}\n`;
    });
    return [
      [`${board}/pictures.csv`, utf8(`ms,file,label,truth${heading}\n${lines.join("")}`)],
      ...pictures.map((bytes, number) => [`${board}/${number}.png`, bytes]),
    ];
  });
}

function actionLines({ pin, activeLow, start, sharedOption, boards, pulseMs, effects }) {
  const lines = ["", "[[fleet.actions]]", `pin = ${pin}`];
  for (const verb of new Set(effects.map((effect) => effect.verb))) {
    lines.push(`${verb} = ${list(effects.filter((effect) => effect.verb === verb).map(({ name }) => name))}`);
  }
  if (pulseMs > 0) lines.push(`pulse_s = ${pulseMs / 1000}`);
  if (activeLow) lines.push("active_low = true");
  if (start !== "off") lines.push(`start = ${quoted(start)}`);
  if (sharedOption !== null) lines.push(`shared = ${sharedOption}`);
  if (boards.length > 0) lines.push(`boards = [${boards.join(", ")}]`);
  return lines;
}

function table(entries) {
  return `{ ${entries.map(([key, value]) => `${quoted(key)} = ${value}`).join(", ")} }`;
}

function typingLines({ classes, pronounce }) {
  const isTyped = classes.some(({ say }) => say.length > 0);
  const reworded = classes.filter(({ name, say }) => say.length !== 1 || say[0] !== name);
  const corrections = Object.entries(pronounce);
  const lines = [`typed = ${isTyped}`];
  if (isTyped && reworded.length > 0) lines.push(`say = ${table(reworded.map(({ name, say }) => [name, list(say)]))}`);
  if (corrections.length > 0) lines.push(`pronounce = ${table(corrections.map(([word, sounds]) => [word, quoted(sounds)]))}`);
  return lines;
}

function fleetFile(description, edition, hasRecordings) {
  const { classes } = edition;
  const { fileHead, fileTail, folder, earlierFolders } = description.download;
  const lines = [
    `classes = ${list(classes.map(({ name }) => name))}`,
    ...(description.typing ? typingLines(edition) : []),
    `lessons = ${list(hasRecordings ? [...earlierFolders, folder] : earlierFolders)}`,
  ];
  const actions = actionsFor(description, classes).flatMap(actionLines);
  return [`${fileHead}${lines.join("\n")}\n${fileTail}`.trimEnd(), ...actions, ""].join("\n");
}

function readme({ input, download: { file, folder } }, hasRecordings) {
  const starter = input === "sound" ? "words" : "camera";
  const aboutRecordings = `
To play the recordings to boards on this PC:

    gossamer fleet try my-fleet/${file} --trace my-fleet/${folder}

The boards are then tested on the recordings that they were taught with, so the score says nothing about new ones.
`;
  return `Unpack this file into the folder of your fleet file. If you have none yet, make one first:

    gossamer new my-fleet --from ${starter}

Let it replace ${file}, which then has the classes and lessons from the browser. If the page was not started from
your own ${file}, copy your settings into the new one, above all the line "board = ...". To flash a board:

    gossamer fleet flash my-fleet/${file}
${hasRecordings ? aboutRecordings : ""}`;
}

/** Return `{name, bytes}` of the ZIP file. `edition` has `classes` and `pronounce`, and `saved` is the state that
 *  the page can load again. Throws FleetError. */
export async function packDownload(description, edition, recordings, boardCount, saved) {
  const hasRecordings = recordings.length > 0;
  if (!hasRecordings && !edition.classes.some(({ say }) => say.length > 0)) {
    throw new FleetError("empty", "There is nothing to download yet. Teach a board first.");
  }
  const { file, folder } = description.download;
  const boards = Array.from({ length: boardCount }, (_, board) => board);
  const traceFiles = description.input === "sound" ? soundFiles : pictureFiles;
  const fleetText = fleetFile(description, edition, hasRecordings);
  const traces = hasRecordings ? await traceFiles(description, recordings, boards) : [];
  const files = [
    [file, utf8(fleetText)],
    [`${folder}${SAVED_ENDING}`, saved],
    [`${folder}.txt`, utf8(readme(description, hasRecordings))],
    ...traces.map(([path, bytes]) => [`${folder}/${path}`, bytes]),
  ];
  return { name: `${description.name}-lessons.zip`, bytes: zip(files) };
}

/** Return the saved state in a download, or in the file of it that holds that state. Throws FleetError. */
export function savedIn(name, bytes) {
  const found = [[name, bytes], ...unzip(bytes)].find(([path]) => path.endsWith(SAVED_ENDING));
  if (found) return found[1];
  const older = "If it is from Gossamer 0.8 or earlier, unpack it, and run its fleet file with gossamer fleet try --live.";
  throw new FleetError("damaged", `${name} has no recordings that this page can load. ${older}`);
}
