/**
 * Makes one attempt of a send or a publish as the broker does from feature level 8. A command with a deduplication key
 * becomes a part of a keyed batch, and is proposed separately only if that batch has not stored it. The batch has the
 * part twice, so that the second must find the key of the first, and must be skipped if the first is rejected.
 */
import {
  COMMAND,
  encodeKeyedBatch,
  firstLevelWith,
  isKeyHash,
  PARTITIONED,
  requestIdBytes,
} from "@kqueuey/queue";
import { GROUP } from "../cluster/cluster.ts";
import { callRouted } from "./routed-call.ts";

/** Like `callRouted`. The auditor does not release keys, so the workload must never cancel these messages. */
export const callKeyed: typeof callRouted = (engine, attempt, done) => {
  const { request, queueId, createdIn } = attempt;
  const metadata = engine.replica(GROUP)?.machine;
  const entry = attempt.isOutdated ? undefined : metadata?.catalogueEntry(queueId);
  const group = entry?.group ?? createdIn;
  const isSupported = (metadata?.level ?? 0) >= firstLevelWith("hasKeyedBatches");
  if (!isSupported || group === PARTITIONED || request.kind !== "command")
    return callRouted(engine, attempt, done);
  const { command: part } = request;
  const hash = requestIdBytes(part)?.subarray(1);
  if (hash === undefined || !isKeyHash(hash) || part[0] === COMMAND.sendBatch)
    return callRouted(engine, attempt, done);
  const isPublish = part[0] === COMMAND.publish;
  const marker = hash.map((byte) => ~byte);
  const command = encodeKeyedBatch({ queueId, isPublish, marker, parts: [part, part] });
  let cancelSeparate: (() => void) | undefined;
  let isCancelled = false;
  const handle = engine.call(group, { kind: "command", command }, (reply) => {
    const batch = reply.kind === "outcome" ? reply.outcome : undefined;
    const outcome = batch?.kind === "keyed" ? batch.parts[1] : undefined;
    if (outcome !== undefined) done({ kind: "outcome", outcome }, group);
    else if (batch === undefined) done(reply, group);
    else if (!isCancelled) cancelSeparate = callRouted(engine, attempt, done);
  });
  return () => {
    isCancelled = true;
    engine.cancel(handle);
    cancelSeparate?.();
  };
};
