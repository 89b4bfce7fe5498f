/**
 * Scenario: a data group is recovered from a replica that missed the whole configuration of its queue. The auditor
 * cannot follow a log that loses committed entries, so the scenario uses a separate cluster without checkers.
 */
import { assert, ByteWriter, encodeUtf8, type GroupId, must, wallTime } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeCreateQueue,
  encodePutSchedule,
  encodeReserveQueue,
  encodeSetQueue,
  NO_REQUEST_ID,
  type QueueId,
} from "@kqueuey/queue";
import type { Violation } from "../../src/checkers/checker.ts";
import { GROUP, type SimCluster } from "../../src/cluster/cluster.ts";
import { crc32, digest16 } from "../../src/digests.ts";
import { engineAtLeader, recoverAfterLoss, startCluster } from "./group-recovery.ts";
import { NO_VIOLATIONS, violationOf } from "./operations.ts";

const LIMIT_MS = 60_000;
const TICK_MS = 500;
const TICKS = 4;
const MAX_MESSAGES = 1_000;
const COMMON = {
  requestId: NO_REQUEST_ID,
  extra: new Map<string, string>(),
  tags: new Map<string, string>(),
};

/** Reports a pause, a limit or a schedule that does not work after the recovery. */
export function recoveredConfiguration(on: SimCluster): readonly Violation[] {
  const cluster = startCluster(on.random.nextU32());
  const { world } = cluster;
  const { id: group } = must(cluster.layout?.groups[0], "a data group");
  const queueId = createQueue(cluster, group);
  recoverAfterLoss(cluster, group, () => {
    configure(cluster, queueId);
    world.runFor(TICKS * TICK_MS);
  });
  const { machine } = must(cluster.leadingReplica(group), "a recovered group");
  const depth = (): number => machine.describe(queueId)?.available ?? 0;
  const expected = depth() + TICKS;
  const kept = {
    pause: machine.isPaused(queueId),
    limit: machine.attributes(queueId)?.jobs?.maxMessages === MAX_MESSAGES,
    schedule: world.runUntil(() => depth() >= expected, 2 * TICKS * TICK_MS),
  };
  const [lost] = Object.entries(kept).find(([, isKept]) => !isKept) ?? [];
  if (lost === undefined) return NO_VIOLATIONS;
  return violationOf(
    "recovery keeps configuration",
    `the ${lost} of the recovered queue has no effect`,
  );
}

function createQueue(cluster: SimCluster, group: GroupId): QueueId {
  const queue = { name: "reports", attributes: DEFAULT_ATTRIBUTES, ...COMMON };
  commit(cluster, (writer) => encodeReserveQueue(writer, { group, candidates: [group], ...queue }));
  const { queueId, placement } = must(
    cluster.leadingReplica()?.machine.findQueue(queue.name),
    "a reserved queue",
  );
  commit(cluster, (writer) => encodeCreateQueue(writer, { queueId, placement, ...queue }));
  return queueId;
}

function configure(cluster: SimCluster, queueId: QueueId): void {
  const attributes = { jobs: { maxMessages: MAX_MESSAGES } };
  commit(cluster, (writer) =>
    encodeSetQueue(writer, { queueId, attributes, isPaused: true, ...COMMON }),
  );
  const body = encodeUtf8("tick");
  const message = {
    sentAtMs: wallTime(0),
    bodyMd5: digest16(body),
    sender: "",
    traceHeader: undefined,
    attributes: [],
    body,
  };
  const definition = {
    cron: "",
    everyMs: TICK_MS,
    timeZone: "",
    missed: "once",
    overlap: "allow",
    message,
  } as const;
  const put = {
    requestId: NO_REQUEST_ID,
    queueId,
    name: "often",
    onlyIfMissing: false,
    definition,
  };
  commit(cluster, (writer) => encodePutSchedule(writer, put, crc32));
}

function commit(cluster: SimCluster, encode: (writer: ByteWriter) => void): void {
  const writer = new ByteWriter();
  encode(writer);
  let isApplied = false;
  engineAtLeader(cluster).call(GROUP, { kind: "command", command: writer.take() }, (reply) => {
    isApplied = reply.kind === "outcome" && reply.outcome.kind !== "rejected";
  });
  assert(
    cluster.world.runUntil(() => isApplied, LIMIT_MS),
    "the command is applied",
  );
}
