/**
 * Applies `reportChildren`, which merges the endings of children into the blocks of their parents. A place only rises,
 * so the result does not depend on how often or in which order the reports arrive. One report costs a pass over its
 * block. If it changes a failed place, it also costs at most one pass over the parent's later blocks.
 */
import type { ChildProgress } from "../../format/fan-in/place.ts";
import {
  BLOCK_BYTES,
  BLOCK_PLACES,
  PLACE,
  type PlaceBlock,
  placeState,
} from "../../format/fan-in/place-block.ts";
import { type ChildReport, readChildReports } from "../../format/fan-in/report-commands.ts";
import { FAILED_INDEXES_MAX } from "../../format/limits.ts";
import { type Core, STEP } from "../../state/core.ts";
import type { WaitingParents } from "../../state/fan-in/waiting-parents.ts";
import { type Call, finish } from "../call.ts";
import { findWaitingParent, isComplete, releaseParent, updateProgress } from "./parents.ts";

/** The bits of the four places in a byte that say "failed", and those that say "done". */
const FAILED_BITS = 0x55 * PLACE.failed;
const DONE_BITS = 0x55 * PLACE.done;
const ALL_PENDING = new Uint8Array(BLOCK_BYTES);

/** The numbers of places that a merge has changed. */
interface Changes {
  /** From pending to done. */
  completed: number;
  /** From pending to failed. */
  failed: number;
  /** From failed to done. */
  recovered: number;
}

/** Applies `reportChildren`. It drops the reports for parents that are closed or do not wait in this Raft group. */
export function applyReportChildren(core: Core, call: Call): void {
  let hasChanged = false;
  for (const report of readChildReports(call.reader()))
    if (applyReport(core, report)) hasChanged = true;
  finish(call, hasChanged);
}

/** Returns whether the report has changed a place. */
function applyReport(core: Core, report: ChildReport): boolean {
  const found = findWaitingParent(core, report.parent);
  if (found === undefined || found.progress.isClosed) return false;
  const { message: parent, progress: before, parents } = found;
  const { queueId, sequence } = report.parent;
  const known = parents.bitsOf(sequence, report.number) ?? ALL_PENDING;
  const { completed, failed, recovered } = mergeInto(report, known, before.total);
  if (completed + failed + recovered === 0) return false;
  parents.store(sequence, report);
  let progress: ChildProgress = {
    ...before,
    done: before.done + completed + recovered,
    failed: before.failed + failed - recovered,
  };
  if (failed + recovered > 0)
    progress = { ...progress, failedIndexes: listFailed(parents, report, progress) };
  core.chain.mix(STEP.place);
  for (const number of [queueId, sequence, progress.done, progress.failed])
    core.chain.number(number);
  core.unmeasured?.add(queueId);
  updateProgress(core, parent, progress);
  if (isComplete(progress)) releaseParent(core, parent, core.now);
  return true;
}

/** Replaces the bits of a report with those that its parent must store. It drops the places from `total` on. */
function mergeInto({ number, bits }: PlaceBlock, known: Uint8Array, total: number): Changes {
  const changes = { completed: 0, failed: 0, recovered: 0 };
  for (let at = 0, left = total - number * BLOCK_PLACES; at < BLOCK_BYTES; at++, left -= 4) {
    const old = known[at] ?? 0;
    const existing = left >= 4 ? 0xff : (1 << (2 * Math.max(0, left))) - 1;
    const both = old | ((bits[at] ?? 0) & existing);
    const merged = both & ~((both & DONE_BITS) >> 1);
    bits[at] = merged;
    if (merged === old) continue;
    const recovered = countBits(old & ~merged);
    changes.completed += countBits(merged & ~old & DONE_BITS) - recovered;
    changes.failed += countBits(merged & ~old & FAILED_BITS);
    changes.recovered += recovered;
  }
  return changes;
}

function countBits(byte: number): number {
  let count = 0;
  for (let rest = byte; rest !== 0; rest &= rest - 1) count += 1;
  return count;
}

/** Lists the lowest failed indexes of a parent whose `failedIndexes` are only correct below the reported block. */
function listFailed(
  parents: WaitingParents,
  { parent, number: first }: ChildReport,
  { total, failed, failedIndexes }: ChildProgress,
): number[] {
  const wanted = Math.min(failed, FAILED_INDEXES_MAX);
  const indexes = failedIndexes.filter((index) => index < first * BLOCK_PLACES);
  for (let number = first; indexes.length < wanted && number * BLOCK_PLACES < total; number++) {
    const bits = parents.bitsOf(parent.sequence, number);
    for (let at = 0; bits !== undefined && at < BLOCK_BYTES && indexes.length < wanted; at++) {
      if (((bits[at] ?? 0) & FAILED_BITS) === 0) continue;
      const start = number * BLOCK_PLACES + 4 * at;
      for (let index = start; index < start + 4; index++)
        if (placeState(bits, index) === PLACE.failed) indexes.push(index);
    }
  }
  return indexes.slice(0, wanted);
}
