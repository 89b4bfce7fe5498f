/** The result of a storage request, and the conversion of disk errors and unreadable files into failures. */

import { describeNewer, type NewerFormat } from "@kqueuey/base";
import type { DiskError } from "./disk.ts";

/** Why a request failed, and what that means for the node. */
export interface StoreFailure {
  /**
   * - `no-space`: the disk is full. Nothing was lost; either the store retries or the caller may.
   * - `damaged`: data on disk is corrupt, and the node must enter probation. The caller need not act: the store
   *   persists a corruption marker for the next start and then calls `onFailure`.
   * - `io`: an I/O error. The process must stop; the operation is never retried in place.
   * - `closed`: the store was closed, or the request was cancelled.
   * - `newer-format`: a newer version wrote the data (see `newer`). The process must stop; nothing is modified.
   */
  readonly code: "no-space" | "damaged" | "io" | "closed" | "newer-format";
  /** What failed and where, for the log output. */
  readonly message: string;
  readonly newer?: NewerFormat;
}

/** The value of a successful store request, or its failure. */
export type StoreResult<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly failure: StoreFailure };

/** Completion callback of a store request. */
export type StoreDone<T> = (result: StoreResult<T>) => void;

/** Why data cannot be used: a description of the corruption, or the newer format that it is in. */
export type DecodeProblem = string | NewerFormat;

/** Converts a disk error into a store failure. */
export function diskFailure(error: DiskError, path: string): StoreFailure {
  const code = error.code === "no-space" ? "no-space" : "io";
  return { code, message: `${path}: ${error.code}: ${error.message}` };
}

/** Builds the failure for an unusable file: corruption, or `newer-format` if a newer version wrote it. */
export function corruptionFailure(path: string, problem: DecodeProblem): StoreFailure {
  if (typeof problem === "string") return { code: "damaged", message: `${path}: ${problem}` };
  return newerFailure({ ...problem, what: `${path}: ${problem.what}` });
}

/** Builds the failure for data that a newer version wrote. */
export function newerFailure(newer: NewerFormat): StoreFailure {
  return { code: "newer-format", message: describeNewer(newer), newer };
}
