/** Planted bugs in the fairness of standard queues: which groups are noisy, and which are served first. */
import type { Plan } from "../../src/plan.ts";
import { withClaims } from "../../src/plans/seed-plan.ts";
import type { PlantedBug } from "../bug.ts";
import {
  faultFree,
  PACE,
  withDeadLetterQueue,
  withFaults,
  withGroups,
  withLoad,
  withRates,
  withSmallFiles,
} from "../tuning.ts";

/** Builds a backlog: few workers take small batches and occasionally abandon or release them. */
function withBacklog(plan: Plan): Plan {
  const load = withLoad(faultFree(plan), { sendMax: 12, receiveMax: 4, workers: 2 });
  return withGroups(withRates(load, { abandon: 1_500, release: 1_500 }));
}

/** Stays at feature level 10, which serves noisy groups last, until the fault phase has ended. */
function withNoisyGroups(plan: Plan): Plan {
  return { ...withBacklog(plan), upgrade: { atMs: plan.faultyMs, pauseMs: 200 } };
}

/** Builds a backlog in which a few groups have many idle leases. */
function withIdleLeases(plan: Plan): Plan {
  return withGroups(withRates(withBacklog(plan), { abandon: 4_000 }), { groups: 3 });
}

/** Builds a backlog in which no group is noisy, so that only the turns decide. */
function withTurns(plan: Plan): Plan {
  const fairness = { inFlightMin: 1, inFlightPercent: 100 };
  return withGroups(withBacklog(plan), { fairness, ungrouped: 3_000 });
}

/** Adds small checkpoints and repeated power cuts on all nodes. */
function restarting(plan: Plan): Plan {
  return withFaults(withSmallFiles(plan), PACE, (atMs) => [
    { kind: "power-cut", atMs, durationMs: 100 },
  ]);
}

