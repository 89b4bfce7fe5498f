/**
 * Adjusts the state after a backup is restored, in two steps. The restore itself undoes the leases, so that their
 * messages are redelivered and the interrupted deliveries do not cause dead letters, and marks the state as restored.
 * The first log entry of the new cluster then completes the restore: it advances the counters and records the lineage.
 *
 * Consumers may still hold the ids, receipts and tokens of the original cluster, and of any other cluster that was
 * restored from the same data. A backup knows nothing about those clusters, so the counters are derived from the wall
 * clock, and advance faster with it than a queue can use them. The nodes are restored at different times, and the
 * timestamp of the first entry is the only time that they all agree on.
 */

import { DEFAULT_ATTRIBUTES } from "../../format/queues/attributes.ts";
import { SETTING_PREFIX } from "../../format/queues/setting-prefix.ts";
import type { Core } from "../../state/core.ts";
import {
  COUNTER_MAX,
  counterByClock,
  NUMBERS_PER_MS,
  usableWallMs,
} from "../../state/counter-clock.ts";
import { FLAG_REISSUED, STATE } from "../../state/pages/page-layout.ts";
import { type QueuePage, QueueState } from "../../state/queue.ts";
import { findSetting, SETTING_TEXT } from "../../state/settings.ts";
import { undoLease } from "../leases/settle.ts";
import { closeTail } from "../messages/state-transitions.ts";

/** The cluster setting that holds the lineage. Older versions replicate it like any other setting. */
const LINEAGE_SETTING = "lineage";

/** How a counter advances in a restore. */
interface Pace {
  /** The growth per millisecond of wall-clock time. It must exceed the average use over the life of a cluster. */
  readonly perMs: number;
  /** The distance to skip if the clock cannot be relied on. */
  readonly gap: number;
}

/** The wall-clock times of a restore, and how far above the clock the counters of a partition are. */
interface Times {
  readonly backupMs: number;
  readonly nowMs: number;
  readonly offset: number;
}

const TOKENS: Pace = { perMs: NUMBERS_PER_MS, gap: 2 ** 40 };
const SEQUENCES: Pace = { perMs: NUMBERS_PER_MS, gap: 2 ** 33 };
/** The pace of a topic that has used its sequence numbers faster than the clock, since each copy takes one. */
const FAN_OUT_PER_MS = 10 * NUMBERS_PER_MS;
const QUEUE_IDS: Pace = { perMs: 10, gap: 2 ** 24 };

/**
 * Returns the lineage, which identifies the restore that this state descends from: "" if there was none, the id of the
 * backup until the restore is complete, and then that id, a slash and the time of completion.
 */
export function lineageOf(core: Core): string {
  return core.restoredFrom ?? findSetting(core, LINEAGE_SETTING) ?? "";
}

/** Completes a restore. It runs before anything else in the first entry, while `core.wall` is the backup's time. */
export function completeRestore(core: Core, backupId: string, wallMs: number): void {
  advanceCounters(core, wallMs);
  // The recovered state of group 0 may lack a version that only a publish has brought here.
  for (const { topic, synced } of core.queues.values())
    if (topic !== undefined) topic.version = synced?.version ?? 0;
  // Only group 0 may assign queue ids, which a setting needs, and nodes compare only its lineage.
  if (core.group === 0) storeLineage(core, `${backupId}/${wallMs}`);
  core.chain.number(wallMs);
  core.restoredFrom = undefined;
  core.restoreCompletedIndex = core.appliedIndex;
}

/**
 * Advances the queue ids, run numbers, fencing tokens and sequence numbers past all that were issued before `wallMs`.
 */
export function advanceCounters(core: Core, wallMs: number): void {
  const times = { backupMs: core.wall, nowMs: usableWallMs(wallMs), offset: 0 };
  core.catalogue.nextQueueId = advanced(core.catalogue.nextQueueId, QUEUE_IDS, times);
  if (core.group === 0 && core.rules.hasScheduleRegistry)
    core.schedules.nextRun = advanced(core.schedules.nextRun, SEQUENCES, times);
  for (const queue of core.queues.values()) {
    core.touch(queue);
    closeTail(core, queue);
    const own = { ...times, offset: queue.partition?.numberOffset ?? 0 };
    const { nextToken, nextSequence } = queue;
    queue.nextToken = advanced(queue.nextToken, TOKENS, own);
    queue.nextSequence = Math.max(
      advanced(queue.nextSequence, SEQUENCES, own),
      projectedFanOut(queue, own),
    );
    queue.skippedTokens += queue.nextToken - nextToken;
    queue.skippedSequences += queue.nextSequence - nextSequence;
  }
}

/** Returns how far a topic may have counted since the backup if it was ahead of the clock then, and otherwise 0. */
function projectedFanOut(
  { topic, nextSequence }: QueueState,
  { backupMs, nowMs, offset }: Times,
): number {
  if (topic === undefined || nextSequence <= counterByClock(backupMs) + offset) return 0;
  const isAgeKnown = counterByClock(backupMs) > 0;
  const used = isAgeKnown ? (nowMs - backupMs) * FAN_OUT_PER_MS : 0;
  return Math.min(nextSequence + used, COUNTER_MAX);
}

function advanced(next: number, { perMs, gap }: Pace, { backupMs, nowMs, offset }: Times): number {
  const byClock = counterByClock(nowMs, perMs) + offset;
  // A counter is ahead of the clock only if this clock or that of an earlier restore is wrong. The age of the backup
  // still separates two restores of it.
  const wanted = byClock > next ? byClock : next + gap + Math.max(0, nowMs - backupMs) * perMs;
  return Math.max(next, Math.min(wanted, COUNTER_MAX));
}

function storeLineage(core: Core, lineage: string): void {
  const { catalogue } = core;
  const name = SETTING_PREFIX + LINEAGE_SETTING;
  let record = catalogue.byName(name);
  if (record === undefined) {
    const creation = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
    record = catalogue.reserve({ name, group: core.group, creation });
  }
  catalogue.setState(record, "active");
  let queue = core.queues.get(record.queueId);
  if (queue === undefined) {
    queue = new QueueState(record.queueId);
    queue.name = name;
    queue.placement = record.placement;
    core.addQueue(queue);
    core.units.add(queue);
  }
  queue.extra = new Map([[SETTING_TEXT, lineage]]);
  core.queueChanges += 1;
}

/** Undoes every lease and restores the receive counts. The order of `pages` affects the order of redelivery. */
export function endAllLeases(core: Core, pages: Iterable<QueuePage> = core.pool.all()): void {
  // Iterate over a copy, because dead-lettering a message may allocate a page in another queue.
  for (const page of [...pages]) {
    if (page.purged) continue;
    core.touch(page.queue);
    for (let position = 0; position < page.used && page.live > 0; position++) {
      if (page.state(position) !== STATE.leased) continue;
      page.clearFlag(position, FLAG_REISSUED);
      undoLease(core, page, position);
    }
  }
}
