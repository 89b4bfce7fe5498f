/** Applies one log entry: it advances the clock, runs the transitions that are due, and executes the commands. */

import { assert } from "@kqueuey/base";
import type { OutcomeSink } from "../../format/commands/outcome.ts";
import {
  FLAG_ENDS_OUTAGE,
  FLAG_STARTS_GRACE,
  isKnownVersion,
  readEntryHeader,
  readMatchVector,
} from "../../format/entries/entry.ts";
import { CLUSTER_TIME_END, ENTRY_INDEX_END } from "../../format/limits.ts";
import { type Core, STEP } from "../../state/core.ts";
import { CLOCK_JUMP_MS_MIN } from "../../state/statistics/clock-journal.ts";
import type { Call } from "../call.ts";
import { completeRestore } from "../cluster/after-restore.ts";
import { startGrace } from "../leases/lease-grace.ts";
import { applyCommands } from "./apply-commands.ts";
import {
  isHousekeepingPending,
  nextDueTime,
  runHousekeeping,
  sweepPurgedPages,
} from "./housekeeping.ts";

/** The number of purged pages that are freed after each entry. */
const SWEEP_PAGES_PER_ENTRY = 4;

/** Applies the entry that `call` has entered, and returns the number of message operations. */
export function applyEntry(core: Core, call: Call, sink: OutcomeSink | undefined): number {
  const { index, data } = call;
  const header = readEntryHeader(data);
  assert(
    header !== undefined && isKnownVersion(header.version),
    "cannot apply an entry of an unknown version",
  );
  assert(
    index > core.appliedIndex && index < ENTRY_INDEX_END,
    "entries must be applied in index order",
  );
  core.appliedIndex = index;
  // Timestamps increase within a term, and this check keeps time from going back across terms. A timestamp that is
  // too large to compute deadlines from is ignored. It cannot be rejected, because the entry is committed and must be
  // applied.
  const stamp = header.clusterTimeMs;
  const previousMs = core.now;
  if (stamp > core.now && stamp < CLUSTER_TIME_END) core.now = stamp;
  if (((data[1] ?? 0) & FLAG_ENDS_OUTAGE) !== 0 && core.rules.retentionSkipsOutages)
    core.retentionClock.skip(previousMs, core.now);
  if (core.restoredFrom !== undefined) completeRestore(core, core.restoredFrom, header.wallTimeMs);
  else recordClockJumps(core, previousMs, header.wallTimeMs);
  core.wall = header.wallTimeMs;
  core.chain.mix(STEP.entry);
  core.chain.number(index);
  core.chain.number(core.now);
  core.requests.advance(core.now);
  if (((data[1] ?? 0) & FLAG_STARTS_GRACE) !== 0 && core.rules.marksWorkerLeases) startGrace(core);
  runHousekeeping(core);
  if (core.clockJournal.isCatchingUp && !isHousekeepingPending(core))
    core.clockJournal.endCatchUp();
  const operations = applyCommands(core, call, header.commands, sink);
  const vector = readMatchVector(data);
  if (vector !== undefined) core.matchVector = vector;
  if (core.purgedPages.length > 0) sweepPurgedPages(core, SWEEP_PAGES_PER_ENTRY);
  core.pool.packSparse();
  return operations;
}

/** Compares an entry's times with those of the previous entry. A group without timers may be silent for any time. */
function recordClockJumps(core: Core, previousMs: number, wallMs: number): void {
  const countedMs = core.now - previousMs;
  const steppedMs = wallMs - core.wall - countedMs;
  const isOutage = countedMs >= CLOCK_JUMP_MS_MIN;
  const isStep = Math.abs(steppedMs) >= CLOCK_JUMP_MS_MIN;
  if (!(isOutage || isStep) || nextDueTime(core) === undefined) return;
  if (isOutage) core.clockJournal.addOutage(countedMs, wallMs);
  if (isStep)
    core.clockJournal.addStep({ index: core.appliedIndex, afterMs: previousMs, steppedMs });
}
