/** Takes a backup of a cluster with data groups and reads its snapshots, while other faults continue. */
import { type GroupId, must } from "@kqueuey/base";
import type { Instant, NodeEngine } from "@kqueuey/replica";
import type { Snapshot } from "../cluster/backup.ts";
import { GROUP, type TakenBackup } from "../cluster/cluster.ts";
import type { Backup } from "../faults/fault.ts";
import type { NemesisContext } from "./context.ts";

/** Captures all groups, which briefly holds their writes. Returns false if the fault was skipped. */
export function takeBackup(context: NemesisContext, fault: Backup): boolean {
  const { cluster } = context;
  const id = context.resolve(fault.victim, fault.atMs);
  const engine = id === undefined ? undefined : cluster.process(id)?.engine;
  if (engine?.layout === undefined) return false;
  const beganMs = cluster.world.nowMs;
  let isAbandoned = false;
  engine.schedule(() => {
    const end = engine.backups.take((result) => {
      context.log(id, `backup ${result.kind === "taken" ? "taken" : `failed: ${result.message}`}`);
      if (result.kind !== "taken") {
        engine.schedule(() => end());
        return;
      }
      const indexes = new Map(result.snapshots.map(({ group, index }) => [group, index]));
      const taken: TakenBackup = { beganMs, indexes, contents: undefined };
      cluster.backups.push(taken);
      const madeAtMs = cluster.world.nowMs;
      const done = (snapshots: Map<GroupId, Snapshot> | undefined): void => {
        context.log(id, `backup ${snapshots === undefined ? "could not be read" : "read"}`);
        end();
        if (snapshots === undefined) return;
        const metadata = must(snapshots.get(GROUP), "the snapshot of group 0");
        snapshots.delete(GROUP);
        const dataGroups = { snapshots, replicas: result.replicas };
        taken.contents = { madeAtMs, dataGroups, ...metadata };
      };
      readSnapshots(engine, result, () => isAbandoned, done);
    });
    context.later(fault.durationMs, () => {
      isAbandoned = true;
      engine.schedule(end);
    });
  });
  return true;
}

/** Reads one chunk at a time, as a client does. `done` is called within an engine run, with undefined on a failure. */
export function readSnapshots(
  engine: NodeEngine,
  { snapshots }: Instant,
  isAbandoned: () => boolean,
  done: (snapshots: Map<GroupId, Snapshot> | undefined) => void,
): void {
  const read = new Map<GroupId, Snapshot>();
  let chunks: Uint8Array[] = [];
  const next = (): void => {
    const snapshot = snapshots[read.size];
    if (snapshot === undefined) done(read);
    else if (isAbandoned()) done(undefined);
    else if (chunks.length === snapshot.chunkCount) {
      read.set(snapshot.group, { manifest: snapshot.manifest.slice(), chunks });
      chunks = [];
      next();
    } else {
      snapshot.read(chunks.length, (result) => {
        if (result.ok) chunks.push(result.value.slice());
        engine.schedule(result.ok ? next : () => done(undefined));
      });
    }
  };
  engine.schedule(next);
}
