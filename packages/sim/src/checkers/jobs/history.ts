/**
 * Compares the history of each queue with the model after every entry that concerns the queue. It looks at the first
 * replica that applies the entry, and `state-equality` compares the others with that one.
 */
import { decodeUtf8, type NodeId } from "@kqueuey/base";
import { type PendingBodies, type QueueMachine, queueId, readExcerpt } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Auditor } from "../../auditor/auditor.ts";
import type { ExpectedRecord } from "../../auditor/jobs/history-model.ts";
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
  #index = 0;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  applied(_node: { readonly id: NodeId }, { index }: Entry, machine: QueueMachine): void {
    if (index <= this.#index || index !== this.#auditor.index) return;
    this.#index = index;
    for (const { id } of this.#auditor.at(index)?.queues ?? []) {
      const queue = this.#auditor.allQueues.get(id);
      const expected = queue?.jobs.history.recordsAt(machine.now).map(describe) ?? [];
      const actual = this.#read(machine, id).map(describe);
      const longer = actual.length > expected.length ? actual : expected;
      const at = longer.findIndex((_, i) => actual[i] !== expected[i]);
      if (at < 0) continue;
      this.#violations.report(
        `at index ${index} ${queue?.name} has ${actual[at] ?? "nothing"}, where the model has ${expected[at] ?? "nothing"}`,
      );
    }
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
