/** The stored form of an access key in the cluster's replicated settings. */
import type { KeyLimits } from "../limits/rate-limiter.ts";

/** An access key as it is stored in JSON. Properties that a newer version added are preserved. */
export interface KeyRecord {
  readonly allow: readonly string[];
  /** The secret, encrypted with a sealing key. */
  readonly secret: string;
  /** The previous secret, also encrypted, during its grace period, which ends no later than the key expires. */
  readonly before?: { readonly secret: string; readonly untilMs: number };
  readonly limits?: KeyLimits;
  /** The wall-clock time from which no secret of the key is valid. It never changes. */
  readonly expiresAtMs?: number;
  readonly createdAtMs: number;
  /** The principal that created the key. */
  readonly createdBy: string;
  readonly rotatedAtMs?: number;
}

/** Parses a stored key. Returns undefined if `text` is absent or is not a key record. */
export function readKeyRecord(text: string | undefined): KeyRecord | undefined {
  if (text === undefined) return undefined;
  const value: unknown = JSON.parse(text);
  return isKeyRecord(value) ? value : undefined;
}

function isKeyRecord(value: unknown): value is KeyRecord {
  if (typeof value !== "object" || value === null) return false;
  if (!("allow" in value) || !("secret" in value)) return false;
  return Array.isArray(value.allow) && typeof value.secret === "string";
}
