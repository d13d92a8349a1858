// Load the chosen fleet, and connect the parts of the page to it. runtime/fleet.js runs the boards.

import { announceEvents } from "./announcer.js";
import { offerListeners, showBoards } from "./boards.js";
import { ClassList } from "./classes.js";
import { byId, element } from "./dom.js";
import { Input } from "./input.js";
import { Keeper } from "./keeper.js";
import { notify } from "./notices.js";
import { Prompt } from "./prompt.js";
import { offerRecordings } from "./recordings.js";
import { loadFleet } from "./runtime/fleet.js";
import { Steps } from "./steps.js";
import { Teaching } from "./teaching.js";

const REDRAWING_EVENTS = ["event", "listening", "lesson", "samples", "status", "change"];
const RELOAD = { text: "Reload", run: () => location.reload() };

async function fetchText(name) {
  const response = await fetch(name);
  if (!response.ok) throw new Error(`${name} is missing (status ${response.status}).`);
  return response.text();
}

/** Return the fleet that the address names, or else the first, and link to the others. */
function chooseFleet(fleets) {
  const wanted = new URLSearchParams(location.search).get("fleet");
  const chosen = fleets.find(({ name }) => name === wanted) ?? fleets[0];
  for (const fleet of fleets.length > 1 ? fleets : []) {
    const href = `?${new URLSearchParams({ fleet: fleet.name })}`;
    const link = element("a", { href, textContent: fleet.input === "sound" ? "Microphone" : "Camera" });
    if (fleet === chosen) link.setAttribute("aria-current", "page");
    byId("fleets").append(link);
  }
  return chosen;
}

async function show(fleet, drawing) {
  let isDue = false;
  // The boards send their events in bursts, and one drawing after each burst is enough.
  const redraw = () => {
    if (!isDue) queueMicrotask(draw);
    isDue = true;
  };
  const keeper = new Keeper(fleet);
  const input = new Input(fleet);
  const teaching = new Teaching(fleet, input, redraw);
  const prompt = new Prompt(fleet, redraw);
  const steps = new Steps(fleet, teaching);
  const classes = new ClassList(fleet, teaching, (label) => {
    prompt.suggest(label);
    redraw();
  });
  const drawRecordings = offerRecordings(fleet, keeper);
  const drawBoards = showBoards(fleet, drawing, (board, isOn) => {
    fleet.setRadio(board, isOn);
    redraw();
  });

  function draw() {
    isDue = false;
    drawBoards(teaching.teacher, input.isOn);
    prompt.draw(input.isOn);
    steps.draw(input.isOn);
    classes.draw();
    teaching.draw();
    drawRecordings();
  }

  for (const type of REDRAWING_EVENTS) fleet.on(type, redraw);
  input.addEventListener("change", redraw);
  offerListeners(fleet, redraw);
  announceEvents(fleet);
  await keeper.open();
  draw();
  document.querySelector("main").hidden = false;
  document.querySelector("aside").hidden = false;
  performance.mark("ready");
}

addEventListener("error", ({ message }) => {
  notify("fault", `The page has failed (${message}). Your stored lessons are kept.`, RELOAD);
});

try {
  const [list, svg] = await Promise.all([fetchText("fleets.json"), fetchText("board.svg")]);
  const { path } = chooseFleet(JSON.parse(list).fleets);
  const drawing = new DOMParser().parseFromString(svg, "text/html").querySelector("svg");
  await show(await loadFleet(new URL(path, location.href)), drawing);
} catch (error) {
  notify("load", `The boards cannot start. ${error.message}`, RELOAD);
} finally {
  byId("loading").hidden = true;
}
