/**
 * Checks the tally from which the server takes its counts of dead letters. On every replica and after every log entry,
 * a queue's counts by source must equal a scan of the auditor's reference model.
 */
import type { NodeId } from "@kqueuey/base";
import { type QueueMachine, queueId } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Auditor, QueueAfter } from "../auditor/auditor.ts";
import { countSources } from "../auditor/recorded-sources.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** Compares each replica's counts by source with the model. */
export class SourceCounts implements Checker {
  readonly name = "source-counts";
  readonly promise = "the counts of dead letters by source are exact after every entry";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  applied(node: { readonly id: NodeId }, entry: Entry, machine: QueueMachine): void {
    for (const queue of this.#auditor.at(entry.index)?.queues ?? [])
      this.#compare(node.id, machine, queue);
  }

  ended(end: RunEnd): void {
    for (const { id, replica } of end.nodes) {
      if (replica.machine.appliedIndex !== this.#auditor.index) continue;
      for (const queue of this.#auditor.rules.queues.values())
        this.#compare(id, replica.machine, { id: queue.id, sources: countSources(queue) });
    }
  }

  #compare(
    node: NodeId,
    machine: QueueMachine,
    { id, sources }: Pick<QueueAfter, "id" | "sources">,
  ): void {
    const rows = machine.sources(queueId(id))?.counts ?? [];
    const counts = new Map(rows.map(({ source, count }) => [`${source.kind} ${source.id}`, count]));
    const isSame = [...counts].every(([source, count]) => sources.get(source) === count);
    if (isSame && rows.length === sources.size) return;
    this.#violations.report(
      `at index ${machine.appliedIndex} node ${node} counts ${describe(counts)} in queue ${id}; ` +
        `expected ${describe(sources)}`,
    );
  }
}

function describe(counts: ReadonlyMap<string, number>): string {
  return [...counts].map(([source, count]) => `${count} of "${source}"`).join(", ") || "nothing";
}
