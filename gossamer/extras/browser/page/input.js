// Switch the microphone or camera on and off, feed the boards with it, and keep their time going without it.

import { camera } from "./camera.js";
import { byId } from "./dom.js";
import { Meter } from "./meter.js";
import { microphone } from "./microphone.js";
import { notify, withdraw } from "./notices.js";

const TICK_MS = 100;
const TICK_MAX_MS = 1000; // After a sleep of the computer, the boards do not make up for the time.
const STALLED_TICKS = 80; // A sensor that delivers nothing for so long is given up. A slow fleet's period is added.

function explain(error, device) {
  switch (error.name) {
    case "NotAllowedError":
    case "SecurityError":
      return `The browser may not use the ${device}. Allow it in the site settings beside the address, and start again.`;
    case "NotFoundError":
    case "OverconstrainedError":
      return `No ${device} was found. Connect one, and start again.`;
    case "NotReadableError":
    case "AbortError":
      return `The ${device} does not start. Close other programs that use it, and start again.`;
    default:
      return `The ${device} does not start: ${error.message}`;
  }
}

/** The sensor of all three boards. It sends the event "change" when it starts or stops. */
export class Input extends EventTarget {
  #fleet;
  #sensor;
  #meter;
  #stream = null;
  #disconnect = null;
  #starting = null;
  #emptyTicks = 0;

  constructor(fleet) {
    super();
    this.#fleet = fleet;
    this.#sensor = fleet.input === "sound" ? microphone : camera;
    this.#meter = fleet.input === "sound" ? new Meter(fleet.rateHz) : null;
    byId("power").onclick = () => (this.isOn ? this.stop() : this.start());
    document.addEventListener("visibilitychange", () => this.#followVisibility());
    this.#keepTime();
    this.#changed();
  }

  get isOn() {
    return this.#disconnect !== null;
  }

  /** Start the sensor unless it runs, and tell whether it does. A failure is explained in a notice. */
  async start() {
    if (!this.isOn) {
      this.#starting ??= this.#open().finally(() => (this.#starting = null));
      await this.#starting;
    }
    return this.isOn;
  }

  stop() {
    this.#fleet.cancelLesson();
    this.#disconnect?.();
    this.#disconnect = null;
    for (const track of this.#stream?.getTracks() ?? []) track.stop();
    this.#stream = null;
    this.#changed();
  }

  async #open() {
    const device = this.#sensor.name;
    if (!navigator.mediaDevices) {
      notify("input", `Browsers offer the ${device} only to pages at https:// or localhost. Open this page there.`);
      return;
    }
    const onLost = () => {
      this.stop();
      notify("input", `The ${device} was disconnected. Your lessons are kept. Connect it, and start again.`);
    };
    try {
      this.#stream = await navigator.mediaDevices.getUserMedia(this.#sensor.constraints);
      const [track] = this.#stream.getTracks();
      this.#disconnect = await this.#sensor.connect(this.#stream, this.#fleet, (data) => this.#feed(data), onLost);
      withdraw("input");
      track.onended = onLost;
      if (track.readyState === "ended") onLost();
      this.#followVisibility();
      this.#changed();
    } catch (error) {
      this.stop();
      notify("input", explain(error, device));
    }
  }

  #feed(data) {
    this.#emptyTicks = 0;
    if (document.hidden) return;
    if (this.#meter) {
      this.#meter.take(data);
      this.#fleet.hear(data);
    } else {
      this.#fleet.see(data);
    }
  }

  /** Nobody expects a hidden tab to listen or look. The track stays open, as a browser may ask again for a new one. */
  #followVisibility() {
    if (!this.isOn) return;
    for (const track of this.#stream.getTracks()) track.enabled = !document.hidden;
    if (!document.hidden) return;
    const lesson = this.#fleet.lesson ? "Repeat the lesson that had begun; the others are kept." : "Your lessons are kept.";
    this.#fleet.cancelLesson();
    notify("hidden", `The ${this.#sensor.name} pauses while this tab is hidden. ${lesson}`);
  }

  #keepTime() {
    let lastMs = Math.round(performance.now());
    setInterval(() => {
      const nowMs = Math.round(performance.now());
      const isPaced = this.isOn && this.#sensor.pacesBoards && !document.hidden;
      if (!isPaced) this.#fleet.idle(Math.min(nowMs - lastMs, TICK_MAX_MS));
      lastMs = nowMs;
      this.#watchForStall();
    }, TICK_MS);
  }

  /** A browser may open a device and then deliver nothing, for example if the system has no sound output. */
  #watchForStall() {
    this.#emptyTicks = this.isOn && !document.hidden ? this.#emptyTicks + 1 : 0;
    if (this.#emptyTicks < STALLED_TICKS + 1000 / TICK_MS / this.#fleet.rateHz) return;
    this.stop();
    notify("input", `Nothing arrives from the ${this.#sensor.name}. Check the system's settings for it, and start again.`);
  }

  #changed() {
    const button = byId("power");
    button.textContent = this.isOn ? "Stop" : this.#sensor.invitation;
    button.classList.toggle("primary", !this.isOn);
    this.#meter?.show(this.isOn);
    this.dispatchEvent(new Event("change"));
  }
}
