/**
 * Planted bugs in the replica layer between Raft and the queue: cluster time, applying entries and delivering leases.
 */
import type { PlantedBug } from "../bug.ts";
import { faultFree, PACE, shortLeases, withFaults, withLoad, withSmallFiles } from "../tuning.ts";

/** The planted bugs in the replica layer. */
export const REPLICA_BUGS: readonly PlantedBug[] = [
  {
    name: "wall-clock-for-deadlines",
    promise: "deadlines need no synchronised clocks and never jump",
    patches: [
      {
        file: "replica/src/leader/leadership.ts",
        find: "clusterTimeMs = clock.now(nowMs);",
        replace:
          "clusterTimeMs = Math.max(clock.now(nowMs), this.#deps.wallMs() - 1_699_990_000_000) as ReturnType<typeof clock.now>;",
      },
    ],
    caughtBy: ["cluster-time"],
    plan: (plan) =>
      withFaults(faultFree(plan), { everyMs: 700, faultyMs: 4_000 }, (atMs) => [
        { kind: "clock-jump", atMs, victim: "leader", byMs: 20_000 },
      ]),
    seedsMax: 5,
  },
  {
    name: "pair-leader-time-with-a-stale-clock",
    promise: "a lease expires early by at most the drift between two clocks",
    patches: [
      {
        file: "replica/src/group/replica.ts",
        find: "this.#clock.observeLeaderTime(leaderTime, message.term, nowMs);",
        replace: "this.#clock.observeLeaderTime(leaderTime, message.term, this.#tickedMs);",
      },
      {
        file: "replica/src/group/replica.ts",
        find: "  tick(nowMs: MonotonicMs, wallMs: WallTimeMs): void {\n    this.setTime(nowMs, wallMs);",
        replace:
          "  tick(nowMs: MonotonicMs, wallMs: WallTimeMs): void {\n    this.setTime(nowMs, wallMs);\n    this.#tickedMs = nowMs;",
      },
      {
        file: "replica/src/group/replica.ts",
        find: "  #nowMs: MonotonicMs;\n",
        replace: "  #nowMs: MonotonicMs;\n  #tickedMs = 0 as MonotonicMs;\n",
      },
    ],
    caughtBy: ["cluster-time"],
    plan: (plan) =>
      withFaults(faultFree(plan), { everyMs: 3_500, faultyMs: 11_000 }, (atMs) => [
        { kind: "pause", atMs, victim: 1, durationMs: 1_000 },
        { kind: "pause", atMs: atMs + 1_010, victim: 2, durationMs: 1_000 },
        {
          kind: "crash",
          atMs: atMs + 2_020,
          victim: "leader",
          power: false,
          effect: 0,
          durationMs: 900,
        },
      ]),
    seedsMax: 5,
  },
  {
    name: "apply-an-entry-twice",
    promise: "every entry is applied once, in order, on every replica",
    patches: [
      {
        file: "replica/src/startup/open-replica.ts",
        find: "applied: logIndex(meta?.index ?? recovered.base.index),",
        replace: "applied: logIndex(Math.max(recovered.base.index, (meta?.index ?? 0) - 1)),",
      },
      {
        file: "queue/src/apply/entries/apply-entry.ts",
        find: "index > core.appliedIndex && index < ENTRY_INDEX_END,",
        replace: "index >= core.appliedIndex && index < ENTRY_INDEX_END,",
      },
      {
        file: "queue/src/machine.ts",
        find: "assert(index > this.#core.appliedIndex,",
        replace: "assert(index >= this.#core.appliedIndex,",
      },
      {
        file: "raft/src/state.ts",
        find: "initial.membership.index <= initial.applied,",
        replace: "true,",
      },
    ],
    caughtBy: ["log-matching", "state-equality"],
    plan: (plan) =>
      withFaults(withSmallFiles(faultFree(plan)), PACE, (atMs) => [
        { kind: "crash", atMs, victim: "follower", power: false, effect: 0, durationMs: 50 },
      ]),
    seedsMax: 5,
  },
  {
    name: "drop-the-leases-on-failover",
    promise: "a message has at most one active lease",
    patches: [
      {
        file: "queue/src/machine.ts",
        find: `    this.#core.appliedIndex = index;
  }`,
        replace: `    const core = this.#core;
    core.appliedIndex = index;
    for (const id of core.queueOrder) {
      const queue = core.queues.get(id);
      for (let position = 0; position < (queue?.pages.length ?? 0); position++) {
        const page = queue?.pages.at(position);
        for (let position = 0; position < (page?.used ?? 0); position++) {
          if (page === undefined || page.state(position) !== STATE.leased) continue;
          core.touch(page);
          core.touch(page.queue);
          detach(core, page, position);
          putReady(core, page, position);
        }
      }
    }
  }`,
      },
      {
        file: "queue/src/machine.ts",
        find: 'import type { CheckpointPart } from "./state/units/units.ts";',
        replace:
          'import type { CheckpointPart } from "./state/units/units.ts";\nimport { STATE } from "./state/pages/page-layout.ts";\nimport { detach, putReady } from "./apply/messages/state-transitions.ts";',
      },
    ],
    caughtBy: ["one-lease-at-a-time", "no-early-redelivery", "counters"],
    plan: (plan) =>
      withFaults(faultFree(plan), PACE, (atMs) => [
        { kind: "crash", atMs, victim: "leader", power: false, effect: 0, durationMs: 100 },
      ]),
    seedsMax: 5,
  },
  {
    name: "acknowledge-a-send-before-commit",
    promise: "an acknowledged entry is durable on a majority",
    patches: [
      {
        file: "raft/src/tracker/tracker.ts",
        find: "if (member.id === this.#self.id) return this.#self.durableTo();",
        replace:
          "if (member.id === this.#self.id) return this.#self.durableTo();\n    if (this.#voters.incoming.length > 3) return this.#self.durableTo();",
      },
    ],
    caughtBy: ["membership", "log-matching"],
    plan: (plan) =>
      withFaults(faultFree(plan, 5), PACE, (atMs) => [
        { kind: "isolate", atMs, victim: "leader", ways: "both", durationMs: 800 },
      ]),
    seedsMax: 5,
  },
  {
    name: "deliver-a-lease-that-expired-in-a-pause",
    promise: "no consumer receives an expired lease",
    patches: [
      {
        file: "replica/src/receives/fresh-grant.ts",
        find: "return earliest - now >= grant.leaseMs / 2;",
        replace: "return earliest - now > -1_000_000_000;",
      },
    ],
    caughtBy: ["live-lease"],
    plan: (plan) =>
      withFaults(shortLeases(withLoad(faultFree(plan), { workers: 6 })), PACE, (atMs) => [
        { kind: "stall", atMs, victim: "leader", before: "response", durationMs: 500 },
      ]),
    seedsMax: 5,
  },
  {
    name: "ignore-the-lineage-of-peers",
    promise: "restored data never joins a cluster with other data",
    patches: [
      {
        file: "replica/src/membership/lineage-filter.ts",
        find: "return one === other || one === backupOf(other) || other === backupOf(one);",
        replace: "return true;",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => ({ ...faultFree(plan), nodes: 3 }),
    scenario: "restored-node",
    seedsMax: 3,
  },
  {
    name: "ignore-the-identity-of-peers",
    promise: "two clusters never merge",
    patches: [
      {
        file: "replica/src/membership/lineage-filter.ts",
        find: " && !differInIdentity(this.#own, known)",
        replace: "",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => ({ ...faultFree(plan), nodes: 3 }),
    scenario: "founding-majority",
    seedsMax: 3,
  },
  {
    name: "keep-the-identity-only-in-the-log",
    promise: "two clusters never merge",
    patches: [
      {
        file: "replica/src/snapshot/checkpoint-scheduler.ts",
        find: "this.#identityIndex > checkpointed ||",
        replace: "",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => ({ ...faultFree(plan), nodes: 3 }),
    scenario: "founding-majority",
    seedsMax: 3,
  },
  {
    name: "let-a-lone-founder-accept-peers",
    promise: "two clusters never merge",
    patches: [
      {
        file: "replica/src/membership/lineage-filter.ts",
        find: "!this.#deps.hasOtherMembers()",
        replace: "false",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => ({ ...faultFree(plan), nodes: 3 }),
    scenario: "lone-founder",
    seedsMax: 3,
  },
  {
    name: "skip-a-fixed-gap-after-a-restore",
    promise: "a restored cluster never reuses a number",
    patches: [
      {
        file: "queue/src/apply/cluster/after-restore.ts",
        find: "return Math.max(next, Math.min(wanted, COUNTER_MAX));",
        replace: "return next + gap;",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => ({ ...faultFree(plan), nodes: 3 }),
    scenario: "repeated-restores",
    seedsMax: 3,
  },
  {
    name: "state-hashes-of-voters-ignored",
    promise: "a node that diverges from the majority exits",
    patches: [
      {
        file: "replica/src/apply/consistency-checker.ts",
        find: 'if (role !== "voter") continue;',
        replace: 'if (role === "voter") continue;',
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "diverged-leader",
    seedsMax: 1,
  },
];
