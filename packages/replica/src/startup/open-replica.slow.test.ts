/** Tests `openReplica`, which restores a replica from the checkpoint, the log and the hard state on disk. */
import { incarnation, logIndex, monotonic, nodeId, term } from "@kqueuey/base";
import { QueueMachine, queueId } from "@kqueuey/queue";
import { bootstrapMembership, type Entry, type HardState, raftConfig } from "@kqueuey/raft";
import { type NodeStorage, openNodeStorage } from "@kqueuey/storage";
import { MemoryDisk } from "@kqueuey/storage/testing";
import { expect, test } from "vitest";
import { openReplicaDefaults } from "../../test/default-deps.ts";
import { CLUSTER, GROUP, storagePortsOf } from "../../test/engine-inputs.ts";
import { creationOf, entryOf } from "../testing/manual-log.ts";
import { encodeGroupMeta } from "../wire/group-meta.ts";
import { BODY_FRAMING } from "./body-framing.ts";
import { type OpenReplicaOptions, type OpenReplicaResult, openReplica } from "./open-replica.ts";

const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];
const VOTED: HardState = {
  term: term(4),
  vote: two,
  incarnation: incarnation(3),
  commit: logIndex(1),
};
const MEMBERSHIP = { index: logIndex(1), membership: bootstrapMembership([one, two]) };
const RECORDED = { node: two, incarnation: incarnation(1), boot: 7, match: logIndex(1) };

function storageOn(disk: MemoryDisk): NodeStorage {
  const config = { clusterId: CLUSTER, nodeId: one, groups: [GROUP], framing: BODY_FRAMING };
  let storage: NodeStorage | undefined;
  const limits = { reserveBytes: 0 };
  const onFailure = (): void => undefined;
  openNodeStorage({ ...config, limits, onFailure }, storagePortsOf(disk), (opened) => {
    if (opened.ok) storage = opened.storage;
  });
  disk.run();
  if (storage === undefined) throw new Error("expected the directory to open");
  return storage;
}

/** Writes two entries and a checkpoint that covers the first. `membership` is the checkpoint's group metadata. */
function written(membership: Uint8Array): MemoryDisk {
  const disk = new MemoryDisk();
  const storage = storageOn(disk);
  const store = storage.group(GROUP);
  const machine = new QueueMachine({ group: GROUP });
  store.finishRestore({ visitLiveBodies: () => undefined });
  const entries = ["orders", "bills"].map((name, at): Entry => {
    const data = entryOf([creationOf(queueId(at + 1), name)], 1_000);
    return { index: logIndex(at + 1), term: term(3), kind: "commands", data };
  });
  store.append({ hardState: VOTED, entries }, () => undefined);
  disk.run();
  machine.apply(logIndex(1), entries[0]?.data ?? new Uint8Array(0), undefined);
  let isMade = false;
  store.checkpoint(machine, { index: logIndex(1), term: term(3), membership }, ({ ok }) => {
    isMade = ok;
  });
  for (let ms = 0; ms < 1_000 && !isMade; ms += 10) {
    storage.tick(monotonic(ms));
    store.pump(1_000_000);
    disk.run();
  }
  expect(isMade).toBe(true);
  storage.close(() => undefined);
  disk.run();
  return disk;
}

function open(
  disk: MemoryDisk,
  more: Partial<OpenReplicaOptions> = {},
): OpenReplicaResult | undefined {
  const ports = storagePortsOf(disk);
  const options: OpenReplicaOptions = {
    ...openReplicaDefaults(),
    store: storageOn(disk).group(GROUP),
    raft: raftConfig(one),
    random: ports.random,
    boot: 9,
    probation: false,
    initialMembers: bootstrapMembership([one, two]),
    isMembershipPersisted: true,
    anchors: ports,
    nowMs: () => monotonic(0),
    ...more,
  };
  let result: OpenReplicaResult | undefined;
  openReplica(options, (opened) => {
    result = opened;
  });
  disk.run();
  return result;
}

function opened(...how: Parameters<typeof open>) {
  const result = open(...how);
  if (result?.ok !== true) throw new Error("expected the replica to open");
  return { ...result.recovered, status: result.recovered.raft.status() };
}

test("a replica with an empty disk gets incarnation 1 as an initial member, and incarnation 0 in probation", () => {
  const { appliedTerm, machine, raft, status } = opened(new MemoryDisk());
  expect([appliedTerm, machine.appliedIndex, raft.membership.index]).toEqual([0, 0, 0]);
  const nothing = { term: 0, vote: 0, commit: 0, applied: 0, lastIndex: 0 };
  expect(status).toMatchObject({ ...nothing, incarnation: 1, probation: false });
  const inProbation = opened(new MemoryDisk(), { probation: true });
  expect(inProbation.status).toMatchObject({ ...nothing, incarnation: 0, probation: true });
  const nonMember = opened(new MemoryDisk(), { initialMembers: bootstrapMembership([two, three]) });
  expect(nonMember.status.incarnation).toBe(0);
});

test("a replica recovers its vote, its checkpoint and the log after it", () => {
  const disk = written(encodeGroupMeta({ membership: MEMBERSHIP, recorded: [RECORDED] }));
  const { appliedTerm, machine, raft, status } = opened(disk);
  expect([appliedTerm, machine.appliedIndex]).toEqual([3, 1]);
  expect(machine.describe(queueId(1))?.name).toBe("orders");
  expect(status).toMatchObject({ term: 4, vote: 2, incarnation: 3, applied: 1, lastIndex: 2 });
  expect(raft.membership).toEqual(MEMBERSHIP);
  expect(raft.recordedMatches()).toEqual([RECORDED]);
});

test("opening fails if the checkpoint's membership is unreadable or lists other members", () => {
  const members = encodeGroupMeta({ membership: MEMBERSHIP, recorded: [] });
  expect(open(written(members.with(0, 99)))).toMatchObject({ failure: { code: "newer-format" } });
  expect(open(written(members.slice(0, 9)))).toMatchObject({
    failure: { code: "io", message: expect.stringContaining("membership cannot be read") },
  });
  const others = {
    isMembershipPersisted: false,
    initialMembers: bootstrapMembership([one, three]),
  };
  expect(open(written(members), others)).toEqual({ ok: false, others: [one, two] });
  expect(open(written(members), { ...others, isMembershipPersisted: true })?.ok).toBe(true);
  expect(open(written(members), { isMembershipPersisted: false })?.ok).toBe(true);
});
