/** Planted bugs in clusters with data groups: placement, transfers between groups, metadata and backups. */
import type { Fault } from "../../src/faults/fault.ts";
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import {
  shortLeases,
  withDataGroups,
  withDeadLetterQueue,
  withFaults,
  withLoad,
  withRates,
} from "../tuning.ts";

/** Node 2 loses its disk. It rejoins group 0 at once, but is cut off from the group that it founded. */
function withWipe(plan: Plan): Plan {
  const wipe: Fault = { kind: "wipe", atMs: 500, victim: 2, folder: "", durationMs: 100 };
  const cut: Fault = { kind: "cut-group", atMs: 490, group: 2, side: "leader", durationMs: 3_000 };
  return { ...withDataGroups(plan), faultyMs: 3_500, faults: [cut, wipe] };
}

/** Most messages become dead letters. */
function withTransfers(plan: Plan): Plan {
  return withRates(shortLeases(withDeadLetterQueue(withDataGroups(plan))), { abandon: 8_000 });
}

/** Administrators keep purging the queue and changing its attributes. */
function withPurges(plan: Plan): Plan {
  const load = { administrators: 4, readers: 2, otherPauseMs: 30, purge: 5_000, workers: 0 };
  return withLoad(withDataGroups(plan), load);
}

/** The planted bugs in clusters with data groups. */
export const DATA_GROUP_BUGS: readonly PlantedBug[] = [
  {
    name: "wiped-founder-founds-its-group-again",
    promise: "an empty replica does not vote",
    patches: [
      {
        file: "replica/src/startup/hosting.ts",
        find: 'return state === "founding" && founder.node === self.node && founder.boot === self.boot;',
        replace: "return founder.node === self.node;",
      },
    ],
    caughtBy: ["log-matching", "one-leader-per-term"],
    plan: withWipe,
    seedsMax: 3,
  },
  {
    name: "drop-a-replica-because-of-an-old-layout",
    promise: "a node never drops a replica that its group still needs",
    patches: [
      {
        file: "replica/src/startup/hosting.ts",
        find: "return placement.lastIncarnation >= ownIncarnation();",
        replace: "return true;",
      },
    ],
    caughtBy: ["needed-replicas"],
    plan: withDataGroups,
    scenario: "old-layout",
    seedsMax: 3,
  },
  {
    name: "ready-while-a-data-replica-is-missing",
    promise: "a rolling restart never stops a majority of a group",
    patches: [
      {
        file: "replica/src/health/group-readiness.ts",
        find: "for (const placement of placements) {",
        replace: "for (const placement of placements.slice(0, 0)) {",
      },
    ],
    caughtBy: ["safe-restart"],
    plan: withWipe,
    seedsMax: 3,
  },
  {
    name: "store-a-repeated-shipment",
    promise: "a message that moves between groups arrives exactly once",
    patches: [
      {
        file: "queue/src/apply/transfers/target.ts",
        find: "if (last === undefined || number > last.number) {",
        replace: "if (last === undefined || number >= last.number) {",
      },
      {
        file: "queue/src/views/transfers/transfer-view.ts",
        find: "if (last?.number !== number) return undefined;",
        replace: "return undefined;",
      },
    ],
    caughtBy: ["counters"],
    // A new leader of the source group delivers the shipment in flight again.
    plan: (plan) =>
      withFaults(withTransfers(plan), { everyMs: 41, faultyMs: 4_000 }, (atMs) => [
        { kind: "transfer", atMs, to: 1 + (atMs % 3) },
      ]),
    seedsMax: 10,
  },
  {
    name: "settle-a-shipment-without-a-response",
    promise: "a message that moves between groups arrives exactly once",
    patches: [
      {
        file: "replica/src/courier/courier.ts",
        find: "else this.#retryLater(group);",
        replace:
          "else this.#settle(group, number, Uint8Array.from(this.#deps.machine().transfers.shipment(group), () => DELIVERY.stored));",
      },
    ],
    caughtBy: ["cross-group-messages"],
    // One group is unavailable for longer than the timeout of a delivery.
    plan: (plan) => {
      const group = 1 + (plan.seed % 3);
      const cut: Fault = { kind: "cut-group", atMs: 900, group, side: "all", durationMs: 7_000 };
      return { ...withTransfers(plan), faultyMs: 8_000, faults: [cut] };
    },
    seedsMax: 10,
  },
  {
    name: "apply-an-old-version-of-a-queue",
    promise: "a purge or a change of attributes takes effect once",
    patches: [
      {
        file: "queue/src/apply/queues/sync-queue.ts",
        find: "if (version <= (queue?.synced?.version ?? 0)) {",
        replace: "if (version === (queue?.synced?.version ?? 0)) {",
      },
    ],
    caughtBy: ["attribute-linearizability", "counters", "linearizable-reads"],
    // Node 1 leads group 0 and hands over while its commands for another node are delayed. A transfer whose time is a
    // multiple of four concerns group 0.
    plan: (plan) =>
      withFaults(withPurges(plan), { everyMs: 2_400, faultyMs: 7_200 }, (atMs) => {
        const [to, other] = atMs === 2_400 ? [2, 3] : [3, 2];
        return [
          { kind: "transfer", atMs: atMs - 400, to: 1 },
          { kind: "slow-link", atMs, from: 1, to, delayMs: 1_500, durationMs: 300 },
          { kind: "transfer", atMs: atMs + 200, to: other },
        ];
      }),
    seedsMax: 10,
  },
  {
    name: "confirm-a-purge-before-its-group-has-it",
    promise: "a purge takes effect before its response",
    patches: [
      {
        file: "replica/src/metadata/reconciler.ts",
        find: "return remote === undefined || remote.confirmed >= version;",
        replace: "return remote === undefined || remote.confirmed > 0;",
      },
    ],
    caughtBy: ["purge-once"],
    plan: withPurges,
    seedsMax: 3,
  },
  {
    name: "data-group-ignores-a-pause",
    promise: "a paused queue delivers no messages",
    patches: [
      {
        file: "replica/src/receives/receive-handler.ts",
        find: "return this.#deps.paused.has(queue) || this.#deps.machine().isPaused(queue);",
        replace: "return this.#deps.paused.has(queue);",
      },
    ],
    caughtBy: ["paused-queues"],
    plan: (plan) => withLoad(withDataGroups(plan), { queuePauseMs: 1_000 }),
    seedsMax: 3,
  },
  {
    name: "serve-with-outdated-metadata",
    promise: "a node that is cut off from group 0 stops serving",
    patches: [
      {
        file: "replica/src/routing/metadata-lag.ts",
        find: "return nowMs - (this.#targets[0]?.sinceMs ?? nowMs) < METADATA_LAG_MS_MAX;",
        replace: "return true;",
      },
    ],
    caughtBy: ["scenario"],
    plan: withDataGroups,
    scenario: "outdated-metadata",
    seedsMax: 3,
  },
  {
    name: "serve-before-applying-the-recovered-log",
    promise: "a restarted node catches up before it serves",
    patches: [
      {
        file: "replica/src/routing/metadata-lag.ts",
        find: "if (!this.#hasAppliedRecoveredLog) return false;",
        replace: "",
      },
    ],
    caughtBy: ["scenario"],
    plan: withDataGroups,
    scenario: "outdated-metadata",
    seedsMax: 6,
  },
  {
    name: "no-clock-without-a-replica",
    promise: "no consumer receives an expired lease",
    patches: [
      {
        file: "replica/src/routing/group-table.ts",
        find: "return this.#clocks.get(group)?.now(nowMs);",
        replace: "return undefined;",
      },
      {
        file: "replica/src/receives/fresh-grant.ts",
        find: "if (now === undefined) return false;",
        replace: "if (now === undefined) return true;",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => withLoad(withDataGroups(plan, 4), { senders: 1, workers: 0, pauseMs: 10_000 }),
    scenario: "grant-without-replica",
    seedsMax: 3,
  },
  {
    name: "backup-accepts-an-expired-hold",
    promise: "a backup holds the state of all groups at one instant",
    patches: [
      {
        file: "queue/src/apply/cluster/freeze.ts",
        find: "const followsFreeze = call.index === freezeIndex + 1 && call.isOnlyCommand;",
        replace: "const followsFreeze = true;",
      },
    ],
    caughtBy: ["backup-instant"],
    // Slow links make some holds expire before the others have begun. Only a group with a busy queue shows that.
    plan: (plan) => {
      const grouped = withDataGroups(plan);
      const queues = grouped.workload.queues.flatMap((queue) =>
        ["a", "b", "c"].map((suffix) => ({ ...queue, name: `${queue.name}-${suffix}` })),
      );
      const base = withLoad(grouped, { queues });
      // Each step of a backup crosses the slow link, so both faults must last for several round trips.
      return withFaults(base, { everyMs: 2_600, faultyMs: 6_000 }, (atMs) => [
        { kind: "slow-link", atMs, from: 1, to: 2, delayMs: 350, durationMs: 2_400 },
        { kind: "backup", atMs: atMs + 10, victim: 1, durationMs: 2_500 },
      ]);
    },
    seedsMax: 10,
  },
  {
    name: "restore-forgets-received-shipments",
    promise: "a restored cluster has each message of the backup exactly once",
    patches: [
      {
        file: "replica/src/offline/restore.ts",
        find: "machine.endLeases();",
        replace: "machine.endLeases(); machine.forgetDeliveries();",
      },
    ],
    caughtBy: ["restored-backup"],
    plan: (plan) =>
      withFaults(withTransfers(plan), { everyMs: 500, faultyMs: 6_000 }, (atMs) => [
        { kind: "backup", atMs, victim: 1, durationMs: 490 },
      ]),
    seedsMax: 10,
  },
];
