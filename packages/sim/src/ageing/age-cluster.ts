/**
 * Ages a simulated cluster that stores no messages. All nodes stop, and each replica gets a snapshot of its own state
 * with advanced counters. The engines that then start from those disks contain no code for ageing.
 */
import { assert, logIndex, monotonic, must, type NodeId, term } from "@kqueuey/base";
import { ageCheckpoint } from "@kqueuey/queue";
import { BODY_FRAMING, encodeGroupMeta, type Replica } from "@kqueuey/replica";
import {
  buildSnapshot,
  type NodeStorage,
  openNodeStorage,
  type SnapshotInstaller,
  type StoreDone,
} from "@kqueuey/storage";
import type { Snapshot } from "../cluster/backup.ts";
import { GROUP, type SimCluster } from "../cluster/cluster.ts";
import type { Age } from "../cluster/observer.ts";
import { whyGroupUnsettled, whyUnsettled } from "../cluster/settled-layout.ts";
import { crc32, digest16 } from "../digests.ts";

const TIMEOUT_MS = 60_000;
const POLL_INTERVAL_MS = 5;
const HASHES = { crc32, digest: digest16 };

/** Restarts the cluster at the given age and waits until it has settled, which advances virtual time. */
export function ageCluster(cluster: SimCluster, age: Age): void {
  awaitSettled(cluster);
  const nodes = cluster.ids.map((id) => ({ id, replicas: replicasOf(cluster, id) }));
  for (const { id } of nodes) cluster.crash(id, "process");
  for (const { id, replicas } of nodes) ageDisk(cluster, id, replicas, age);
  cluster.notifyAged(age);
  cluster.startAll();
  awaitSettled(cluster);
}

/** Runs until every replica has applied its group's whole log, and none is writing a checkpoint. */
export function awaitSettled(cluster: SimCluster): void {
  const { ids, hasGroups } = cluster;
  const isIdle = (id: NodeId): boolean =>
    replicasOf(cluster, id).every((replica) => !replica.storeStats.checkpointRunning);
  poll(cluster, () => {
    const why = hasGroups ? whyUnsettled(cluster) : whyGroupUnsettled(cluster, GROUP, ids);
    return why === undefined && ids.every(isIdle);
  });
}

function replicasOf(cluster: SimCluster, id: NodeId): Replica[] {
  return [...must(cluster.process(id), `node ${id} must be running`).engine.replicas()];
}

function poll({ world }: SimCluster, isDone: () => boolean): void {
  const endMs = world.nowMs + TIMEOUT_MS;
  while (!isDone()) {
    assert(world.nowMs < endMs, "a step of ageing did not complete in time");
    world.runFor(POLL_INTERVAL_MS);
  }
}

function ageDisk(cluster: SimCluster, id: NodeId, replicas: readonly Replica[], age: Age): void {
  const storage = openStorage(cluster, id);
  const complete = <T>(request: (done: StoreDone<T>) => void): T => {
    let completed: { readonly value: T } | undefined;
    request((result) => {
      if (!result.ok) throw new Error(result.failure.message);
      completed = result;
    });
    poll(cluster, () => {
      if (completed === undefined) storage.tick(monotonic(cluster.world.nowMs));
      return completed !== undefined;
    });
    return must(completed, "a result").value;
  };
  for (const replica of replicas) {
    const store = storage.group(replica.group);
    const hardState = { ...must(store.recovered.hardState, "a hard state"), term: term(age.term) };
    complete((done) => store.append({ hardState, entries: [] }, done));
    const { manifest, chunks } = agedSnapshot(replica, age);
    const installer = complete<SnapshotInstaller>((done) => store.beginInstall(manifest, done));
    for (const [number, chunk] of chunks.entries())
      complete((done) => installer.accept(number, chunk, done));
    complete((done) => installer.install(done));
  }
  complete((done) => storage.close(done));
  cluster.disk(id).crash("process");
}

function openStorage(cluster: SimCluster, nodeId: NodeId): NodeStorage {
  const { clusterId, store, walSegmentBytes } = cluster.configOf(nodeId);
  let storage: NodeStorage | undefined;
  openNodeStorage(
    {
      clusterId,
      nodeId,
      groups: [GROUP],
      framing: BODY_FRAMING,
      limits: store,
      wal: { segmentBytes: walSegmentBytes },
      onFailure: ({ message }) => assert(false, message),
    },
    { ...HASHES, disk: cluster.disk(nodeId).start(), random: cluster.random.fork() },
    (opened) => {
      assert(opened.ok, "the data directory must open");
      storage = opened.storage;
    },
  );
  poll(cluster, () => storage !== undefined);
  return must(storage, "the storage");
}

function agedSnapshot({ group, machine, raft }: Replica, age: Age): Snapshot {
  const membership = encodeGroupMeta({
    membership: raft.membershipAt(machine.appliedIndex),
    recorded: raft.recordedMatches(),
  });
  const meta = {
    index: logIndex(age.index),
    term: term(age.term),
    membership,
    hardState: undefined,
  };
  return buildSnapshot(group, { meta, units: ageCheckpoint(machine, group, age) }, HASHES);
}
