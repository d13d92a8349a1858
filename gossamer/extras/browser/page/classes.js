// The list of classes, in which the visitor adds, renames, removes and teaches them.

import { isKnown, lessonsOfClass } from "./counts.js";
import { byId, classColor, counted, element, fromTemplate, quoted, setAvailable, setText } from "./dom.js";
import { report } from "./teaching.js";

export class ClassList {
  #fleet;
  #teaching;
  #onAdded;
  #noun;
  #cue;
  #drawn = ""; // The classes for which the rows were built, as JSON.
  #changes = Promise.resolve();

  constructor(fleet, teaching, onAdded) {
    this.#fleet = fleet;
    this.#teaching = teaching;
    this.#onAdded = onAdded;
    const isSound = fleet.input === "sound";
    this.#noun = isSound ? "command" : "class";
    this.#cue = isSound ? "Say it" : "Show it";
    byId("classes-title").textContent = isSound ? "Commands" : "Classes";
    byId("new-name").placeholder = isSound ? "Type your own command" : "Name another thing";
    byId("new-name").setAttribute("aria-label", `New ${this.#noun}`);
    byId("typing").hidden = !fleet.canType;
    byId("add").onsubmit = (event) => {
      event.preventDefault();
      this.#add(byId("new-name").value.trim(), fleet.canType && byId("is-typed").checked);
    };
  }

  draw() {
    const { classes, lesson, boards } = this.#fleet;
    if (JSON.stringify(classes) !== this.#drawn) this.#build();
    classes.forEach(({ name, say }, label) => {
      const row = byId("classes").children[label];
      const lessons = lessonsOfClass(this.#fleet, boards[this.#teaching.teacher], label);
      const facts = [];
      if (say.length) facts.push(say.length === 1 && say[0] === name ? "typed" : `typed as ${say.map(quoted).join(", ")}`);
      if (this.#fleet.givenClasses.has(name)) facts.push("lessons from the fleet file");
      if (lessons) facts.push(counted(lessons, "lesson"));
      setText(row.querySelector(".known"), facts.join(", ") || "not known yet");
      const button = row.querySelector(".teach");
      button.classList.toggle("now", lesson?.label === label);
      setText(button, lesson?.label === label ? this.#cue : "Teach");
      setAvailable(button, !lesson);
    });
  }

  /** Make the rows anew, and give the focus back to the control in the same place. */
  #build() {
    const list = byId("classes");
    const controls = () => [...list.querySelectorAll("input, button")];
    const focused = controls().indexOf(document.activeElement);
    this.#drawn = JSON.stringify(this.#fleet.classes);
    list.replaceChildren(...this.#fleet.classes.map((entry, label) => this.#row(entry, label)));
    if (focused >= 0) (controls()[focused] ?? byId("new-name")).focus();
  }

  #row({ name, pronounced, warnings }, label) {
    const row = fromTemplate("class");
    row.style.setProperty("--class", classColor(label));
    const field = row.querySelector(".name");
    field.value = name;
    field.setAttribute("aria-label", `Name of ${this.#noun} ${label + 1}`);
    field.onchange = async () => {
      if (!(await this.#rename(name, field.value.trim()))) field.value = name;
    };
    const teach = row.querySelector(".teach");
    teach.setAttribute("aria-label", `Teach ${name}`);
    // A click may be what ends a renaming, so the lesson waits for that.
    teach.onclick = () => this.#changes.then(() => this.#teaching.teach(field.value.trim()));
    const remove = row.querySelector(".remove");
    remove.setAttribute("aria-label", `Remove ${name}`);
    remove.onclick = () => this.#remove(name);
    row.append(...pronounced.filter(({ guessed, corrected }) => guessed || corrected).map((word) => this.#pronunciation(word)));
    row.append(...warnings.map((text) => element("span", { className: "note warning", textContent: text })));
    return row;
  }

  #pronunciation({ word, sounds, guessed }) {
    const line = fromTemplate("pronunciation");
    line.querySelector("span").textContent = `${quoted(word)} is ${guessed ? "guessed to sound" : "said"} like`;
    const field = line.querySelector("input");
    field.value = sounds;
    field.onchange = async () => {
      const pronounce = { [word]: field.value.trim().toUpperCase() };
      if (await this.#change((classes) => classes, { pronounce })) report("The boards now use this pronunciation.");
    };
    return line;
  }

  async #add(name, isTyped) {
    if (!(await this.#change((classes) => [...classes, { name, say: isTyped ? [name] : [] }]))) return;
    byId("new-name").value = "";
    const label = this.#fleet.classes.length - 1;
    if (isTyped) report("All boards know the new command. Say it.");
    else if (isKnown(this.#fleet, label)) report(`The lessons for ${quoted(name)} are back.`);
    else report(`Press Teach beside the new ${this.#noun}.`);
    this.#onAdded(label);
  }

  async #rename(oldName, name) {
    if (!(await this.#enqueue(() => this.#fleet.rename(oldName, name)))) return false;
    const notes = [`${quoted(name)} keeps the lessons and actions of ${quoted(oldName)}.`];
    if (this.#fleet.givenClasses.has(name)) notes.push("Before you flash, also rename its labels in the project's folders of lessons.");
    report(notes.join(" "));
    return true;
  }

  async #remove(name) {
    const note = this.#setAsideNote(name);
    if (await this.#change((classes) => classes.filter((entry) => entry.name !== name))) report(note);
  }

  /** Say what the boards lose while no class has this name. */
  #setAsideNote(name) {
    const label = this.#fleet.classes.findIndex((entry) => entry.name === name);
    const hasLessons = this.#fleet.boards.some((board) => board.samples[label] > 0);
    const pins = this.#fleet.actions.filter((action) => action.name === name).map(({ pin }) => `pin ${pin}`);
    const parts = [];
    if (hasLessons) parts.push("lessons");
    if (pins.length) parts.push(`actions on ${pins.join(" and ")}`);
    return parts.length ? `The ${parts.join(" and the ")} for ${quoted(name)} are set aside. They return with that name.` : "";
  }

  #change(edit, options) {
    const classes = () => this.#fleet.classes.map(({ name, say }) => ({ name, say }));
    return this.#enqueue(() => this.#fleet.setClasses(edit(classes()), options));
  }

  /** Make a change once the earlier ones are done, and tell whether the boards accepted it. */
  #enqueue(change) {
    this.#changes = this.#changes.then(async () => {
      try {
        this.#fleet.cancelLesson();
        await change();
        return true;
      } catch (error) {
        report(error.message);
        return false;
      }
    });
    return this.#changes;
  }
}
