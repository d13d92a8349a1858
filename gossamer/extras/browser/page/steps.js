// Show the next three steps of a short tour, which ends with real boards.

import { isKnown, lessonsMissing } from "./counts.js";
import { byId, element, quoted } from "./dom.js";

const SHOWN = 3;

/** Return the steps as [key, title, detail]. A detail in a list is a command line. */
export function tour(fleet) {
  const isSound = fleet.input === "sound";
  const { downloadFile: file, downloadFolder: folder } = fleet;
  const typed = fleet.classes.find(({ say }) => say.length);
  const unknown = fleet.classes.find((_, label) => !isKnown(fleet, label));
  const steps = [["start", isSound ? "Start listening" : "Start the camera", "Allow it when the browser asks."]];
  if (typed) steps.push(["recognize", `Say ${quoted(typed.say[0])}`, "It is typed, so it needs no lesson."]);
  if (isSound) {
    steps.push(
      ["teach", unknown ? `Teach ${quoted(unknown.name)}` : "Teach a command", "Press Teach, and say it. Only one board is taught."],
      ["spread", "Say it again", "The boards that you never taught recognize it."],
    );
    if (fleet.sharesOutputs) steps.push(["share", "Speak to one board only", "Its command switches the lamps of the others too."]);
  } else {
    steps.push(
      ["teach", "Teach two classes", "Press Teach, and hold the thing still."],
      ["spread", "Show one of them again", "The boards that you never taught recognize it."],
    );
  }
  steps.push(
    ["miss", "Switch a radio off, and teach", "That board misses the lesson."],
    ["catch up", "Switch the radio on again", "The board catches up by itself."],
    ["download", "Save your recordings", "Unpack them into your project."],
    ["try", "Play them on your PC", [`gossamer fleet try ${file} --trace ${folder}`]],
    ["flash", "Flash real boards", [`gossamer fleet flash ${file}`]],
  );
  return steps;
}

function item([, title, detail]) {
  const explanation = element("span");
  explanation.append(Array.isArray(detail) ? element("code", { textContent: detail[0] }) : detail);
  const made = element("li");
  made.append(element("b", { textContent: title }), explanation);
  return made;
}

export class Steps {
  #fleet;
  #done = new Set();
  #drawn = "";

  constructor(fleet, teaching) {
    this.#fleet = fleet;
    for (const name of document.querySelectorAll("#onward .file")) name.textContent = fleet.downloadFile;
    byId("starter").textContent = fleet.input === "sound" ? "words" : "camera";
    fleet.on("event", ({ board, label }) => {
      this.#done.add("recognize");
      if (fleet.listener !== null && !fleet.lesson) this.#done.add("share");
      const isByRadio = board !== teaching.teacher && fleet.boards[board].samples[label] > 0;
      if (isByRadio && !fleet.lesson) this.#done.add("spread");
    });
  }

  draw(isSensing) {
    this.#observe(isSensing);
    const next = tour(this.#fleet).filter(([key]) => !this.#done.has(key)).slice(0, SHOWN);
    if (JSON.stringify(next) === this.#drawn) return;
    this.#drawn = JSON.stringify(next);
    byId("steps").replaceChildren(...next.map(item));
  }

  #observe(isSensing) {
    const { boards, classes, input } = this.#fleet;
    const mark = (key, isDone) => (isDone ? this.#done.add(key) : this.#done.delete(key));
    const taught = classes.filter((_, label) => boards.some((board) => board.samples[label] > 0));
    const behind = boards.filter((board) => lessonsMissing(this.#fleet, board) > 0);
    mark("start", isSensing);
    mark("teach", taught.length >= (input === "sound" ? 1 : 2));
    if (behind.length && boards.some((board) => !board.radio)) this.#done.add("miss");
    if (this.#done.has("miss") && !behind.length) this.#done.add("catch up");
  }
}