/** The planted bugs in fair queues. */
export const FAIR_BUGS: readonly PlantedBug[] = [
  {
    name: "noisy-groups-not-deprioritised",
    promise: "messages of quiet groups are delivered before those of noisy groups",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fair.ts",
        find: "  fair.exclude(noisy);",
        replace: "  fair.exclude(noisy.slice(noisy.length));",
      },
    ],
    caughtBy: ["quiet-first"],
    plan: withNoisyGroups,
    seedsMax: 5,
  },
  {
    name: "noisy-groups-recomputed-during-a-receive",
    promise: "the noisy groups are determined when a receive begins",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fair.ts",
        find: `  if (!fair.hasPriorities) return firstAllowed(core, order, "normal");`,
        replace: `  const noisy = tenantsServedLast(core, queue);
  fair.exclude(noisy);
  if (!fair.hasPriorities) return firstAllowed(core, { ...order, noisy }, "normal");`,
      },
    ],
    caughtBy: ["quiet-first"],
    plan: withNoisyGroups,
    seedsMax: 5,
  },
  {
    name: "served-group-keeps-its-turn",
    promise: "no group is served twice while another one's turn has come",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fair.ts",
        find: "else fair.setTurn(group, turn);",
        replace: "",
      },
    ],
    caughtBy: ["group-turns"],
    plan: withTurns,
    seedsMax: 5,
  },
  {
    name: "ungrouped-messages-keep-their-turn",
    promise: "no group is served twice while another one's turn has come",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fair.ts",
        find: "queue.ungroupedTurn = turn;",
        replace: "queue.ungroupedTurn = 0;",
      },
    ],
    caughtBy: ["group-turns"],
    plan: withTurns,
    seedsMax: 5,
  },
  {
    name: "new-group-goes-before-waiting-groups",
    promise: "a group that gets work goes behind the groups that are waiting",
    patches: [
      {
        file: "queue/src/apply/order/fair.ts",
        find: "tenants.setTicket(tenant, queue.nextToken + waitOnArrival(core, queue, queue.fair, tenant));",
        replace: "tenants.setTicket(tenant, 0);",
      },
    ],
    caughtBy: ["quiet-first"],
    plan: withTurns,
    seedsMax: 5,
  },
  {
    name: "tenth-delivery-follows-the-turns",
    promise: "every tenth delivery takes the oldest message",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fair.ts",
        find: "rotates(core, queue) && queue.nextToken % OLDEST_EVERY !== 0;",
        replace: "rotates(core, queue);",
      },
    ],
    caughtBy: ["quiet-first"],
    plan: withTurns,
    seedsMax: 5,
  },
  {
    name: "busy-group-waits-too-long",
    promise: "a message group lets at most two deliveries pass for each of its leases",
    patches: [
      {
        file: "queue/src/apply/order/turn-waits.ts",
        find: "perLease * leases);",
        replace: "perLease * leases * leases);",
      },
    ],
    caughtBy: ["group-turns"],
    plan: withIdleLeases,
    seedsMax: 5,
  },
  {
    name: "every-consumer-causes-the-long-wait",
    promise: "only a worker causes a long wait, and only beside messages without a group",
    patches: [
      {
        file: "queue/src/apply/order/turn-waits.ts",
        find: "isWorker && hasUngrouped(queue, fair)",
        replace: "true",
      },
    ],
    caughtBy: ["group-turns"],
    plan: withIdleLeases,
    seedsMax: 5,
  },
  {
    name: "worker-causes-no-long-wait",
    promise: "a worker causes a long wait beside messages without a group",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fair.ts",
        find: "waitsOf(core, queue, fair, from.isWorker)",
        replace: "waitsOf(core, queue, fair)",
      },
    ],
    caughtBy: ["quiet-first"],
    plan: (plan) => withClaims(withGroups(withIdleLeases(plan), { groups: 2, ungrouped: 5_000 })),
    seedsMax: 5,
  },
  {
    name: "noisy-groups-still-served-last",
    promise: "a message group lets at most two deliveries pass for each of its leases",
    patches: [
      {
        file: "queue/src/apply/order/fair.ts",
        find: "core.rules.turnsCountLeases ? [] : noisyTenants(core, queue);",
        replace: "noisyTenants(core, queue);",
      },
    ],
    caughtBy: ["group-turns"],
    plan: withIdleLeases,
    seedsMax: 5,
  },
  {
    name: "busy-group-does-not-wait",
    promise: "a busy message group lets other deliveries pass",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fair.ts",
        find: "queue.nextToken + (waits.get(group) ?? 0);",
        replace: "queue.nextToken;",
      },
    ],
    caughtBy: ["quiet-first"],
    plan: withIdleLeases,
    seedsMax: 5,
  },
  {
    name: "wait-outlasts-the-leases",
    promise: "the end of a lease cuts its group's wait to twice the remaining leases",
    patches: [
      {
        file: "queue/src/apply/order/turn-waits.ts",
        find: "Math.min(age, waitFor(fair.inFlight(tenant), isLong));",
        replace: "age;",
      },
    ],
    caughtBy: ["quiet-first"],
    plan: withIdleLeases,
    seedsMax: 5,
  },
  {
    name: "young-lease-does-not-cut-the-wait",
    promise: "the end of a lease cuts its group's wait to the lease's age",
    patches: [
      {
        file: "queue/src/apply/order/turn-waits.ts",
        find: "Math.min(age, waitFor(fair.inFlight(tenant), isLong));",
        replace: "waitFor(fair.inFlight(tenant), isLong);",
      },
    ],
    caughtBy: ["quiet-first"],
    plan: withIdleLeases,
    seedsMax: 5,
  },
  {
    name: "tenth-delivery-serves-a-waiting-group",
    promise: "age does not help a group that is waiting for its turn",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fair.ts",
        find: "if (turnOf(queue, fair, group) <= queue.nextToken) return first;",
        replace: "if (group >= 0) return first;",
      },
    ],
    caughtBy: ["quiet-first"],
    plan: withIdleLeases,
    seedsMax: 5,
  },
  {
    name: "checkpoint-omits-the-turns",
    promise: "a restarted node recovers its previous state",
    patches: [
      {
        file: "queue/src/state/order/group-table.ts",
        find: "if (hasTurn) writer.u48(ticket);",
        replace: "if (hasTurn) writer.u48(1);",
      },
    ],
    caughtBy: ["quiet-first", "group-turns"],
    plan: (plan) => restarting(withTurns(plan)),
    seedsMax: 10,
  },
  {
    name: "fairness-threshold-ignored",
    promise: "a queue's own threshold determines when a group is noisy",
    patches: [
      {
        file: "queue/src/apply/order/fair.ts",
        find: "  const least = attributes.fairness?.inFlightMin ?? defaultInFlightMin(core);",
        replace: "  const least = defaultInFlightMin(core);",
      },
    ],
    caughtBy: ["quiet-first"],
    plan: withBacklog,
    seedsMax: 5,
  },
  {
    name: "fairness-share-off-by-one",
    promise: "a group is noisy only if it holds more than its share of the in-flight messages",
    patches: [
      {
        file: "queue/src/apply/order/fair.ts",
        find: "count * 100 > percent * queue.inFlight);",
        replace: "count * 100 >= percent * queue.inFlight);",
      },
    ],
    caughtBy: ["quiet-first"],
    plan: (plan) =>
      withGroups(withBacklog(plan), { fairness: { inFlightMin: 1, inFlightPercent: 50 } }),
    seedsMax: 10,
  },
  {
    name: "expired-lease-still-counts-for-its-group",
    promise: "a group's in-flight count equals its leased messages",
    patches: [
      {
        file: "queue/src/apply/messages/state-transitions.ts",
        find: "if (isOfTenant(page, position)) tenantNotLeased(page, position);",
        replace: `if (isOfTenant(page, position) && page.visibleAt(position) > core.now) {
        tenantNotLeased(page, position);
      }`,
      },
    ],
    caughtBy: ["quiet-first"],
    plan: withBacklog,
    seedsMax: 5,
  },
  {
    name: "restore-drops-groups-of-leased-messages",
    promise: "all replicas agree on the noisy groups, including after restarts",
    patches: [
      {
        file: "queue/src/views/checkpoints/page-linking.ts",
        find: "  retainTenant(fair, page, position);",
        // The last message keeps its group, because loading would detect a group without messages.
        replace: `  if (page.state(position) === STATE.leased && fair.tenants.messageCount(group) > 0) {
    page.setGroup(position, 0);
    return true;
  }
  retainTenant(fair, page, position);`,
      },
    ],
    caughtBy: ["quiet-first", "state-equality"],
    plan: (plan) => restarting(withBacklog(plan)),
    seedsMax: 5,
  },
  {
    name: "restore-drops-group-in-flight-counts",
    promise: "a restarted node recovers its previous state",
    patches: [
      {
        file: "queue/src/views/checkpoints/page-linking.ts",
        find: "  if (page.state(position) === STATE.leased) fair.changeInFlight(group, 1);",
        replace: "  if (page.state(position) === STATE.outbox) fair.changeInFlight(group, 1);",
      },
    ],
    // The state machine validates the checkpoint on loading and rejects it.
    caughtBy: ["quiet-first", "run"],
    plan: (plan) => restarting(withBacklog(plan)),
    seedsMax: 5,
  },
  {
    name: "redelivered-messages-of-groups-come-last",
    promise: "quiet and noisy messages are each delivered in normal queue order",
    patches: [
      {
        file: "queue/src/state/order/fair-state.ts",
        find: "    if (isRedeliveredA !== isRedeliveredB) return isRedeliveredA;",
        replace: "    if (isRedeliveredA !== isRedeliveredB) return isRedeliveredB;",
      },
    ],
    caughtBy: ["quiet-first"],
    plan: withBacklog,
    seedsMax: 5,
  },
  {
    name: "a-dead-letter-loses-its-group",
    promise: "a dead letter keeps its message group",
    patches: [
      {
        file: "queue/src/apply/dead-letters/dead-letter.ts",
        find: "  const table = fifo?.groups ?? fair?.tenants;",
        replace: "  const table = fair === undefined ? fifo?.groups : undefined;",
      },
    ],
    caughtBy: ["quiet-first"],
    plan: (plan) =>
      withGroups(
        withLoad(withDeadLetterQueue(withRates(faultFree(plan), { abandon: 5_000 })), {
          sendMax: 12,
          receiveMax: 4,
        }),
      ),
    seedsMax: 15,
  },
  {
    name: "move-task-drops-message-groups",
    promise: "a moved message keeps its message group",
    patches: [
      {
        file: "queue/src/apply/moves/move.ts",
        find: "const origin = { ...originFor(page, position), source: 0, enqueuedSecond, countOnArrival: 0 };",
        replace: `const from = originFor(page, position);
  const groupKey = page.queue.fifo === undefined ? undefined : from.groupKey;
  const origin = { ...from, groupKey, source: 0, enqueuedSecond, countOnArrival: 0 };`,
      },
    ],
    caughtBy: ["quiet-first"],
    plan: (plan) =>
      withGroups(
        withLoad(withDeadLetterQueue(withBacklog(plan)), { movers: 2, otherPauseMs: 200 }),
      ),
    seedsMax: 5,
  },
];
