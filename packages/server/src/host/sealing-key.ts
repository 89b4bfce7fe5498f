/**
 * Encrypts the secrets of access keys at rest, on disks and in backups, with AES-256-GCM. Storing a hash would not be
 * enough, because verifying a signature needs the secret itself. The encryption key, called the sealing key, comes from
 * the operator's `sealingKeyFile` on each node. Without that file, the cluster generates a sealing key and stores it
 * next to the secrets that it encrypts.
 */
import { createCipheriv, createDecipheriv, hkdfSync } from "node:crypto";
import type { Host } from "./host-port.ts";

const IV_BYTES = 12;
const TAG_BYTES = 16;

/** An encryption key that is derived with HKDF from one line of the sealing key file. */
export class SealingKey {
  /** A short fingerprint that identifies the key without revealing it. */
  readonly fingerprint: string;
  readonly #key: Buffer;

  constructor(text: string) {
    this.#key = derive(text, "seal");
    this.fingerprint = derive(text, "name").toString("hex", 0, 4);
  }

  /** Encrypts a secret. `keyId` is authenticated with it, so the result decrypts only for that access key. */
  encrypt(secret: string, keyId: string, host: Host): string {
    const iv = host.randomBytes(IV_BYTES);
    const cipher = createCipheriv("aes-256-gcm", this.#key, iv).setAAD(Buffer.from(keyId));
    const sealed = [iv, cipher.update(secret, "utf8"), cipher.final(), cipher.getAuthTag()];
    return `${this.fingerprint}.${Buffer.concat(sealed).toString("base64")}`;
  }

  /**
   * Decrypts a secret. Returns undefined if it was encrypted with another sealing key or for another access key, or has
   * been modified.
   */
  decrypt(sealed: string, keyId: string): string | undefined {
    const [fingerprint, encoded = ""] = sealed.split(".");
    const bytes = Buffer.from(encoded, "base64");
    if (fingerprint !== this.fingerprint || bytes.length < IV_BYTES + TAG_BYTES) return undefined;
    const decipher = createDecipheriv("aes-256-gcm", this.#key, bytes.subarray(0, IV_BYTES))
      .setAAD(Buffer.from(keyId))
      .setAuthTag(bytes.subarray(-TAG_BYTES));
    try {
      const text = decipher.update(bytes.subarray(IV_BYTES, -TAG_BYTES));
      return Buffer.concat([text, decipher.final()]).toString();
    } catch {
      return undefined;
    }
  }
}

function derive(text: string, purpose: string): Buffer {
  return Buffer.from(hkdfSync("sha256", text, "kqueuey access keys", purpose, 32));
}
