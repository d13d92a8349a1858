// The few file formats of a download: WAV, PNG, and ZIP without compression.
import { concat, crc32, u16, u32, utf8, viewOf } from "./bytes.js";

/** Return a WAV file of the bytes of 16-bit mono samples. */
export function wav(samples, rateHz) {
  const format = concat([u16(1, 1), u32(rateHz, 2 * rateHz), u16(2, 16)]);
  const body = concat([utf8("WAVEfmt "), u32(format.length), format, utf8("data"), u32(samples.length), samples]);
  return concat([utf8("RIFF"), u32(body.length), body]);
}

function bigEndian(value) {
  return u32(value).reverse();
}

function pngChunk(type, data) {
  const checked = concat([utf8(type), data]);
  return concat([bigEndian(data.length), checked, bigEndian(crc32(checked))]);
}

/** Return a PNG file of grey or RGB pixels. */
export async function png(pixels, { width, height, colours }) {
  const rowBytes = width * colours;
  const rows = new Uint8Array(height * (1 + rowBytes)); // Each row begins with 0, which says that it is not filtered.
  for (let row = 0; row < height; ++row) {
    rows.set(pixels.subarray(row * rowBytes, (row + 1) * rowBytes), row * (1 + rowBytes) + 1);
  }
  const deflated = await new Response(new Blob([rows]).stream().pipeThrough(new CompressionStream("deflate"))).arrayBuffer();
  return concat([
    Uint8Array.of(0x89, 0x50, 0x4e, 0x47, 0x0d, 0x0a, 0x1a, 0x0a),
    pngChunk("IHDR", concat([bigEndian(width), bigEndian(height), Uint8Array.of(8, colours === 1 ? 0 : 2, 0, 0, 0)])),
    pngChunk("IDAT", new Uint8Array(deflated)),
    pngChunk("IEND", new Uint8Array()),
  ]);
}

/** Return a ZIP file of `[path, bytes]` pairs. */
export function zip(files, date = new Date()) {
  const version = 20;
  const hasUtf8Names = 0x800;
  const time = (date.getHours() << 11) | (date.getMinutes() << 5);
  const day = ((date.getFullYear() - 1980) << 9) | ((date.getMonth() + 1) << 5) | date.getDate();
  const entries = [];
  const directory = [];
  let at = 0;
  for (const [path, bytes] of files) {
    const name = utf8(path);
    const sizes = u32(crc32(bytes), bytes.length, bytes.length);
    const about = concat([u16(version, hasUtf8Names, 0, time, day), sizes, u16(name.length, 0)]);
    entries.push(concat([utf8("PK\x03\x04"), about, name, bytes]));
    directory.push(concat([utf8("PK\x01\x02"), u16(version), about, u16(0, 0, 0), u32(0, at), name]));
    at += entries.at(-1).length;
  }
  const listing = concat(directory);
  const end = concat([utf8("PK\x05\x06"), u16(0, 0, files.length, files.length), u32(listing.length, at), u16(0)]);
  return concat([...entries, listing, end]);
}

/** Return the `[path, bytes]` pairs of a file that `zip` has written; none if it is no ZIP file. */
export function unzip(bytes) {
  const headBytes = 30;
  const view = viewOf(bytes);
  const text = (from, to) => new TextDecoder().decode(bytes.subarray(from, to));
  const files = [];
  for (let at = 0; at + headBytes <= bytes.length && text(at, at + 4) === "PK\x03\x04"; ) {
    const nameEnd = at + headBytes + view.getUint16(at + 26, true);
    const end = nameEnd + view.getUint32(at + 18, true);
    files.push([text(at + headBytes, nameEnd), bytes.subarray(nameEnd, end)]);
    at = end;
  }
  return files;
}
