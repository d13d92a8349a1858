// The one line above the boards that says what to do right now.

import { isKnown } from "./counts.js";
import { byId, quoted, setText } from "./dom.js";

const LINGER_MS = 1500; // A recognized command is not replaced at once by the next suggestion.

export class Prompt {
  #fleet;
  #suggested = 0; // The search for a known class to suggest begins here.
  #isRecording = false;

  constructor(fleet, redraw) {
    this.#fleet = fleet;
    fleet.on("listening", ({ active }) => (this.#isRecording = active));
    fleet.on("lesson", ({ label, stored }) => {
      if (stored) this.#suggested = label;
    });
    fleet.on("event", ({ label }) => {
      if (fleet.lesson || label !== this.#known()) return;
      setTimeout(() => {
        if (label === this.#known()) this.#suggested = label + 1;
        redraw();
      }, LINGER_MS);
    });
  }

  /** Suggest this class next, if the boards know it. */
  suggest(label) {
    this.#suggested = label;
  }

  draw(isSensing) {
    const prompt = byId("prompt");
    prompt.hidden = !isSensing;
    prompt.classList.toggle("now", Boolean(this.#fleet.lesson) && this.#isRecording);
    setText(prompt, this.#text());
  }

  #known() {
    const count = this.#fleet.classes.length;
    const labels = Array.from({ length: count }, (_, at) => (this.#suggested + at) % count);
    return labels.find((label) => isKnown(this.#fleet, label));
  }

  #text() {
    const { classes, lesson, input } = this.#fleet;
    const verb = input === "sound" ? "Say" : "Show";
    const wording = (label) => quoted(classes[label].say[0] ?? classes[label].name);
    if (lesson) return this.#isRecording ? `${verb} ${wording(lesson.label)} now` : "Learning…";
    const knownCount = classes.filter((_, label) => isKnown(this.#fleet, label)).length;
    if (!knownCount) return `Press Teach, and ${verb.toLowerCase()} ${wording(0)}`;
    if (input !== "sound" && knownCount === 1) return "Teach a second class";
    return `${verb} ${wording(this.#known())}`;
  }
}
