// The one line above the boards that says what to do right now.

import { isKnown } from "./counts.js";
import { byId, quoted, setText } from "./dom.js";

const LINGER_MS = 1500; // A recognized command is not replaced at once by the next suggestion.
const UNSURE_MS = 2500;

export class Prompt {
  #fleet;
  #suggested = 0; // The search for a known class to suggest begins here.
  #isRecording = false;
  #signals = []; // What the LED of each board shows.
  #unsureTimer = null;

  constructor(fleet, redraw) {
    this.#fleet = fleet;
    fleet.on("listening", ({ active }) => (this.#isRecording = active));
    fleet.on("light", ({ board, signal }) => {
      if (signal === this.#signals[board]) return;
      this.#signals[board] = signal;
      if (signal === "unsure") this.#showUnsure(redraw);
      redraw();
    });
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

  #showUnsure(redraw) {
    clearTimeout(this.#unsureTimer);
    this.#unsureTimer = setTimeout(() => {
      this.#unsureTimer = null;
      redraw();
    }, UNSURE_MS);
  }

  #known() {
    const count = this.#fleet.classes.length;
    const labels = Array.from({ length: count }, (_, at) => (this.#suggested + at) % count);
    return labels.find((label) => isKnown(this.#fleet, label));
  }

  #text() {
    const { classes, lesson, input, wakeWord } = this.#fleet;
    const verb = input === "sound" ? "Say" : "Show";
    const wording = (label) => quoted(classes[label].say[0] ?? classes[label].name);
    if (lesson) return this.#isRecording ? `${verb} ${wording(lesson.label)} now` : "Learning…";
    const knownCount = classes.filter((_, label) => isKnown(this.#fleet, label)).length;
    if (!knownCount) return `Press Teach, and ${verb.toLowerCase()} ${wording(0)}`;
    if (input !== "sound" && knownCount === 1) return "Teach a second class";
    if (this.#unsureTimer && !this.#signals.includes("class")) return "Not sure what you said. Try again";
    if (wakeWord && !this.#signals.includes("awake")) return `Say ${quoted(wakeWord)}, and wait for the light`;
    return `${verb} ${wording(this.#known())}`;
  }
}
