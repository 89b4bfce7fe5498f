/**
 * The in-memory form of an access key, whether it comes from a key file or from the cluster, and the constant-time
 * check of its secret.
 */
import { hash, timingSafeEqual } from "node:crypto";
import { EVERY_RIGHT, Rights } from "./rights.ts";
import type { KeyLimits } from "./throttle.ts";

/** A secret of an access key, with its SHA-256 digest. */
export interface HeldSecret {
  readonly text: string;
  readonly digest: Buffer;
  /** The wall-clock time at which this secret expires. Set only for the previous secret of a rotated key. */
  readonly untilMs: number | undefined;
}

/** An access key with its plaintext secrets and parsed rights. */
export interface HeldKey {
  readonly id: string;
  /** Newest first. */
  readonly secrets: readonly HeldSecret[];
  readonly rights: Rights;
  readonly limits?: KeyLimits | undefined;
}

/** Looks up access keys by id. */
export interface KeyBook {
  get(id: string): HeldKey | undefined;
}

/** Prepares a secret for comparison. */
export function holdSecret(text: string, untilMs?: number): HeldSecret {
  return { text, digest: digestOf(text), untilMs };
}

/** Digests all have the same length, so comparing them reveals nothing about the length of the secret. */
function digestOf(text: string): Buffer {
  return hash("sha256", text, "buffer");
}

/** The secrets of `key` that have not expired. Empty if there is no key. */
export function goodSecrets(key: HeldKey | undefined, nowMs: number): readonly HeldSecret[] {
  if (key === undefined) return [];
  const { secrets } = key;
  return secrets.some(({ untilMs }) => untilMs !== undefined && untilMs <= nowMs)
    ? secrets.filter(({ untilMs }) => untilMs === undefined || untilMs > nowMs)
    : secrets;
}

const DUMMY_SECRET = holdSecret("");

/**
 * Whether `text` is one of the secrets. It takes the same time for an unknown key, so that key ids cannot be probed.
 */
export function hasSecret(secrets: readonly HeldSecret[], text: string): boolean {
  const presented = digestOf(text);
  let isSame = false;
  for (const { digest } of secrets.length === 0 ? [DUMMY_SECRET] : secrets) {
    if (timingSafeEqual(presented, digest)) isSame = true;
  }
  return isSame && secrets.length > 0;
}

/** Creates a key with a single secret and the rights `allow`, or with all rights if `allow` is omitted. */
export function holdKey(id: string, secret: string, allow?: readonly string[]): HeldKey {
  const rights = allow === undefined ? EVERY_RIGHT : new Rights(allow);
  return { id, secrets: [holdSecret(secret)], rights };
}
