/**
 * Read barriers for this node's replica of group 0, which may lack a change that another node has already confirmed.
 * `tryCatchUp` is best effort and works without a quorum, whereas `requireCurrentMetadata` is linearizable.
 */
import { KQueueyError } from "@kqueuey/contract";
import { METADATA_GROUP, type NodeEngine } from "@kqueuey/replica";
import type { CallSignal } from "../call-signal.ts";
import { callEngine, unexpectedReply } from "./engine-call.ts";

/** How often `requireCurrentMetadata` waits for the local replica, for up to half a second each time. */
const CATCH_UPS_MAX = 10;

/** Waits up to half a second for the replica to catch up with its leader, if it has one. It never fails. */
export function tryCatchUp(engine: NodeEngine): Promise<void> {
  return new Promise((resolve) => {
    if (engine.replica(METADATA_GROUP)?.isLeader === true) resolve();
    else engine.call(METADATA_GROUP, { kind: "catchUp" }, () => resolve());
  });
}

/** Resolves once the replica has every change committed before this call, or rejects with a retryable error. */
export async function requireCurrentMetadata(
  engine: NodeEngine,
  caller?: CallSignal,
): Promise<void> {
  const request = { kind: "inspect", query: { kind: "appliedIndex" }, caller } as const;
  const reply = await callEngine(engine, METADATA_GROUP, request);
  if (reply.kind !== "applied") throw unexpectedReply(reply);
  const appliedIndex = (): number => engine.replica(METADATA_GROUP)?.machine.appliedIndex ?? 0;
  for (let waits = 0; appliedIndex() < reply.index; waits++) {
    if (waits === CATCH_UPS_MAX)
      throw new KQueueyError("UNAVAILABLE", "this node is behind the leader: try again");
    await callEngine(engine, METADATA_GROUP, { kind: "catchUp", caller });
  }
}
