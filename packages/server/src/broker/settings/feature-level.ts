/**
 * Guards the calls that need a feature level. For example, a node can be rolled back to release 0.1.0 while the cluster
 * is at level 1, and would then serve clients as if a replicated setting did not exist.
 */
import { ByteWriter } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { encodeRaiseLevel, NO_REQUEST_ID } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallEngine } from "../call-engine.ts";
import { callEngine } from "../engine-call.ts";

/** The lowest level at which every version that can start obeys the replicated settings. */
const SETTINGS_LEVEL = 2;

/** The part of the engine that a check of the level uses. Edge processes have it too. */
export type LevelEngine = Pick<CallEngine, "replica" | "call" | "cancel">;

/** The wording of the error for a level that is too low. */
interface LevelRefusal {
  readonly action: string;
  readonly because: string;
  /** Defaults to UNSAFE. */
  readonly code?: "UNSAFE" | "UNSUPPORTED";
}

/** Rejects with UNSAFE unless the feature level rules out a rollback to a version that would ignore `action`. */
export function requireSettingsLevel(engine: LevelEngine, action: string): Promise<void> {
  const because = "a node that runs or is rolled back to release 0.1.0 would ignore it";
  return requireLevel(engine, SETTINGS_LEVEL, { action, because });
}

/** Rejects unless the cluster has reached a feature level. */
export async function requireLevel(
  engine: LevelEngine,
  level: number,
  { action, because, code = "UNSAFE" }: LevelRefusal,
): Promise<void> {
  const replica = engine.replica(METADATA_GROUP);
  // Without the cluster's secret, the replica has not applied the first entries and does not know the level yet.
  if (replica?.machine.secret === undefined) {
    throw new KQueueyError("UNAVAILABLE", "this node is starting: try again");
  }
  if (replica.machine.level >= level) return;
  if (replica.isNewCluster === true) return raiseNewCluster(engine, level, action);
  throw new KQueueyError(
    code,
    `${action} requires feature level ${level}, because ${because}: upgrade all nodes, then run kqueuey cluster upgrade`,
  );
}

/**
 * The leader of a new cluster is about to raise the level, or has raised it without this node knowing yet. Requesting
 * the same change, which is idempotent, waits until it is committed.
 */
async function raiseNewCluster(engine: LevelEngine, level: number, action: string): Promise<void> {
  const writer = new ByteWriter(32);
  encodeRaiseLevel(writer, { requestId: NO_REQUEST_ID, level });
  const request = { kind: "command", command: writer.take(), caller: undefined } as const;
  const reply = await callEngine(engine, METADATA_GROUP, request);
  if (reply.kind === "outcome" && reply.outcome.kind !== "rejected") return;
  throw new KQueueyError(
    "UNAVAILABLE",
    `${action} must wait until all nodes of the new cluster have started and support feature level ${level}: try again`,
  );
}
