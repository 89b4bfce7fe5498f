/**
 * Secrets of access keys as they lie on disks and in copies: sealed by AES-256-GCM. Signatures can only be verified
 * with the secret itself, so a digest would not do. The key that seals is the operator's, from a file of each node;
 * where he has none the cluster makes one, which then lies beside what it seals.
 */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from "node:crypto";
import { KQueueyError } from "@kqueuey/contract";

/** A shorter key could be guessed. */
const TEXT_MIN = 32;
const FORM = `at least ${TEXT_MIN} characters; generate one with \`openssl rand -base64 32\``;
const IV_BYTES = 12;
const TAG_BYTES = 16;

export class SealingKey {
  /** A short fingerprint that identifies the key without revealing it. */
  readonly fingerprint: string;
  readonly #key: Buffer;

  constructor(text: string) {
    this.#key = derive(text, "seal");
    this.fingerprint = derive(text, "name").toString("hex", 0, 4);
  }

  /** Encrypts a secret. `keyId` is authenticated with it, so the result decrypts only for that access key. */
  encrypt(secret: string, keyId: string): string {
    const iv = randomBytes(IV_BYTES);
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

/** The operator's keys in a text, one a line: the first seals, all open. Throws CONFIG_INVALID; shows none. */
export function parseSealingKeys(text: string, source: string): readonly SealingKey[] {
  const lines = text
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "" && !line.startsWith("#"));
  if (lines.length === 0)
    throw invalid(`${source} contains no sealing key: a key must have ${FORM}`);
  const at = lines.findIndex((line) => line.length < TEXT_MIN);
  if (at < 0) return lines.map((line) => new SealingKey(line));
  throw invalid(`${source}: sealing key number ${at + 1} is too short: a key must have ${FORM}`);
}

function invalid(message: string): KQueueyError {
  return new KQueueyError("CONFIG_INVALID", message);
}
