/**
 * The in-memory form of an access key, whether it comes from a key file or from the cluster, and the constant-time
 * check of its secret.
 */
import { hash, timingSafeEqual } from "node:crypto";
import { ALL_RIGHTS, Rights } from "../key-rights.ts";
import type { KeyLimits } from "../limits/rate-limiter.ts";

/** A secret of an access key, with its SHA-256 digest. */
export interface LoadedSecret {
  readonly text: string;
  readonly digest: Buffer;
  /** The wall-clock time at which this secret expires, because its key expires or has been rotated. */
  readonly untilMs: number | undefined;
}

/** An access key with its plaintext secrets and parsed rights. */
export interface LoadedKey {
  readonly id: string;
  /** Newest first. */
  readonly secrets: readonly LoadedSecret[];
  readonly rights: Rights;
  readonly limits?: KeyLimits | undefined;
}

/** Looks up access keys by id. */
export interface KeySource {
  get(id: string): LoadedKey | undefined;
}

/** Prepares a secret for comparison. */
export function loadSecret(text: string, untilMs?: number): LoadedSecret {
  return { text, digest: digestOf(text), untilMs };
}

/** Digests all have the same length, so comparing them reveals nothing about the length of the secret. */
function digestOf(text: string): Buffer {
  return hash("sha256", text, "buffer");
}

/** The secrets of `key` that have not expired. Empty if there is no key. */
export function validSecrets(key: LoadedKey | undefined, nowMs: number): readonly LoadedSecret[] {
  if (key === undefined) return [];
  const { secrets } = key;
  return secrets.some(({ untilMs }) => untilMs !== undefined && untilMs <= nowMs)
    ? secrets.filter(({ untilMs }) => untilMs === undefined || untilMs > nowMs)
    : secrets;
}

/** The principal of a caller whose secret is no longer valid. No key can have this id, so authorization fails. */
export function expiredPrincipal(id: string, hasKeyExpired = false): string {
  return `${id} (${hasKeyExpired ? "expired" : "old secret"})`;
}

const DUMMY_SECRET = loadSecret("");

/**
 * Whether `text` is one of the secrets. It takes the same time for an unknown key, so that key ids cannot be probed.
 */
export function hasSecret(secrets: readonly LoadedSecret[], text: string): boolean {
  const presented = digestOf(text);
  let isSame = false;
  for (const { digest } of secrets.length === 0 ? [DUMMY_SECRET] : secrets) {
    if (timingSafeEqual(presented, digest)) isSame = true;
  }
  return isSame && secrets.length > 0;
}

/** Creates a key with a single secret and the rights `allow`, or with all rights if `allow` is omitted. */
export function loadKey(id: string, secret: string, allow?: readonly string[]): LoadedKey {
  const rights = allow === undefined ? ALL_RIGHTS : new Rights(allow);
  return { id, secrets: [loadSecret(secret)], rights };
}
