/** Planted bugs in the queue state machine: grants, leases, counters, dead letters and their snapshots. */
import { plainQueue } from "../../src/workload/plan.ts";
import type { PlantedBug } from "../bug.ts";
import {
  faultFree,
  PACE,
  withDataGroups,
  withDeadLetterQueue,
  withFaults,
  withLoad,
  withRates,
  withShortRetention,
  withSmallFiles,
} from "../tuning.ts";

/** The planted bugs in standard queues. */
export const QUEUE_BUGS: readonly PlantedBug[] = [
  {
    name: "lose-the-tail-of-a-batch",
    promise: "an acknowledged send is never lost",
    patches: [
      {
        file: "queue/src/apply/sends/send.ts",
        find: "for (let i = 0; i < count; i++) {",
        replace: "for (let i = 0; i < Math.min(count, 7); i++) {",
      },
      {
        file: "queue/src/apply/sends/send.ts",
        find: "const max = count - i - 1;",
        replace: "const max = Math.min(count, 7) - i - 1;",
      },
    ],
    caughtBy: ["no-acknowledged-send-lost", "message-fate", "counters"],
    plan: (plan) => withLoad(faultFree(plan), { sendMax: 20 }),
    seedsMax: 5,
  },
  {
    name: "let-a-stale-receipt-delete",
    promise: "a stale receipt changes nothing",
    patches: [
      {
        file: "queue/src/apply/leases/settle.ts",
        find: "if (checked !== SETTLED.ok) return checked;",
        replace:
          'if (checked === SETTLED.gone || (checked !== SETTLED.ok && lease.kind !== "tombstone")) return checked;',
      },
    ],
    caughtBy: ["stale-receipt", "responses"],
    plan: (plan) => withRates(faultFree(plan), { late: 3_000 }),
    seedsMax: 5,
  },
  {
    name: "check-only-the-first-token-of-a-range",
    promise: "a stale receipt within a range changes nothing",
    patches: [
      {
        file: "queue/src/apply/leases/tombstone.ts",
        find: "token += 1 + range;",
        replace:
          "const next = hasRanges ? queue.find(sequence) : undefined;\ntoken = next?.token(sequence - next.firstSequence) ?? token + 1 + range;",
      },
    ],
    caughtBy: ["stale-receipt", "responses"],
    plan: (plan) =>
      withRates(withLoad(withDataGroups(plan), { sendMax: 20, receiveMax: 10 }), { late: 3_000 }),
    seedsMax: 10,
  },
  {
    name: "double-grant-a-lease",
    promise: "a message has at most one active lease",
    patches: [
      {
        file: "queue/src/apply/receives/granting.ts",
        find: "if (leaseMs > 0) putLeased(core, page, position, core.now + leaseMs);",
        replace:
          "if (leaseMs > 0) putLeased(core, page, position, core.now + Math.ceil(leaseMs / 2));",
      },
      {
        file: "queue/src/apply/receives/receive.ts",
        find: "deadlines[i] = deadline;",
        replace:
          "deadlines[i] = grant.replayed ? page.visibleAt(position) : core.now + grant.leaseMs;",
      },
    ],
    caughtBy: ["one-lease-at-a-time", "no-early-redelivery"],
    plan: (plan) => withRates(faultFree(plan), { late: 3_000, abandon: 2_000 }),
    seedsMax: 5,
  },
  {
    name: "forget-the-receive-count-in-a-snapshot",
    promise: "the receive count is the number of delivered grants",
    patches: [
      {
        file: "queue/src/views/checkpoints/page-linking.ts",
        find: "page.oldestSecond = Math.min(page.oldestSecond, second);",
        replace: `page.oldestSecond = Math.min(page.oldestSecond, second);
    if (page.receivesHere(position) > 1) {
      page.setLease(position, {
        token: page.token(position),
        leaseMs: page.leaseMs(position),
        firstReceived: page.firstReceived(position),
        count: page.countOnArrival(position) + 1,
      });
    }`,
      },
    ],
    caughtBy: ["receive-count", "responses"],
    plan: (plan) =>
      withFaults(withSmallFiles(withRates(faultFree(plan), { abandon: 4_000 })), PACE, (atMs) => [
        { kind: "power-cut", atMs, durationMs: 100 },
      ]),
    seedsMax: 5,
  },
  {
    name: "loaded-runs-lack-a-ready-bit",
    promise: "a restarted node recovers its previous state",
    patches: [
      {
        file: "queue/src/views/checkpoints/page-linking.ts",
        find: "page.setAllFresh();",
        replace: "page.setAllFresh(); page.clearReady(page.used - 1, false);",
      },
    ],
    caughtBy: ["state-equality"],
    plan: (plan) =>
      withFaults(withSmallFiles(faultFree(plan)), PACE, (atMs) => [
        { kind: "power-cut", atMs, durationMs: 100 },
      ]),
    seedsMax: 5,
  },
  {
    name: "undelivered-does-not-restore-the-count",
    promise: "the receive count is the number of delivered grants",
    patches: [
      {
        file: "queue/src/apply/leases/settle.ts",
        find: "const count = page.receiveCount(position) - 1;",
        replace: "const count = page.receiveCount(position);",
      },
    ],
    caughtBy: ["receive-count", "responses"],
    plan: (plan) => withRates(faultFree(plan), { hangUp: 3_000 }),
    seedsMax: 5,
  },
  {
    name: "lose-the-order-of-redelivery-in-a-restore",
    promise: "replicas at the same index have the same state",
    patches: [
      {
        file: "queue/src/state/order/deadline-index.ts",
        find: "listedAt === dueAt ? listed < position : listedAt < dueAt",
        replace: "listedAt < dueAt",
      },
    ],
    caughtBy: ["state-equality"],
    plan: (plan) =>
      withFaults(withSmallFiles(withRates(faultFree(plan), { abandon: 4_000 })), PACE, (atMs) => [
        { kind: "crash", atMs, victim: "follower", power: false, effect: 0, durationMs: 50 },
      ]),
    seedsMax: 5,
  },
  {
    name: "lose-the-idempotency-window-in-a-snapshot",
    promise: "a send is stored once, however often it is retried",
    patches: [
      {
        file: "queue/src/state/dedup/request-ledger.ts",
        find: "if (reader.ok) period.index(",
        replace: "if (reader.ok && false) period.index(",
      },
    ],
    caughtBy: ["sent-at-most-once"],
    plan: (plan) =>
      withFaults(withSmallFiles(withRates(faultFree(plan), { repeat: 3_000 })), PACE, (atMs) => [
        { kind: "power-cut", atMs, durationMs: 100 },
      ]),
    seedsMax: 5,
  },
  {
    name: "execute-a-retry-again",
    promise: "a send is stored once, however often it is retried",
    patches: [
      {
        file: "queue/src/apply/entries/apply-commands.ts",
        find: "if (known !== undefined) {\n    replay(core, call, known);",
        replace:
          'if (known !== undefined && call.kind !== "send") {\n    replay(core, call, known);',
      },
    ],
    caughtBy: ["sent-at-most-once"],
    plan: (plan) => withRates(faultFree(plan), { repeat: 3_000 }),
    seedsMax: 5,
  },
  {
    name: "dead-letter-without-removing",
    promise: "a dead-lettered message is in the dead-letter queue and in no other",
    patches: [
      {
        file: "queue/src/apply/dead-letters/dead-letter.ts",
        find: "  removeMessage(core, page, position);\n  appendMovedMessage(core, target, body, { job, ...arrival });",
        replace: `  page.setLease(position, { token: 0, leaseMs: 0, firstReceived: 0, count: 0 });
  putReady(core, page, position);
  appendMovedMessage(core, target, body, { job, ...arrival });`,
      },
    ],
    caughtBy: ["dead-letter-once"],
    plan: (plan) =>
      withLoad(withDeadLetterQueue(withRates(faultFree(plan), { abandon: 4_000 })), {
        waitMsMax: 0,
        pauseMs: 200,
      }),
    seedsMax: 10,
  },
  {
    name: "dead-letter-one-receive-late",
    promise: "a message is dead-lettered when it reaches the maximum receive count",
    patches: [
      {
        file: "queue/src/apply/dead-letters/dead-letter.ts",
        find: "page.receivesHere(position) >= policy.maximumReceives;",
        replace: "page.receivesHere(position) > policy.maximumReceives;",
      },
    ],
    caughtBy: ["audited-dead-letters"],
    plan: (plan) => withDeadLetterQueue(withRates(faultFree(plan), { abandon: 4_000 })),
    seedsMax: 10,
  },
  {
    name: "counter-drift",
    promise: "the counters match the state at every index",
    patches: [
      {
        file: "queue/src/apply/messages/state-transitions.ts",
        find: "      core.deadlines.remove(page, position);\n      queue.inFlight -= 1;",
        replace:
          "      core.deadlines.remove(page, position);\n      queue.inFlight -= page.receiveCount(position) > 2 ? 0 : 1;",
      },
    ],
    caughtBy: ["counters"],
    plan: (plan) => withRates(faultFree(plan), { abandon: 5_000 }),
    seedsMax: 5,
  },
  {
    name: "retention-ignored",
    promise: "a message expires at the end of its retention period",
    patches: [
      {
        file: "queue/src/apply/entries/housekeeping.ts",
        find: "  if (core.retentionDue <= second) {",
        replace: "  if (core.retentionDue <= second && second < 0) {",
      },
    ],
    caughtBy: ["message-fate", "counters"],
    plan: (plan) => withShortRetention(withRates(faultFree(plan), { abandon: 5_000 })),
    seedsMax: 5,
  },
  {
    name: "retention-that-is-off-expires-messages",
    promise: "a queue without retention keeps its messages",
    patches: [
      {
        file: "queue/src/state/core.ts",
        find: "!== RETENTION_OFF_MS || !this.rules.retentionCanBeOff;",
        replace: "> 0;",
      },
      {
        file: "queue/src/state/queue.ts",
        find: "Math.ceil(retentionMs / 1_000);",
        replace: "Math.ceil(retentionMs / 1_000) % 63_071_999;",
      },
    ],
    caughtBy: ["message-fate", "counters"],
    plan: (plan) => withRates(faultFree(plan), { abandon: 5_000 }),
    seedsMax: 5,
  },
  {
    name: "dead-letter-of-a-queue-without-retention-keeps-its-age",
    promise: "a dead letter from a queue without retention starts its period when it arrives",
    patches: [
      {
        file: "queue/src/apply/dead-letters/dead-letter.ts",
        find: "origin: core.isUnderRetention(page, position)",
        replace: "origin: core.now >= 0",
      },
    ],
    caughtBy: ["counters", "message-fate"],
    plan: (plan) => {
      const base = withDeadLetterQueue(faultFree(plan));
      const queues = base.workload.queues.map((queue) =>
        queue.name === "dead" ? { ...queue, retentionMs: 1_000 } : queue,
      );
      const load = { queues, managedQueues: 0, senders: 1, sendMax: 1, waitMsMax: 100 };
      return withRates(withLoad(base, load), { abandon: 10_000 });
    },
    seedsMax: 15,
  },
  {
    name: "delay-ignored",
    promise: "a delayed message is not delivered before its delay expires",
    patches: [
      {
        file: "queue/src/apply/sends/send.ts",
        find: "if (delayMs > 0) {",
        replace: "if (delayMs > 0 && i === 0) {",
      },
    ],
    caughtBy: ["delays", "audited-delays"],
    plan: (plan) => withRates(faultFree(plan), { delayed: 4_000 }),
    seedsMax: 5,
  },
  {
    name: "purge-skips-queues-with-leases",
    promise: "a purged message is never delivered again",
    patches: [
      {
        file: "queue/src/apply/queues/queues.ts",
        find: "  core.stored -= queue.stored;",
        replace: "  if (queue.inFlight > 0) return;\n  core.stored -= queue.stored;",
      },
    ],
    caughtBy: ["message-fate", "counters"],
    plan: (plan) => withLoad(faultFree(plan), { administrators: 2, purge: 3_000 }),
    seedsMax: 5,
  },
  {
    name: "fencing-tokens-start-over-in-a-restore",
    promise: "fencing tokens only increase",
    patches: [
      {
        file: "queue/src/state/queue.ts",
        find: "queue.nextToken = reader.u48();",
        replace: "queue.nextToken = Math.max(1, reader.u48() - 50);",
      },
      {
        file: "queue/src/views/invariants/invariants.ts",
        find: "if (state !== STATE.outbox && page.token(position) >= queue.nextToken)",
        replace: "if (state !== STATE.outbox && page.token(position) >= queue.nextToken + 50)",
      },
    ],
    caughtBy: ["stale-receipt", "responses"],
    plan: (plan) =>
      withFaults(withSmallFiles(faultFree(plan)), PACE, (atMs) => [
        { kind: "power-cut", atMs, durationMs: 100 },
      ]),
    seedsMax: 5,
  },
  {
    name: "lease-extension-ignored",
    promise: "a message has at most one active lease",
    patches: [
      {
        file: "queue/src/apply/leases/settle.ts",
        find: "  putLeased(core, page, position, core.now + ms);",
        replace:
          "  putLeased(core, page, position, Math.min(page.visibleAt(position), core.now + ms));",
      },
    ],
    caughtBy: ["one-lease-at-a-time", "no-early-redelivery", "counters"],
    plan: (plan) => withRates(faultFree(plan), { extend: 3_000, abandon: 3_000, forged: 6_000 }),
    seedsMax: 5,
  },
  {
    name: "acknowledged-message-requeued",
    promise: "a successful tombstone is final",
    patches: [
      {
        file: "queue/src/apply/leases/settle.ts",
        find: "  deleteMessage(core, page, position);",
        replace:
          "  if (page.receiveCount(position) === 2) requeue(core, page, position);\n  else deleteMessage(core, page, position);",
      },
    ],
    caughtBy: ["tombstone-final"],
    plan: (plan) => withRates(faultFree(plan), { abandon: 4_000 }),
    seedsMax: 5,
  },
  {
    name: "idle-leader-does-not-expire-leases",
    promise: "a message is requeued within a bound after its deadline",
    patches: [
      {
        file: "replica/src/leader/group-maintenance.ts",
        find: "return due <= clusterNow || clusterNow - machine.now >= TIME_ENTRY_EVERY_MS;",
        replace: "return clusterNow - machine.now >= 8_000;",
      },
    ],
    caughtBy: ["lease-expiry"],
    // Any entry expires the leases that are due, so the clients must be silent for a long time.
    plan: (plan) => {
      const load = { senders: 1, workers: 1, pauseMs: 30_000, waitMsMax: 20_000 };
      return {
        ...withLoad(withRates(faultFree(plan), { abandon: 10_000 }), load),
        faultyMs: 20_000,
      };
    },
    seedsMax: 5,
  },
  {
    name: "default-delay-ignored",
    promise: "a message is not delivered before its queue's delay expires",
    patches: [
      {
        file: "queue/src/apply/sends/send.ts",
        find: "? queue.attributes.delayMs : durationMs(delayWord)",
        replace: "? 0 : durationMs(delayWord)",
      },
    ],
    caughtBy: ["audited-delays"],
    plan: (plan) =>
      withLoad(faultFree(plan), { queues: [{ ...plainQueue("delayed", 600), delayMs: 400 }] }),
    seedsMax: 5,
  },
  {
    name: "decoded-body-lacks-its-first-byte",
    promise: "only messages that were sent are delivered",
    patches: [
      {
        file: "queue/src/format/messages/body-record.ts",
        find: "const body = reader.raw(reader.remaining);",
        replace: "const body = reader.raw(reader.remaining).subarray(1);",
      },
    ],
    caughtBy: ["no-phantom-messages"],
    plan: (plan) => faultFree(plan),
    seedsMax: 5,
  },
];
