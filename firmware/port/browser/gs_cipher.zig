//! AES-256-GCM for the browser port, from Zig's standard library. gs_cipher.h has the contract.
//! A browser's own cipher is asynchronous, so it cannot serve the firmware's hook.
const Gcm = @import("std").crypto.aead.aes_gcm.Aes256Gcm;

const Key = *const [Gcm.key_length]u8;
const Nonce = *const [Gcm.nonce_length]u8;

export fn gs_cipher_seal(key: Key, nonce: Nonce, aad: [*]const u8, aad_len: usize, in: [*]const u8, len: usize, out: [*]u8) void {
    Gcm.encrypt(out[0..len], out[len..][0..Gcm.tag_length], in[0..len], aad[0..aad_len], nonce.*, key.*);
}

export fn gs_cipher_open(key: Key, nonce: Nonce, aad: [*]const u8, aad_len: usize, in: [*]const u8, len: usize, out: [*]u8) bool {
    Gcm.decrypt(out[0..len], in[0..len], in[len..][0..Gcm.tag_length].*, aad[0..aad_len], nonce.*, key.*) catch return false;
    return true;
}
