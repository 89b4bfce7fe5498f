/** Enumerates the message bodies that the index still refers to, so that storage knows which ones to keep. */

import type { LogIndex } from "@kqueuey/base";
import { readRecord, scanItems } from "../../format/history/history-record.ts";
import type { QueueId, Sequence } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { forEachRun } from "../../state/pages/page-runs.ts";

/** Reports the number of referenced bodies per log entry. An entry may be reported more than once. */
export function forEachLiveBody(core: Core, each: (entry: LogIndex, count: number) => void): void {
  const report = (entry: number, count: number): void => each(entry as LogIndex, count);
  core.histories.pins.forEachWithheld(report);
  for (const page of core.pool.all()) {
    if (page.purged) continue;
    if (page.runs !== undefined) {
      forEachRun(page.runs, report);
      continue;
    }
    let entry = 0;
    let count = 0;
    for (let position = 0; position < page.used; position++) {
      if (page.state(position) === STATE.dead) continue;
      if (page.entry(position) !== entry) {
        if (count > 0) each(entry as LogIndex, count);
        entry = page.entry(position);
        count = 0;
      }
      count += 1;
    }
    if (count > 0) each(entry as LogIndex, count);
  }
}

/** Visits each referenced body in the entries `from` to `upTo` (inclusive), in any order and at least once. */
export function visitLiveBodies(
  core: Core,
  range: { readonly from: LogIndex; readonly upTo: LogIndex },
  visit: (entry: LogIndex, offset: number, queueId: QueueId, sequence: Sequence) => void,
): void {
  visitPinnedBodies(core, range, visit);
  for (const page of core.pool.all()) {
    const owner = page.queue.id;
    if (page.purged) continue;
    const { runs } = page;
    if (runs !== undefined && (runs.firstEntry > range.upTo || runs.lastEntry < range.from))
      continue;
    let first = 0;
    let last = page.used - 1;
    while (first <= last && page.state(first) === STATE.dead) first++;
    while (last >= first && page.state(last) === STATE.dead) last--;
    // Sent and delivered messages are in log order, so a page can be skipped by its first and last entry, unless a
    // message was moved there within the Raft group or replaced in its slot.
    const sorted = page.isInLogOrder;
    if (sorted && (page.entry(first) > range.upTo || page.entry(last) < range.from)) continue;
    for (let position = first; position <= last; position++) {
      const entry = page.entry(position);
      if (entry < range.from || entry > range.upTo || page.state(position) === STATE.dead) continue;
      visit(
        entry as LogIndex,
        page.offset(position),
        owner,
        (page.firstSequence + position) as Sequence,
      );
    }
  }
}

const visitPinnedBodies: typeof visitLiveBodies = (core, { from, upTo }, visit) => {
  for (const {
    entries,
    places,
    copied,
    records,
    texts,
    queueId,
  } of core.histories.pending.values()) {
    if (!entries.some((entry) => entry >= from && entry <= upTo)) continue;
    scanItems(
      records.view(),
      () => true,
      (item, index) => {
        const { sequence } = readRecord(item, texts);
        const entry = entries[index - copied];
        if (entry === undefined || entry < from || entry > upTo) return;
        visit(
          entry as LogIndex,
          (places[index - copied] ?? 0) >>> 8,
          queueId,
          sequence as Sequence,
        );
      },
    );
  }
};
