/**
 * Compares the lanes of each topic with the model after every entry: the waiting copies, whether a lane is full, and
 * the counts of delivered, dead-lettered and dropped copies. The model enforces the backlog limits, so a lane that
 * exceeds its limit, or that overflows or throttles early, differs from it.
 */
import type { NodeId } from "@kqueuey/base";
import type { CopyCounts, QueueMachine } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Auditor } from "../../auditor/auditor.ts";
import type { Copy, Topic } from "../../auditor/topics/topic-model.ts";
import type { Checker, Violation } from "../checker.ts";
import { ViolationList } from "../violation-list.ts";

type Counts = Pick<CopyCounts, "backlog" | "delivered" | "deadLettered" | "dropped">;

/** Checks the first replica that applies an entry. `state-equality` compares the others with that one. */
export class LaneState implements Checker {
  readonly name = "lane-state";
  readonly promise = "each lane keeps its backlog limit, and every copy is waiting or counted once";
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
    for (const [id, topic] of this.#auditor.topics.all) {
      if (topic.queue.isDeleted) continue;
      const what = findDifference(topic, machine.topics.counts(id, this.#auditor.now));
      if (what !== undefined) this.#violations.report(`at index ${index} topic ${id} ${what}`);
    }
  }
}

function findDifference(topic: Topic, counts: CopyCounts | undefined): string | undefined {
  const { publications, fullLanes } = topic;
  if (counts?.published !== publications.length)
    return `has published ${counts?.published} messages, not ${publications.length}`;
  const copies = publications.flatMap((publication) => publication.copies);
  for (const { id, isFull, ...own } of counts.subscriptions) {
    const what = compare(
      own,
      copies.filter(({ subscription }) => subscription === id),
    );
    if (what !== undefined) return `${what} for subscription ${id}`;
    if (isFull !== fullLanes.has(id)) return `counts lane ${id} as ${isFull ? "" : "not "}full`;
  }
  return compare(counts, copies);
}

function compare(counts: Counts, copies: readonly Copy[]): string | undefined {
  const model = { waiting: 0, shipped: 0, delivered: 0, "dead-lettered": 0, dropped: 0 };
  for (const { state } of copies) model[state] += 1;
  const has = `${counts.backlog.count}/${counts.delivered}/${counts.deadLettered}/${counts.dropped}`;
  const wanted = `${model.waiting + model.shipped}/${model.delivered}/${model["dead-lettered"]}/${model.dropped}`;
  if (has === wanted) return undefined;
  return `has ${has} waiting/delivered/dead-lettered/dropped copies instead of ${wanted}`;
}
