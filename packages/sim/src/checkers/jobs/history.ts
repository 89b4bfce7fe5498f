/**
 * Compares the history of each queue with the model after every entry that concerns the queue. It looks at the first
 * replica that applies the entry, and `state-equality` compares the others with that one.
 */
import { decodeUtf8, type NodeId } from "@kqueuey/base";
import {
  bodyRecordLength,
  type PendingBodies,
  type QueueMachine,
  queueId,
  readBodyRecord,
  readExcerpt,
} from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Auditor } from "../../auditor/auditor.ts";
import type { ExpectedRecord } from "../../auditor/jobs/history-model.ts";
import { isRow } from "../../auditor/stored-batch.ts";
import { messageIdOf } from "../../workload/response.ts";
import type { Checker, Violation } from "../checker.ts";
import { ViolationList } from "../violation-list.ts";
import { bodyIn } from "./job-state.ts";

const EVERYTHING = { before: 0, limit: Number.POSITIVE_INFINITY, id: undefined };

/** Checks the histories of one Raft group. */
export class FinishedHistory implements Checker {
  readonly name = "history";
  readonly promise =
    "a history has one correct record for each message that finished in its period";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;
  /** The key in the log of each record that waits for its excerpt, by queue and position. */
  readonly #keys = new Map<string, string | undefined>();
  #index = 0;
  /** The cluster time of the last entry at a level whose excerpts have no keys. */
  #withoutMetadataAt = -1;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  applied(_node: { readonly id: NodeId }, { index }: Entry, machine: QueueMachine): void {
    if (index <= this.#index || index !== this.#auditor.index) return;
    this.#index = index;
    if (!machine.history.keepsMetadata) this.#withoutMetadataAt = machine.now;
    for (const { id } of this.#auditor.at(index)?.queues ?? []) {
      const queue = this.#auditor.allQueues.get(id);
      const expected = queue?.jobs.history.recordsAt(machine.now).map(describe) ?? [];
      const actual = this.#read(machine, id).map(describe);
      this.#checkFollowing(machine, id, queue?.jobs.history.hasGapAt(machine.now) === true);
      const longer = actual.length > expected.length ? actual : expected;
      const at = longer.findIndex((_, i) => actual[i] !== expected[i]);
      if (at < 0) continue;
      this.#violations.report(
        `at index ${index} ${queue?.name} has ${actual[at] ?? "nothing"}, where the model has ${expected[at] ?? "nothing"}`,
      );
    }
  }

  /** Following returns the same records from any position, and reports a gap exactly if the model has one. */
  #checkFollowing({ history, now }: QueueMachine, id: number, hasGap: boolean): void {
    const query = { queueId: queueId(id), ...EVERYTHING };
    const head = history.follow({ ...query, after: 0, limit: 2 }, now);
    if (head === undefined || head.periodMs === 0) return;
    const after = head.records.at(-1)?.position ?? head.resumesAfter;
    const tail = history.follow({ ...query, after }, now);
    const records = [...head.records, ...(tail?.records ?? [])];
    const all = history.read(query, now)?.records.toReversed() ?? [];
    const where = `at index ${this.#index}, following queue ${id}`;
    if (
      records.length !== all.length ||
      all.some((each, at) => each.position !== records[at]?.position)
    )
      this.#violations.report(`${where} skips or repeats a record`);
    if (head.resumesAfter > 0 !== hasGap || tail?.resumesAfter !== after)
      this.#violations.report(`${where} hides or invents a gap`);
    // The leader may have encoded the excerpt of an earlier record before the level rose.
    for (const { position, originSequence, at, excerpt } of records)
      if (at > this.#withoutMetadataAt)
        this.#checkKey(`${id} ${position} ${originSequence}`, excerpt);
  }

  #checkKey(record: string, excerpt: Uint8Array | PendingBodies): void {
    if ("refs" in excerpt) {
      for (const { entry, offset } of excerpt.refs) {
        const data = this.#auditor.at(entry)?.entry.data;
        if (data === undefined || isRow(data, offset)) continue;
        const bytes = data.subarray(offset, offset + (bodyRecordLength(data, offset) ?? 0));
        this.#keys.set(record, readBodyRecord(bytes)?.deduplicationId);
      }
      return;
    }
    const key = this.#keys.get(record);
    this.#keys.delete(record);
    if (key !== undefined && readExcerpt(excerpt)?.deduplicationId !== key)
      this.#violations.report(`at index ${this.#index}, the record ${record} lacks its key ${key}`);
  }

  #read(machine: QueueMachine, id: number): ExpectedRecord[] {
    const page = machine.history.read({ queueId: queueId(id), ...EVERYTHING }, machine.now);
    return (page?.records ?? []).toReversed().map((record) => ({
      id: messageIdOf(record.originQueue, record.originSequence),
      body: this.#bodyOf(record.excerpt),
      count: record.receiveCount,
      ...record,
    }));
  }

  #bodyOf(excerpt: Uint8Array | PendingBodies): string {
    if ("refs" in excerpt) return excerpt.refs.map((ref) => bodyIn(this.#auditor, ref)).join();
    const body = readExcerpt(excerpt)?.body;
    return (body && decodeUtf8(body)) ?? "a lost body";
  }
}

function describe({ id, body, outcome, at, count, worker, failure }: ExpectedRecord): string {
  return `${id} (${body}), ${outcome} at ${at}, received ${count} times, by "${worker}", failure "${failure}"`;
}
