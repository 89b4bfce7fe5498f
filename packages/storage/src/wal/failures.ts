/** The failures that the WAL's writer reports. */
import type { DiskError } from "../io/disk.ts";
import type { WalFailure } from "./types.ts";

/** A read ended before the requested range. */
export const SHORT_READ: WalFailure = {
  code: "io",
  message: "a WAL segment is shorter than the data written to it",
};

/** No segment could be allocated. */
export const NO_SPACE: WalFailure = {
  code: "no-space",
  message: "not enough disk space for a WAL segment",
};

/** Describes a failed disk request. */
export function ioFailure(cause: DiskError, what: string): WalFailure {
  return { code: "io", message: `${what}: ${cause.message}`, cause };
}
