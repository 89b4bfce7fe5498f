/** The response to a receive that gets no messages without going through the log. */
import { clusterTime, duration } from "@kqueuey/base";
import type { GrantedOutcome, QueueId } from "@kqueuey/queue";
import type { Granted } from "../api/engine-request.ts";

/** Builds an empty response. */
export function emptyGrant(queue: QueueId, pacing?: GrantedOutcome["pacing"]): Granted {
  const grant: GrantedOutcome = {
    kind: "granted",
    queueId: queue,
    replayed: false,
    grantFirst: 0,
    grantCount: 0,
    count: 0,
    leaseMs: duration(0),
    nowMs: clusterTime(0),
    sequences: new Float64Array(0),
    entries: new Float64Array(0),
    offsets: new Uint32Array(0),
    tokens: new Float64Array(0),
    deadlines: new Float64Array(0),
    receiveCounts: new Uint32Array(0),
    firstReceived: new Float64Array(0),
    originQueues: undefined,
    originSequences: undefined,
    sourceQueues: undefined,
    ...(pacing !== undefined && { pacing }),
  };
  return { kind: "granted", grant, records: [], checked: true };
}

/** Builds an empty response after which a receive does not try other partitions. */
export function finalEmptyGrant(queue: QueueId): Granted {
  const empty = emptyGrant(queue);
  return { ...empty, grant: { ...empty.grant, replayed: true } };
}
