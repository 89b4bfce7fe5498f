/**
 * Combines the samples that the replicas keep into those of a queue or of the cluster. This node's own replica of a
 * group is used if it has one, and otherwise the group's leader is asked.
 */
import type { GroupId } from "@kqueuey/base";
import type { QueueId } from "@kqueuey/queue";
import {
  type GroupSamples,
  type InspectQuery,
  METADATA_GROUP,
  SAMPLE_INTERVAL_MS,
  type StatsSample,
} from "@kqueuey/replica";
import type { Host } from "../../host/host-port.ts";
import type { CallContext } from "../call-context.ts";
import { callEngine, unexpectedReply } from "../calls/engine-call.ts";
import { holdersOf } from "../calls/holders.ts";
import { type DirectoryEngine, QueueDirectory } from "../calls/queue-directory.ts";
import type { QueueSample } from "../inspect-api.ts";

/** A queue or partition, all queues of a group (0), or those of them that are not managed. */
interface Source {
  readonly group: GroupId;
  readonly queueId: QueueId | 0 | "owners";
}

/**
 * Returns the samples of a queue, or of all queues if `queue` is empty, oldest first. They cover only the time for
 * which every group has samples, because a sum that omits a group would look complete.
 */
export async function getQueueHistory(
  engine: DirectoryEngine,
  host: Host,
  { signal }: CallContext,
  ...[queue, omitManaged]: [queue: string, omitManaged?: boolean]
): Promise<readonly QueueSample[]> {
  const dataGroups = engine.replica(METADATA_GROUP)?.machine.remoteQueues.counts.keys() ?? [];
  const total = omitManaged ? "owners" : 0;
  const sources: readonly Source[] =
    queue === ""
      ? [METADATA_GROUP, ...dataGroups].map((group) => ({ group, queueId: total }))
      : holdersOf(await new QueueDirectory(engine).findAtLeader(queue, signal));
  const histories = await Promise.all(
    sources.map((each) => readSamples(engine, host, each, signal)),
  );
  if (histories.length === 0) return [];
  // Nodes sample at different moments, so the samples that are added up may be up to one interval apart.
  const newestAtMs = host.wallMs() - Math.min(...histories.map(({ ageMs }) => ageMs));
  const length = Math.min(...histories.map(({ samples }) => samples.length));
  return Array.from({ length }, (_, at) => {
    const parts = histories.flatMap(({ samples }) => samples.at(at - length) ?? []);
    return sumOf(parts, newestAtMs - (length - 1 - at) * SAMPLE_INTERVAL_MS);
  });
}

async function readSamples(
  engine: DirectoryEngine,
  host: Host,
  { group, queueId }: Source,
  signal: CallContext["signal"],
): Promise<GroupSamples> {
  const local = engine.replica(group)?.history.read(queueId, host.monotonicMs());
  if (local !== undefined) return local;
  const query: InspectQuery =
    queueId === "owners" ? { kind: "ownerHistory" } : { kind: "history", queueId };
  const reply = await callEngine(engine, group, { kind: "inspect", query, caller: signal });
  if (reply.kind !== "inspected" || reply.result.kind !== "history") throw unexpectedReply(reply);
  return reply.result;
}

function sumOf(parts: readonly StatsSample[], atMs: number): QueueSample {
  const sum = (field: keyof StatsSample): number =>
    parts.reduce((total, part) => total + part[field], 0);
  return {
    atMs,
    available: sum("available"),
    inFlight: sum("inFlight"),
    delayed: sum("delayed"),
    oldestMs: Math.max(...parts.map(({ oldestMs }) => oldestMs)),
    sentPerSecond: sum("sent") / 1_000,
    receivedPerSecond: sum("received") / 1_000,
    deletedPerSecond: sum("deleted") / 1_000,
    failedPerSecond: sum("failed") / 1_000,
  };
}
