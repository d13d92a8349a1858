// Give and undo lessons, and say what became of them.

import { announce } from "./announcer.js";
import { lessonsOfClass } from "./counts.js";
import { byId, element, quoted, setAvailable } from "./dom.js";
import { withdraw } from "./notices.js";

const LESSONS_ADVISED = 3;

/** Replace the line below the classes. */
export function report(text) {
  byId("outcome").replaceChildren(text);
}

function describe(fleet, { board, label, outcome, other }) {
  switch (outcome) {
    case "taught": {
      const travel = fleet.boards[board].radio ? "and shares it by radio" : "but its radio is off";
      const isEnough = lessonsOfClass(fleet, fleet.boards[board], label) >= LESSONS_ADVISED;
      return `Board ${board} stored the lesson, ${travel}.${isEnough ? "" : " Three lessons each work best."}`;
    }
    case "clipped":
      return `Board ${board} stored the lesson, but it was too loud. Undo it, and speak from further away.`;
    case "close":
      return `Board ${board} stored the lesson, but it is much like ${quoted(fleet.classes[other]?.name)}. Undo it if that was a mistake.`;
    case "unlike":
      return `Board ${board} stored the lesson, but it sounds nothing like the typed text. Teach it again to add that wording, or undo it.`;
    case "silent":
      return `Board ${board} heard nothing, so it stored no lesson. Press Teach again, and speak at once.`;
    case "dark":
      return `The picture was too dark, so board ${board} stored no lesson. Add light, and teach again.`;
    case "cancelled":
      return "The lesson was cancelled, and nothing was stored.";
    case "undone":
      return `Board ${board} took back its last lesson.`;
    case "no-undo":
      return `Board ${board} has no lesson of its own to undo.`;
    default:
      return `Board ${board} got nothing usable from the ${fleet.input === "sound" ? "microphone" : "camera"}. Teach again.`;
  }
}

export class Teaching {
  #fleet;
  #input;

  constructor(fleet, input, redraw) {
    this.#fleet = fleet;
    this.#input = input;
    byId("teacher").append(...fleet.boards.map(({ id }) => element("option", { value: id, textContent: `board ${id}` })));
    byId("teacher").onchange = redraw;
    byId("undo").onclick = () => {
      if (!fleet.lesson) fleet.undo(this.teacher);
    };
    addEventListener("keydown", ({ key }) => {
      if (key === "Escape") fleet.cancelLesson();
    });
    fleet.on("listening", ({ active }) => {
      if (active) announce("Now.");
    });
    fleet.on("lesson", (lesson) => report(describe(fleet, lesson)));
  }

  /** The number of the board that gets the lessons. */
  get teacher() {
    return Number(byId("teacher").value);
  }

  /** Record a lesson. This starts the microphone or camera if it is off. */
  async teach(name) {
    if (!(await this.#input.start()) || this.#fleet.lesson) return;
    const label = this.#fleet.classes.findIndex((other) => other.name === name); // The permission may have taken a while.
    if (label < 0) return;
    report("");
    withdraw("hidden");
    this.#fleet.teach(this.teacher, label);
  }

  draw() {
    setAvailable(byId("undo"), this.#fleet.boards[this.teacher].canUndo && !this.#fleet.lesson);
  }
}
