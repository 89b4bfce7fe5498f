import type { KeyLimits } from "./throttle.ts";

/** An access key as the cluster's settings have it. Members that a newer version added are kept. */
export interface KeyRecord {
  readonly allow: readonly string[];
  /** Sealed. */
  readonly secret: string;
  /** The one before, while it goes on working. */
  readonly before?: { readonly secret: string; readonly untilMs: number };
  readonly limits?: KeyLimits;
  readonly createdAtMs: number;
  /** Who made it. */
  readonly createdBy: string;
  readonly rotatedAtMs?: number;
}

/** Settings whose names begin with this are access keys. */
export const KEY_PREFIX = "access/key/";

/** Undefined for what is none. */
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
