// Small helpers for binary formats, all of which are little-endian.

const CRC_TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; ++bit) crc = crc & 1 ? 0xedb88320 ^ (crc >>> 1) : crc >>> 1;
  return crc;
});

/** Return the CRC-32 that zlib computes. */
export function crc32(bytes) {
  let crc = ~0;
  for (const byte of bytes) crc = CRC_TABLE[(crc ^ byte) & 0xff] ^ (crc >>> 8);
  return ~crc >>> 0;
}

export function utf8(text) {
  return new TextEncoder().encode(text);
}

/** Return the bytes of a typed array, without copying them. */
export function bytesOf(array) {
  return new Uint8Array(array.buffer, array.byteOffset, array.byteLength);
}

export function viewOf(bytes) {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

export function u16(...values) {
  return bytesOf(Uint16Array.from(values));
}

export function u32(...values) {
  return bytesOf(Uint32Array.from(values));
}

/** Join an array of Uint8Arrays. */
export function concat(parts) {
  const joined = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    joined.set(part, at);
    at += part.length;
  }
  return joined;
}

/** Append zeros up to a multiple of four bytes. */
export function padded(bytes) {
  return concat([bytes, new Uint8Array(-bytes.length & 3)]);
}
