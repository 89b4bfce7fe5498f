/** Notices the rare situations of topics that depend on single nodes, and so leave no trace in the logs. */
import { type GroupId, must, type NodeId } from "@kqueuey/base";
import type { Auditor } from "../../auditor/auditor.ts";
import type { Copy } from "../../auditor/topics/topic-model.ts";
import { GROUP } from "../../cluster/cluster.ts";
import type { Checker } from "../checker.ts";
import type { ObservedGroups } from "../observed-groups.ts";
import { targetAt } from "./topic-facts.ts";

/** What the probe can notice. */
export type Observation = "stale-queue" | "stale-policy" | "shared-body-reloaded" | "full-disk";

/** Observes the replicas of all groups, and reports no violations. */
export class SituationProbe {
  readonly seen: Set<Observation> = new Set();
  readonly #groups: ObservedGroups;

  constructor(groups: ObservedGroups) {
    this.#groups = groups;
  }

  observerOf(group: GroupId, auditor: Auditor): Checker {
    const lastApplied = new Map<NodeId, number>();
    const applied: Checker["applied"] = ({ id }, { index }) => {
      // A replica whose index jumps has loaded a checkpoint or a snapshot.
      const isReloaded = index !== (lastApplied.get(id) ?? 0) + 1;
      lastApplied.set(id, index);
      if (isReloaded && hasPartlyReleasedBody(auditor, index - 1))
        this.seen.add("shared-body-reloaded");
      if (this.#groups.cluster.leader(group) !== id) return;
      const copies = [...auditor.topics.all.values()].flatMap(({ waiting }) => [...waiting]);
      this.#compareCatalogue(id, copies);
      if (copies.length > 0 && this.#hasFullDisk()) this.seen.add("full-disk");
    };
    return { name: "situation-probe", promise: "situations are recorded", violations: [], applied };
  }

  #hasFullDisk(): boolean {
    const { cluster } = this.#groups;
    return cluster.ids.some((id) => cluster.process(id)?.engine.isStorageFull);
  }

  /** Looks for a copy that is deliverable, although the catalogue at its courier's node says otherwise. */
  #compareCatalogue(node: NodeId, copies: Iterable<Copy>): void {
    const { audits, cluster } = this.#groups;
    const metadata = must(audits.get(GROUP), "the model of group 0").auditor;
    const known = cluster.replica(node)?.machine.appliedIndex ?? metadata.index;
    for (const copy of known < metadata.index ? copies : []) {
      const { subscription, queue, isOpen } = targetAt(metadata, copy, false, known);
      if (subscription === undefined || isOpen) continue;
      if (targetAt(metadata, copy, false, metadata.index).isOpen)
        this.seen.add(queue === undefined ? "stale-queue" : "stale-policy");
    }
  }
}

/** Whether, after the entry at `index`, a body in the group had lost some of its copies and still had others. */
export function hasPartlyReleasedBody({ topics }: Auditor, index: number): boolean {
  const inLanes = [...topics.all.values()]
    .flatMap(({ publications }) => publications.flatMap(({ copies }) => copies))
    .map(({ publication, leftAt }) => ({
      entry: publication.index,
      body: publication.body,
      leftAt,
    }));
  const inQueues = topics.offers.flatMap(({ message }) => message ?? []);
  const [released, kept] = [new Set<string>(), new Set<string>()];
  for (const { entry, body, leftAt } of [...inLanes, ...inQueues]) {
    if (entry <= index) (leftAt > 0 && leftAt <= index ? released : kept).add(`${entry} ${body}`);
  }
  return [...released].some((key) => kept.has(key));
}
