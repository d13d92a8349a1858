// The buttons that save the recordings as a file, load them again, and delete them.

import { byId, counted, element, quoted, setAvailable } from "./dom.js";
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

async function upload(fleet, file) {
  if (fleet.recordings && !confirm(`Replace the ${counted(fleet.recordings, "lesson")} in this page by ${file.name}?`)) return;
  try {
    const displaced = await fleet.upload({ name: file.name, bytes: new Uint8Array(await file.arrayBuffer()) });
    const aside = displaced.length ? ` The fleet file lacks ${displaced.map(quoted).join(", ")}; add a name to get its lessons.` : "";
    report(`Loaded ${counted(fleet.recordings, "lesson")}.${aside}`);
  } catch (error) {
    report(error.message);
  }
}

/** Connect the buttons, and return a function that brings them up to date. */
export function offerRecordings(fleet, keeper) {
  const dialog = byId("confirm");
  byId("download").onclick = () => download(fleet);
  const chooser = byId("upload-file");
  byId("upload").onclick = () => chooser.click();
  chooser.onchange = async () => {
    if (chooser.files.length) await upload(fleet, chooser.files[0]);
    chooser.value = ""; // The same file can then be chosen again.
  };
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
