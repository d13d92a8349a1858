// The buttons that save the recordings as a file, and that delete them.

import { byId, element, setAvailable } from "./dom.js";
import { report } from "./teaching.js";

const DOWNLOAD_MS = 60_000; // A browser reads the file's address some time after the click.

async function download(fleet) {
  try {
    const { name, bytes } = await fleet.download();
    const href = URL.createObjectURL(new Blob([bytes], { type: "application/zip" }));
    element("a", { href, download: name }).click();
    setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_MS);
    report(`Your browser saves ${name}. The text file in it says how to play the lessons, and how to flash boards with them.`);
  } catch (error) {
    report(error.message);
  }
}

/** Connect the buttons, and return a function that brings them up to date. */
export function offerRecordings(fleet, keeper) {
  const dialog = byId("confirm");
  byId("download").onclick = () => download(fleet);
  byId("delete").onclick = () => dialog.showModal();
  byId("keep").onclick = () => dialog.close();
  byId("really-delete").onclick = async () => {
    dialog.close();
    fleet.cancelLesson();
    await keeper.deleteAll();
    report(`The boards have forgotten all lessons${fleet.givenClasses.size ? ", except those of the fleet file" : ""}.`);
  };
  return () => setAvailable(byId("download"), fleet.recordings > 0 || fleet.classes.some(({ say }) => say.length));
}
