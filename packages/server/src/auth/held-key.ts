/** An access key as a node checks it, wherever it is kept. */
import { hash, timingSafeEqual } from "node:crypto";
import { EVERY_RIGHT, Rights } from "./rights.ts";
import type { KeyLimits } from "./throttle.ts";

export interface HeldSecret {
  readonly text: string;
  readonly digest: Buffer;
  /** Wall clock, ms: no longer good then. Of the one before, after a key was given a new one. */
  readonly untilMs: number | undefined;
}

export interface HeldKey {
  readonly id: string;
  /** The newest first. */
  readonly secrets: readonly HeldSecret[];
  readonly rights: Rights;
  readonly limits?: KeyLimits | undefined;
}

/** Keys by their ids. */
export interface KeyBook {
  get(id: string): HeldKey | undefined;
}

export function holdSecret(text: string, untilMs?: number): HeldSecret {
  return { text, digest: digestOf(text), untilMs };
}

/** Digests have one length, so comparing them says nothing of how much was right. */
function digestOf(text: string): Buffer {
  return hash("sha256", text, "buffer");
}

/** Those of a key's secrets that are good now; none for no key. */
export function goodSecrets(key: HeldKey | undefined, nowMs: number): readonly HeldSecret[] {
  if (key === undefined) return [];
  const { secrets } = key;
  return secrets.some(({ untilMs }) => untilMs !== undefined && untilMs <= nowMs)
    ? secrets.filter(({ untilMs }) => untilMs === undefined || untilMs > nowMs)
    : secrets;
}

const NOBODYS = holdSecret("");

/** Whether `text` is one of the secrets. Takes as long for a key that is not there. */
export function hasSecret(secrets: readonly HeldSecret[], text: string): boolean {
  const shown = digestOf(text);
  let isSame = false;
  for (const { digest } of secrets.length === 0 ? [NOBODYS] : secrets) {
    if (timingSafeEqual(shown, digest)) isSame = true;
  }
  return isSame && secrets.length > 0;
}

/** A key of one secret that may do `allow`; everything without. */
export function holdKey(id: string, secret: string, allow?: readonly string[]): HeldKey {
  const rights = allow === undefined ? EVERY_RIGHT : new Rights(allow);
  return { id, secrets: [holdSecret(secret)], rights };
}
