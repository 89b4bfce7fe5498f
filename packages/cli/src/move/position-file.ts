/**
 * The *position file*, `FILE.moved`, records which lines of a source file each target has. It is a JSON document that
 * is replaced atomically. Release 1.0.0 wrote one line of text without a target instead, which is still read.
 */
import { randomInt, randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, rename, writeFile } from "node:fs/promises";
import { isRecord } from "@kqueuey/contract";
import { UsageError } from "../args/usage-error.ts";
import type { Prefix } from "./line-cursor.ts";

/** A line of a batch that has not been completed. */
export interface PendingLine {
  readonly fingerprint: number;
  /** The key with which the line was sent. The line keeps it even if the lines before it are edited. */
  readonly key: string;
  /** Whether the target has confirmed the line. */
  isStored: boolean;
}

/** What one target has of the file. */
export interface FileProgress {
  /** The stable identity of the target, or "" if it was not recorded. */
  readonly target: string;
  /** Part of the keys of lines that have none, so that equal lines of other files are not taken for duplicates. */
  readonly id: string;
  /** Names the version of the file within which the offsets of lines prove their order. */
  readonly orderSource: number;
  /** The target has every line of this prefix. */
  readonly moved: Prefix;
  /** The target has no line after this prefix. */
  readonly sent: Prefix;
  /** The lowest fingerprints in `moved`, in ascending order. They tell an edited file from a new one. */
  readonly sample: readonly number[];
  readonly pending: readonly PendingLine[];
}

const VERSION = 2;
/** The id, the offset, the number of lines and the hash. */
const VERSION_1 = /^([\w-]{36}) (\d+) (\d+) (\w{64})\n$/;
const SAMPLE_MAX = 1_000;
/** The file forgets the targets that were used least recently. */
const TARGETS_MAX = 100;

/** Returns the progress of a target that has exactly the lines of `moved`. */
export function newProgress(target: string, moved: Prefix): FileProgress {
  return {
    target,
    id: randomUUID(),
    orderSource: newOrderSource(),
    moved,
    sent: moved,
    sample: [],
    pending: [],
  };
}

/** Returns a value for `FileProgress.orderSource` that no other file has. */
export function newOrderSource(): number {
  return randomInt(1, 2 ** 48);
}

/** Returns the sample after further lines have been moved. */
export function extendSample(sample: readonly number[], fingerprints: readonly number[]): number[] {
  const highest = sample[SAMPLE_MAX - 1] ?? Number.POSITIVE_INFINITY;
  const all = new Set([...sample, ...fingerprints.filter((each) => each < highest)]);
  return [...all].sort((a, b) => a - b).slice(0, SAMPLE_MAX);
}

/** Returns the path of the position file of a source file. */
export function positionPathOf(source: string): string {
  return `${source}.moved`;
}

/** Returns the progress of each target of a source file. */
export async function readPositionFile(source: string): Promise<readonly FileProgress[]> {
  const path = positionPathOf(source);
  if (!existsSync(path)) return [];
  const text = await readFile(path, "utf8");
  const [, id, offset, lines, digest = ""] = VERSION_1.exec(text) ?? [];
  if (id !== undefined)
    return [{ ...newProgress("", { offset: Number(offset), lines: Number(lines), digest }), id }];
  const targets = parseTargets(text);
  if (isListOf(targets, isProgress)) return targets;
  throw new UsageError(`${path} is not the position file of a move: delete or rename it`);
}

/** Replaces the position file. The current target must come first. */
export async function writePositionFile(
  source: string,
  targets: readonly FileProgress[],
): Promise<void> {
  const path = positionPathOf(source);
  const text = JSON.stringify({ version: VERSION, targets: targets.slice(0, TARGETS_MAX) });
  await writeFile(`${path}.new`, `${text}\n`, { flush: true });
  await rename(`${path}.new`, path);
}

function parseTargets(text: string): unknown {
  try {
    const document: unknown = JSON.parse(text);
    return isRecord(document) && document["version"] === VERSION ? document["targets"] : undefined;
  } catch {
    return undefined;
  }
}

function isListOf<T>(value: unknown, isItem: (item: unknown) => item is T): value is T[] {
  return Array.isArray(value) && value.every(isItem);
}

function isProgress(value: unknown): value is FileProgress {
  if (!isRecord(value)) return false;
  const { target, id, orderSource, moved, sent, sample, pending } = value;
  return (
    typeof target === "string" &&
    typeof id === "string" &&
    isNatural(orderSource) &&
    isPrefix(moved) &&
    isPrefix(sent) &&
    isListOf(sample, isNatural) &&
    isListOf(pending, isPendingLine)
  );
}

function isPrefix(value: unknown): value is Prefix {
  if (!isRecord(value)) return false;
  const { offset, lines, digest } = value;
  return isNatural(offset) && isNatural(lines) && typeof digest === "string";
}

function isPendingLine(value: unknown): value is PendingLine {
  if (!isRecord(value)) return false;
  const { fingerprint, key, isStored } = value;
  return isNatural(fingerprint) && typeof key === "string" && typeof isStored === "boolean";
}

function isNatural(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}
