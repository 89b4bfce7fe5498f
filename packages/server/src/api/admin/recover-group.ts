/** Assesses or recovers a data group for `/members`. The result has the form of `RecoverGroupResponse`. */
import { type GroupId, groupId, nodeId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { displayName, firstLevelWith, type ParentList } from "@kqueuey/queue";
import { METADATA_GROUP, type NodeEngine, type Recovery } from "@kqueuey/replica";
import { callEngine } from "../../broker/calls/engine-call.ts";

/** The part of the engine that recovers groups. */
export type RecoveryEngine = Pick<NodeEngine, "recovery" | "replica" | "call" | "cancel">;

/** An operator's request. Without `from` or `empty`, the group is only assessed. */
export interface RecoverCommand {
  readonly group: number;
  readonly from?: number | undefined;
  readonly empty?: boolean | undefined;
}

/** Returns the state in which the group was found. After a recovery, the group has a leader by then. */
export async function recoverGroup(
  engine: RecoveryEngine,
  command: RecoverCommand,
): Promise<object> {
  const group = groupId(command.group);
  if (group === METADATA_GROUP) {
    const text = "group 0 holds the cluster's metadata and has a leader, so it needs no recovery";
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  if (command.from !== undefined && command.empty === true)
    throw new KQueueyError("INVALID_ARGUMENT", "pass either from or empty, not both");
  const survivor = command.from === undefined ? undefined : nodeId(command.from);
  const from = command.empty === true ? "empty" : survivor;
  const { kind, survivors, lost, nodes } = await new Promise<Recovery>((resolve, reject) => {
    engine.recovery.request({ group, from }, (result) => {
      if (result.kind === "failed") reject(new KQueueyError(result.code, result.message));
      else resolve(result);
    });
  });
  const entries = engine.replica(METADATA_GROUP)?.machine.remoteQueues.entriesOf(group) ?? [];
  // A group can hold several partitions of one queue.
  const names = new Set(
    entries.flatMap(({ name, state }) => (state === "active" ? [displayName(name)] : [])),
  );
  const waitingParents = kind === "recovered" ? await readParentsAtRisk(engine, group) : undefined;
  return {
    group,
    recovered: kind === "recovered",
    survivors: survivors.map(({ node, term, index }) => ({ node, term, entry: index })),
    lostNodes: lost,
    nodes,
    queues: [...names].sort(),
    ...(waitingParents?.count !== 0 && { waitingParents }),
  };
}

/** The recovery has succeeded by now, so a failed read must not fail the call. The list then has no count. */
async function readParentsAtRisk(
  engine: RecoveryEngine,
  group: GroupId,
): Promise<Partial<ParentList>> {
  const level = engine.replica(METADATA_GROUP)?.machine.level ?? 0;
  if (level < firstLevelWith("hasFlows")) return { count: 0 };
  const request = {
    kind: "inspect",
    query: { kind: "recoveredParents" },
    caller: undefined,
  } as const;
  const reply = await callEngine(engine, group, request).catch(() => undefined);
  const result = reply?.kind === "inspected" ? reply.result : undefined;
  return (result?.kind === "recoveredParents" ? result.parents : undefined) ?? {};
}
