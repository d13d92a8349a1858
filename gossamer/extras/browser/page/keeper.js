// Keep a fleet's lessons across reloads. Stored lessons are never overwritten unless this tab has loaded them.

import { byId, counted, quoted, setText } from "./dom.js";
import { notify, withdraw } from "./notices.js";
import * as storage from "./storage.js";

const SAVE_DELAY_MS = 200; // One lesson changes all boards within this time.
const SET_ASIDE = " set aside at ";
const RESCUE = "They last until you leave this page, so use “Save recordings” to keep them.";

export class Keeper {
  #fleet;
  #maySave = false;
  #timer = null;
  #hasFailed = false;

  constructor(fleet) {
    this.#fleet = fleet;
    fleet.on("change", () => this.#saveSoon());
    document.addEventListener("visibilitychange", () => {
      if (this.#timer !== null) this.#save();
    });
    addEventListener("beforeunload", (event) => {
      const isUnsaved = this.#hasFailed || this.#timer !== null;
      if (isUnsaved && fleet.recordings) event.preventDefault();
    });
  }

  /** Load the stored lessons. If another tab has them, editing stays off until that tab is closed. */
  async open() {
    const hasLock = await this.#lock({ ifAvailable: true });
    await this.#load(hasLock);
    if (hasLock) return;
    byId("editing").disabled = true;
    notify("tab", "This page is also open in another tab, which keeps the lessons. Teach there, or close it to teach here.");
    this.#lock({}).then(async () => {
      await this.#load(true);
      byId("editing").disabled = false;
      withdraw("tab");
    });
  }

  /** Delete this fleet's lessons from the boards and from the browser, with any copies that were set aside. */
  async deleteAll() {
    await this.#fleet.reset();
    try {
      await storage.remove((await storage.readKeys()).filter((key) => this.#isOfThisFleet(key)));
    } catch (error) {
      notify("storage", `The stored lessons cannot be deleted (${error.message}). Clear this site's data in the browser.`);
      return;
    }
    withdraw("damaged");
    this.#maySave = true;
    await this.#save();
  }

  /** Tell whether this tab got the fleet's lock, which it then has until it is closed. */
  #lock(options) {
    if (!navigator.locks) return true; // Only insecure pages lack locks, and they cannot record lessons either.
    return new Promise((resolve) => {
      const hold = (lock) => {
        resolve(lock !== null);
        return lock && new Promise(() => {});
      };
      // A browser that forbids storage also forbids locks, and #load reports that.
      navigator.locks.request(`gossamer ${this.#fleet.storageKey}`, options, hold).catch(() => resolve(true));
    });
  }

  #isOfThisFleet(key) {
    return String(key).split(SET_ASIDE)[0] === this.#fleet.storageKey;
  }

  async #load(hasLock) {
    try {
      const record = await storage.read(this.#fleet.storageKey);
      if (record !== undefined) await this.#restore(record, hasLock);
      this.#maySave = hasLock;
      this.#show();
    } catch (error) {
      this.#fail(`This browser's storage cannot be read (${error.message}), so new lessons are not stored. ${RESCUE}`);
      return;
    }
    if (hasLock) await this.#mentionOtherFleets().catch(() => {}); // Their records do not affect this fleet.
  }

  async #restore(record, maySetAside) {
    const key = this.#fleet.storageKey;
    try {
      this.#mentionDisplaced(await this.#fleet.restore(record?.bytes));
    } catch (error) {
      if (error.code !== "damaged" && error.code !== "other-fleet") throw error;
      if (!maySetAside) return;
      await storage.move(key, `${key}${SET_ASIDE}${new Date().toISOString()}`, record);
      notify("damaged", `${error.message} They were set aside, not deleted, and the boards start without them.`);
    }
  }

  #mentionDisplaced(names) {
    if (!names.length) return;
    const what = `The fleet file's classes have changed, so this page no longer lists ${names.map(quoted).join(", ")}.`;
    notify("displaced", `${what} Their lessons are set aside, and return when you add the same names again.`);
  }

  async #mentionOtherFleets() {
    const others = new Map();
    for (const key of await storage.readKeys()) {
      const record = this.#isOfThisFleet(key) ? null : await storage.read(key);
      if (record?.input === this.#fleet.input && record.lessons) others.set(key, quoted(record.name));
    }
    if (!others.size || this.#fleet.recordings) return;
    const run = async () => {
      await storage.remove([...others.keys()]);
      withdraw("other-fleet");
    };
    const names = [...new Set(others.values())].join(", ");
    const text = `This browser has lessons from another fleet file (${names}), which do not fit this one. They are kept for it.`;
    notify("other-fleet", text, { text: "Delete those", run });
  }

  #saveSoon() {
    if (!this.#maySave) return;
    this.#timer ??= setTimeout(() => this.#save(), SAVE_DELAY_MS);
  }

  async #save() {
    clearTimeout(this.#timer);
    this.#timer = null;
    const { name, input, storageKey, recordings } = this.#fleet;
    try {
      await storage.write(storageKey, { name, input, lessons: recordings, bytes: this.#fleet.save() });
    } catch (error) {
      const why = error?.name === "QuotaExceededError" ? "is full" : `failed (${error?.message})`;
      const retry = { text: "Try again", run: () => this.#save() };
      this.#fail(`This browser's storage ${why}, so the newest lessons are not stored. ${RESCUE}`, retry);
      return;
    }
    this.#show(recordings);
  }

  #show(lessons = this.#fleet.recordings) {
    this.#hasFailed = false;
    withdraw("storage");
    const what = lessons ? `${counted(lessons, "lesson")} stored` : "Lessons are stored";
    setText(byId("kept"), `${what} in this browser, with recordings.`);
  }

  #fail(text, action) {
    this.#hasFailed = true;
    notify("storage", text, action);
    setText(byId("kept"), "New lessons are not being stored.");
  }
}
