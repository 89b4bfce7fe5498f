/** Planted bugs of topics, starting with those of the situations in src/checkers/topics/situations.ts. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import {
  withBacklogs,
  withBackups,
  withDeadLetters,
  withFullDisks,
  withFullLocalQueue,
  withKeptBacklogs,
  withKeptCopies,
  withLateShipments,
  withRecreatedTopics,
  withRepartitioning,
  withRetries,
  withReusedIds,
  withSharedBodies,
  withStaleCouriers,
  withStalePublishers,
  withStepCrashes,
  withTopicLoad,
} from "../topic-tuning.ts";
import { faultFree, withLoad } from "../tuning.ts";

const PUBLISH = "queue/src/apply/topics/publish.ts";
const COPY_LANES = "queue/src/apply/topics/copy-lanes.ts";
const STORE_COPIES = "queue/src/apply/topics/store-copies.ts";
const LIMITS = "queue/src/apply/topics/backlog-limits.ts";
const COURIER = "replica/src/courier/courier.ts";
const LANE_TARGETS = "replica/src/courier/lane-targets.ts";
const KEPT = "a native subscription drops no copy";
const ONCE = "a confirmed publish is stored exactly once in every matching queue";
const IN_ORDER = "the copies of a FIFO message group arrive in order";
const NO_DELAY = "a full or unavailable subscriber does not delay the others";

/** The plan for a scenario that starts a cluster of its own. */
function idle(plan: Plan): Plan {
  return withLoad(faultFree(plan), { senders: 0, workers: 0 });
}

