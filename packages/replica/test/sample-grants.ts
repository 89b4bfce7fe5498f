/** Builds grants as they arrive from another node, for the tests of the wire format. */
import { clusterTime, duration } from "@kqueuey/base";
import { type GrantedOutcome, queueId } from "@kqueuey/queue";
import type { EngineReply } from "../src/api/engine-request.ts";

/** A body record with a valid length. These tests do not verify its checksum. */
const RECORD = Uint8Array.of(2, 0, 0, 0, 0, 0, 0, 0, 5, 6);

export function grantOf(count: number, more: Partial<GrantedOutcome>): EngineReply {
  const column = (from: number): Float64Array =>
    Float64Array.from({ length: count }, (_, i) => from + i);
  const grant: GrantedOutcome = {
    kind: "granted",
    queueId: queueId(1),
    replayed: false,
    grantFirst: 10,
    grantCount: count + 1,
    count,
    leaseMs: duration(30_000),
    nowMs: clusterTime(1_234),
    sequences: column(100),
    entries: new Float64Array(0),
    offsets: new Uint32Array(0),
    tokens: column(10),
    deadlines: column(31_234),
    receiveCounts: Uint32Array.from(column(2)),
    firstReceived: column(1_700_000_000_000),
    originQueues: undefined,
    originSequences: undefined,
    sourceQueues: undefined,
    ...more,
  };
  return {
    kind: "granted",
    grant,
    records: Array.from({ length: count }, () => RECORD),
    checked: false,
  };
}
