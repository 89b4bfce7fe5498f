/** Reports and raises the feature level. See docs/internals/levels.md. */
import { ByteWriter, type NodeId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { encodeRaiseLevel, NO_REQUEST_ID } from "@kqueuey/queue";
import { highestLevel, METADATA_GROUP, type NodeEngine } from "@kqueuey/replica";
import { callEngine } from "../broker/calls/engine-call.ts";

/** The cluster's feature level and whether it can be raised. */
export interface LevelView {
  /** The level whose formats nodes may currently write. */
  readonly level: number;
  /** The next level, if every member supports it. */
  readonly next: number | undefined;
  /** The members that block the upgrade because they run an older version or are unreachable. */
  readonly missing: readonly number[];
}

/** Returns the level that group 0 has stored, and the next one that the members support. */
export function viewLevel(engine: NodeEngine): LevelView {
  const replica = engine.replica(METADATA_GROUP);
  if (replica === undefined)
    throw new KQueueyError("UNAVAILABLE", "this node is starting: try again");
  const { level } = replica.machine;
  const { id: self, membership } = replica.raft.status();
  const levelOf = (id: NodeId): number => highestLevel((name) => engine.understands(id, name));
  const next = levelOf(self);
  if (level >= next) return { level, next: undefined, missing: [] };
  const others = membership.members.filter(({ id }) => id !== self);
  const missing = others.filter(({ id }) => levelOf(id) < next).map(({ id }) => id);
  return { level, next: missing.length === 0 ? next : undefined, missing };
}

/** Raises the level to the highest that this version supports, which rules out a rollback to older versions. */
export async function raiseLevel(engine: NodeEngine): Promise<LevelView> {
  const { next, missing } = viewLevel(engine);
  if (missing.length > 0) {
    const why = `node ${missing.join(", ")} runs an older version or is unreachable`;
    throw new KQueueyError("UNSAFE", `${why}: upgrade it, start it, or remove it first`);
  }
  if (next !== undefined) {
    const writer = new ByteWriter(32);
    encodeRaiseLevel(writer, { requestId: NO_REQUEST_ID, level: next });
    const request = { kind: "command", command: writer.take(), caller: undefined } as const;
    await callEngine(engine, METADATA_GROUP, request);
  }
  return viewLevel(engine);
}

/** Throws UNAVAILABLE during a migration. Operations need this unless they are engine calls, which wait for it. */
export function requireMigrated({ isMigrated }: Pick<NodeEngine, "isMigrated">): void {
  if (isMigrated) return;
  throw new KQueueyError(
    "UNAVAILABLE",
    "the cluster is starting or migrating its data: try again shortly",
  );
}