/** The planted bugs that concern publishes and their copies. */
export const TOPIC_BUGS: readonly PlantedBug[] = [
  {
    name: "new-leader-assumes-that-copies-arrived",
    promise: ONCE,
    patches: [
      {
        file: COURIER,
        find: "    const bodies = new ShipmentBodies();",
        replace:
          "if (!this.#addresses.isOwn(group, number)) { return this.#settle(group, number, new Uint8Array(messages.length)); }\n    const bodies = new ShipmentBodies();",
      },
      {
        file: "replica/src/courier/shipment-addresses.ts",
        find: "  offersOf(group: GroupId,",
        replace:
          "isOwn(group: GroupId, number: number) { return this.#offers.get(group)?.number === number; }\n  offersOf(group: GroupId,",
      },
    ],
    caughtBy: ["copy-fate"],
    plan: withStepCrashes,
    seedsMax: 3,
  },
  {
    name: "old-shipment-stores-its-copies-again",
    promise: ONCE,
    patches: [
      {
        file: "queue/src/apply/transfers/target.ts",
        find: "  if (last === undefined || number > last.number) {",
        replace:
          "if (copies && number < last?.number) storeCopies(core, call.data, copies, new Uint8Array(messages.length));\n  if (last === undefined || number > last.number) {",
      },
    ],
    caughtBy: ["counters"],
    plan: withLateShipments,
    seedsMax: 6,
  },
  {
    name: "retry-is-published-with-the-new-filters",
    promise: ONCE,
    patches: [
      {
        file: "queue/src/apply/entries/apply-commands.ts",
        find: "if (known !== undefined) {\n    replay(core, call, known);",
        replace:
          'if (known !== undefined && call.kind !== "publish") {\n    replay(core, call, known);',
      },
    ],
    caughtBy: ["lane-state"],
    plan: withRetries,
    seedsMax: 3,
  },
  {
    name: "publish-without-matches-skips-the-version",
    promise: "a publish that starts after a subscription was confirmed reaches it",
    patches: [
      {
        file: PUBLISH,
        find: "else if (isStale(queue,",
        replace: "else if (messages.some(({ length }) => length > 0) && isStale(queue,",
      },
    ],
    caughtBy: ["lane-state"],
    plan: withStalePublishers,
    seedsMax: 3,
  },
  {
    name: "stale-courier-gives-copies-up",
    promise: "a copy is dropped only if its queue was missing or forbade it after the publish",
    patches: [
      {
        file: "replica/src/courier/metadata-read.ts",
        find: "if (entry <= this.coveredIndex()) return true;",
        replace: "return true;",
      },
    ],
    caughtBy: ["copy-fate"],
    plan: withStaleCouriers,
    seedsMax: 3,
  },
  {
    name: "newest-copy-takes-the-free-room",
    promise: IN_ORDER,
    patches: [
      {
        file: "replica/src/courier/copy-plan.ts",
        find: "if (!reader.isRun) for (const sequence of reader.taken)",
        replace: "if (reader.taken.length > 2) for (const sequence of reader.taken.toReversed())",
      },
    ],
    caughtBy: ["copy-order"],
    plan: withFullLocalQueue,
    seedsMax: 3,
  },
  {
    name: "full-lane-never-overflows",
    promise: "the backlog of a full queue is bounded",
    patches: [
      {
        file: LIMITS,
        find: "lane.length >= fullCopies ||",
        replace: "",
      },
    ],
    caughtBy: ["lane-state"],
    plan: withBacklogs,
    seedsMax: 3,
  },
  {
    name: "unavailable-lane-never-throttles",
    promise: "the backlog of an unavailable queue is bounded",
    patches: [
      {
        file: LIMITS,
        find: "lane.length >= laneCopies ||",
        replace: "",
      },
    ],
    caughtBy: ["lane-state"],
    plan: withBacklogs,
    seedsMax: 3,
  },
  {
    name: "unavailable-group-stops-all-lanes",
    promise: NO_DELAY,
    patches: [
      {
        file: COURIER,
        find: "return !this.#deps.machine().transfers.inFlight.has(group);",
        replace: "return this.#deps.machine().transfers.inFlight.size === 0;",
      },
    ],
    caughtBy: ["lane-progress"],
    plan: (plan) => withBacklogs(plan, 10_000),
    seedsMax: 3,
  },
  {
    name: "publish-is-confirmed-before-its-copies-arrive",
    promise: "the receive that follows a publish finds its copy",
    patches: [
      {
        file: "replica/src/courier/publish-barrier.ts",
        find: "if (nowMs >= untilMs) return true;",
        replace: "return true;",
      },
    ],
    caughtBy: ["publish-barrier"],
    plan: (plan) => withTopicLoad(plan, {}),
    seedsMax: 3,
  },
  {
    name: "undeliverable-copy-skips-its-dead-letter-queue",
    promise: "a copy is dropped only if no dead-letter queue can take it",
    patches: [
      {
        file: LANE_TARGETS,
        find: "this.#hasDeadLetterQueue(lane)",
        replace: "false",
      },
    ],
    caughtBy: ["copy-fate"],
    plan: withDeadLetters,
    seedsMax: 3,
  },
  {
    name: "native-subscription-overflows",
    promise: KEPT,
    patches: [
      {
        file: "queue/src/format/topics/publish-commands.ts",
        find: 'if (match.copyPolicy === "keep") return MATCH.isKept;',
        replace: 'if (match.copyPolicy === "keep") return 0;',
      },
    ],
    caughtBy: ["kept-copies"],
    plan: withKeptBacklogs,
    seedsMax: 3,
  },
  {
    name: "native-subscription-gives-blocked-copies-up",
    promise: KEPT,
    patches: [{ file: LANE_TARGETS, find: "isDraining && isQueueGone ?", replace: "true ?" }],
    caughtBy: ["kept-copies"],
    plan: withKeptCopies,
    seedsMax: 3,
  },
  {
    name: "unsubscribing-drops-the-backlog",
    promise: KEPT,
    patches: [
      {
        file: LANE_TARGETS,
        find: "    const { topic, queue, isTrusted, isDeadLetter } = lane;",
        replace:
          'if (lane.subscription.isDraining) return { kind: "undeliverable", reason: "full", deadLetters: false };\n    const { topic, queue, isTrusted, isDeadLetter } = lane;',
      },
    ],
    caughtBy: ["kept-copies"],
    plan: withKeptCopies,
    seedsMax: 3,
  },
  {
    name: "kept-lane-never-throttles",
    promise: "the backlog of a native subscription is bounded",
    patches: [
      { file: LIMITS, find: "if ((flags & MATCH.isKept) === 0) continue;", replace: "continue;" },
    ],
    caughtBy: ["lane-state"],
    plan: withKeptBacklogs,
    seedsMax: 3,
  },
  {
    name: "full-dead-letter-lane-grows",
    promise: "a dead-letter lane is bounded like the lane to a queue",
    patches: [
      {
        file: COPY_LANES,
        find: "if (!isKeptCopy(copy) && overflows(this.#core, page.queue, lane)) {",
        replace: "if (false) {",
      },
    ],
    caughtBy: ["lane-state"],
    plan: withDeadLetters,
    seedsMax: 6,
  },
  {
    name: "sealed-topic-gives-up-a-waiting-group",
    promise: IN_ORDER,
    patches: [
      {
        file: PUBLISH,
        find: "if (turnsMessageAway(core, queue, options)) return",
        replace: "if (queue.sealedAtMs !== undefined) return",
      },
    ],
    caughtBy: ["lane-state"],
    plan: withRepartitioning,
    seedsMax: 3,
  },
  {
    name: "copy-skips-a-sealed-partition",
    promise: IN_ORDER,
    patches: [
      {
        file: "replica/src/courier/destinations.ts",
        find: "      const key = routingKeyIn(each, message);",
        replace:
          'if (message.envelope.copy && each.stage !== "open") return false;\n      const key = routingKeyIn(each, message);',
      },
    ],
    caughtBy: ["partition-order"],
    plan: withRepartitioning,
    seedsMax: 3,
  },
  {
    name: "deleted-topic-abandons-its-backlog",
    promise: ONCE,
    patches: [
      {
        file: "replica/src/metadata/subscription-remover.ts",
        find: "waiting > 0",
        replace: "false",
      },
    ],
    caughtBy: ["copy-fate"],
    plan: withRecreatedTopics,
    seedsMax: 3,
  },
  {
    name: "shared-body-outlives-its-copies",
    promise: "a body is released with its last copy",
    patches: [
      {
        file: STORE_COPIES,
        find: "core.addedBodies).add(core.appliedIndex, 1);",
        replace: "core.addedBodies).add(core.appliedIndex, isReferenced ? 2 : 1);",
      },
    ],
    caughtBy: ["shared-bodies"],
    plan: withSharedBodies,
    seedsMax: 3,
  },
  {
    name: "compaction-drops-a-shared-body",
    promise: "a shared body stays until its last copy has left",
    patches: [
      {
        file: "storage/src/bodies/compactor.ts",
        find: "[...new Set(io.offsets.get(entry.index))]",
        replace:
          "(io.offsets.get(entry.index) ?? []).filter((each, _, all) => all.indexOf(each) === all.lastIndexOf(each))",
      },
    ],
    caughtBy: ["scenario"],
    plan: idle,
    seedsMax: 1,
    scenario: "shared-body",
  },
  {
    name: "queue-deduplicates-copies",
    promise: ONCE,
    patches: [
      {
        file: STORE_COPIES,
        find: 'import { must } from "@kqueuey/base";',
        replace:
          'import { must } from "@kqueuey/base"; import { readBodyRecord } from "../../format/messages/body-record.ts";',
      },
      {
        file: STORE_COPIES,
        find: "for (const row = new CopyRow(table); row.next();) {",
        replace:
          "const seen = new Set(); for (const row = new CopyRow(table); row.next(); ) { const { offset, length } = table.messages[row.index]; const id = row.target + readBodyRecord(data.subarray(offset, offset + length)).deduplicationId; if (seen.size === seen.add(id).size) { results[row.position] = DELIVERY.stored; continue; }",
      },
    ],
    caughtBy: ["counters"],
    plan: withReusedIds,
    seedsMax: 3,
  },
  {
    name: "restore-delivers-shipped-copies-again",
    promise: "a restored cluster has each copy of the backup exactly once",
    patches: [
      {
        file: "replica/src/offline/restore.ts",
        find: "machine.endLeases();",
        replace: "machine.endLeases(); machine.forgetDeliveries();",
      },
    ],
    caughtBy: ["restored-backup"],
    plan: withBackups,
    seedsMax: 9,
  },
  {
    name: "full-disk-makes-copies-undeliverable",
    promise: "an outage loses no confirmed message",
    patches: [
      {
        file: COURIER,
        find: "else this.#retryLater(group);",
        replace:
          'else if (reply.code === "STORAGE_FULL") this.#settle(group, number, Uint8Array.from(this.#deps.machine().transfers.shipment(group), () => DELIVERY.unsuitable)); else this.#retryLater(group);',
      },
      {
        // Full disks refuse a delivery only below a floor of room, which this plan is too short to reach.
        file: "replica/src/leader/disk-guard.ts",
        find: "return this.#fits(command, floor) ? undefined : DISKS_FULL;",
        replace: "return DISKS_FULL;",
      },
    ],
    caughtBy: ["copy-fate"],
    plan: withFullDisks,
    seedsMax: 3,
  },
  {
    name: "recovered-topic-keeps-its-old-version",
    promise: "recovery keeps the subscriptions of a topic",
    patches: [
      {
        file: "replica/src/recovery/refounding.ts",
        find: "if (sync !== undefined) yield",
        replace: "if (sync !== undefined && sync.queue?.subscriptions === undefined) yield",
      },
    ],
    caughtBy: ["scenario"],
    plan: idle,
    seedsMax: 1,
    scenario: "recovered-topic",
  },
  {
    name: "retried-publish-skips-a-sealed-partition",
    promise: ONCE,
    patches: [
      {
        file: "replica/src/partitions/standard-send.ts",
        find: 'return stage === "sealed" && this.#request.route !== undefined;',
        replace: "return false;",
      },
    ],
    caughtBy: ["published-once"],
    plan: (plan) =>
      withTopicLoad(plan, {
        topicChanges: ["partition-topic"],
        changePauseMs: 600,
        rates: { repeat: 10_000 },
      }),
    seedsMax: 6,
  },
  {
    name: "publish-loses-the-tail-of-a-batch",
    promise: "a batch is published entirely or not at all, even without a confirmation",
    patches: [
      {
        file: "queue/src/format/topics/publish-commands.ts",
        find: "writer.u16(command.messages.length);",
        replace: "command = { ...command, messages: command.messages.slice(0, 1) }; writer.u16(1);",
      },
    ],
    caughtBy: ["atomic-publishes"],
    plan: (plan) => withTopicLoad(plan, { rates: { hangUp: 10_000 } }),
    seedsMax: 3,
  },
  {
    name: "follow-up-publish-ignores-the-filters",
    promise: "a queue gets only the messages that match its filter",
    patches: [
      {
        file: "replica/src/courier/follow-up-matches.ts",
        find: "isMatch?.(subscription) ?? true",
        replace: "true",
      },
    ],
    caughtBy: ["matching-subscriptions"],
    plan: (plan) => withTopicLoad(plan, { rates: { filter: 10_000, followUp: 3_000 } }),
    seedsMax: 3,
  },
];
