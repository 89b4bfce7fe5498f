/**
 * What a data group knows about a topic, or about one of its partitions, beyond the state of a queue. It ends the
 * queue's checkpoint unit:
 *
 *     u48 version · u64 published · totals · u32 count · subscriptions by id · u32 count · u48 ids of the full lanes
 *
 *     subscription  u48 id · u64 from · u8 is draining · [u64 until] · u64 matched · totals
 *     totals        u64 delivered · u64 dead-lettered · u64 dropped · u64 discarded · u48 time of the last drop
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { decodeFlag } from "../../format/queues/job-attributes.ts";
import { sortedEntries } from "../units/sorted-entries.ts";

/** How many copies have ended in each way. */
export interface CopyTotals {
  delivered: number;
  /** The copies that the dead-letter queue of their subscription has stored. */
  deadLettered: number;
  dropped: number;
  /** The part of `dropped` that an operator has discarded. */
  discarded: number;
  /** In wall-clock ms, or 0 if nothing was dropped. From feature level 11, a discard does not change it. */
  lastDropAtMs: number;
}

/** The counters of a subscription. Filtered messages are derived, so a publish visits only its matches. */
interface SubscriptionCounters {
  /** The topic's `published` when the subscription began. */
  readonly from: number;
  /** The topic's `published` when the subscription began to drain. */
  until: number | undefined;
  matched: number;
  readonly totals: CopyTotals;
}

/** The estimated memory of waiting copies, in bytes. */
export interface BacklogMemory {
  all: number;
  /** The part of `all` that full lanes use. */
  full: number;
}

/** The replicated state of a topic. Every change needs its queue to be touched. */
export class TopicState {
  /** The highest version that a `syncQueue` or an accepted publish has had. */
  version = 0;
  /** The number of published messages, without duplicates. */
  published = 0;
  /** They include the subscriptions that have been removed. */
  totals: CopyTotals = noTotals();
  readonly subscriptions: Map<number, SubscriptionCounters> = new Map();
  /** The non-empty lanes whose queue had its maximum length when it last got a copy. */
  readonly fullLanes: Set<number> = new Set();
  /** This topic's part of the Raft group's total. Derived from the pages. */
  memory: BacklogMemory = { all: 0, full: 0 };

  /** Returns the counters of a subscription. A publish may name one before its `syncQueue` has arrived. */
  countersOf(id: number): SubscriptionCounters {
    let counters = this.subscriptions.get(id);
    if (counters === undefined) {
      counters = { from: this.published, until: undefined, matched: 0, totals: noTotals() };
      this.subscriptions.set(id, counters);
    }
    return counters;
  }

  /** Adopts the subscriptions that the topic has at a version. */
  sync(version: number, ids: readonly number[] = [], draining: readonly number[] = []): void {
    for (const id of ids) this.countersOf(id);
    for (const id of draining) this.countersOf(id).until ??= this.published;
    // A publish with a later version may have added subscriptions that this list lacks.
    if (version < this.version) return;
    this.version = version;
    const kept = new Set(ids);
    for (const id of this.subscriptions.keys()) if (!kept.has(id)) this.subscriptions.delete(id);
  }

  encode(writer: ByteWriter): void {
    writer.u48(this.version);
    writer.u53(this.published);
    writeTotals(writer, this.totals);
    writer.u32(this.subscriptions.size);
    for (const [id, { from, until, matched, totals }] of sortedEntries(this.subscriptions)) {
      writer.u48(id);
      writer.u53(from);
      writer.u8(Number(until !== undefined));
      if (until !== undefined) writer.u53(until);
      writer.u53(matched);
      writeTotals(writer, totals);
    }
    writer.u32(this.fullLanes.size);
    for (const lane of [...this.fullLanes].sort((a, b) => a - b)) writer.u48(lane);
  }
}

/** Reads what `TopicState.encode` wrote. Malformed fields fail the reader. */
export function decodeTopic(reader: ByteReader): TopicState {
  const topic = new TopicState();
  topic.version = reader.u48();
  topic.published = reader.u53();
  topic.totals = readTotals(reader);
  for (let left = reader.u32(); left > 0 && reader.ok; left--) {
    topic.subscriptions.set(reader.u48(), {
      from: reader.u53(),
      until: decodeFlag(reader) ? reader.u53() : undefined,
      matched: reader.u53(),
      totals: readTotals(reader),
    });
  }
  for (let left = reader.u32(); left > 0 && reader.ok; left--) topic.fullLanes.add(reader.u48());
  return topic;
}

function noTotals(): CopyTotals {
  return { delivered: 0, deadLettered: 0, dropped: 0, discarded: 0, lastDropAtMs: 0 };
}

function writeTotals(writer: ByteWriter, totals: CopyTotals): void {
  writer.u53(totals.delivered);
  writer.u53(totals.deadLettered);
  writer.u53(totals.dropped);
  writer.u53(totals.discarded);
  writer.u48(totals.lastDropAtMs);
}

function readTotals(reader: ByteReader): CopyTotals {
  return {
    delivered: reader.u53(),
    deadLettered: reader.u53(),
    dropped: reader.u53(),
    discarded: reader.u53(),
    lastDropAtMs: reader.u48(),
  };
}
