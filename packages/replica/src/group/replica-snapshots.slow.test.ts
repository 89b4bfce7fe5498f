/** Tests snapshot transfers and the handling of lost message bodies on a complete replica. */
import { crc32 } from "node:zlib";
import { logIndex, nodeId, term } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { createOf, receiveOf, sendOf } from "../../test/engine-inputs.ts";
import { ReplicaHarness } from "../../test/replica-harness.ts";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import { sendOf as textOf } from "../testing/manual-log.ts";
import { encodeDedupMessage } from "../wire/dedup-message.ts";
import type { SnapshotMessage } from "../wire/snapshot-message.ts";

const QUEUE = queueId(1);
const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];

/** Creates a leader with `messages` messages whose log is compacted past node 3, to which it has offered a snapshot. */
function offering(messages = 12): ReplicaHarness {
  const it = new ReplicaHarness(3, {
    limits: { checkpointEveryBytes: 50_000 },
    segmentBytes: 64 * 1_024,
    raft: { tailBytesMax: 0 },
  });
  it.deliverEntries(1_025);
  it.lead([two]);
  for (const request of [
    createOf(QUEUE, "orders"),
    ...Array(messages).fill(sendOf(QUEUE, 20_000)),
  ]) {
    it.submit(request);
    it.acknowledge([two]);
  }
  it.passAcknowledged(2_000, [two]);
  expect(it.replica.storeStats.firstIndex).toBeGreaterThan(1);
  const isOffered = (): boolean => {
    it.acknowledge();
    return it.snapshots.length > 0;
  };
  expect(it.pass(2_000, isOffered)).toBe(true);
  return it;
}

/** Exchanges snapshot messages until `until` holds. The follower's messages that satisfy `isLost` are dropped. */
function follow(
  leader: ReplicaHarness,
  follower: ReplicaHarness,
  until: () => boolean,
  isLost: (message: SnapshotMessage) => boolean = () => false,
): void {
  follower.deliver({
    kind: "heartbeat",
    from: two,
    to: one,
    term: leader.replica.role.term,
    commit: logIndex(0),
    round: 0,
  });
  for (let i = 0; i < 200 && !until(); i++) {
    for (const { message } of leader.snapshots.splice(0)) {
      follower.replica.onSnapshotMessage(two, message, follower.now);
      follower.run();
    }
    for (const { message } of follower.snapshots.splice(0)) {
      if (!isLost(message)) leader.replica.onSnapshotMessage(three, message, leader.now);
      leader.run();
    }
    follower.pass(10);
    leader.passAcknowledged(10);
  }
  expect(until()).toBe(true);
}

describe("an installed snapshot", () => {
  const leader = offering();
  const follower = new ReplicaHarness(3);
  follower.deliverEntries(1_024);
  const dedupSync = encodeDedupMessage({ kind: "periods", periods: [] });
  for (const peer of [two, three]) follower.replica.dedupSync.onMessage(peer, dedupSync);
  follower.pass(2_000);
  follower.log.length = 0;
  follow(leader, follower, () => follower.replica.machine.describe(QUEUE)?.available === 12);

  test("installing a snapshot advances cluster time and ends any checkpoint of the old state", () => {
    const { machine, raft } = follower.replica;
    expect(follower.replica.clusterNow(follower.now)).toBeGreaterThanOrEqual(machine.now);
    expect(raft.status().applied).toBe(machine.appliedIndex);
    expect(follower.log).toContain("checkpointing false");
  });

  test("installing a snapshot restarts the deduplication sync and drops the old state hashes", () => {
    expect(follower.log).not.toContain("dedup list to 2");
    follower.pass(1_000);
    expect(follower.log).toContain("dedup list to 2");
    for (const peer of [two, three]) {
      follower.replica.onHash(peer, { index: logIndex(1_024), hash: "another" });
    }
    expect(follower.log.join()).not.toContain("fatal");
  });

  test("an installed snapshot can be replaced by a later one", () => {
    const available = (): number => follower.replica.machine.describe(QUEUE)?.available ?? 0;
    follow(offering(14), follower, () => available() === 14);
  });
});

test("a failed snapshot installation is reported and leaves the follower's state unchanged", () => {
  const leader = offering();
  const follower = new ReplicaHarness(3);
  follower.disk.fault = (_request, path) =>
    path.includes("/current") ? { code: "io", message: "broken" } : undefined;
  follow(leader, follower, () => follower.log.some((line) => line.startsWith("fatal storage:")));
  expect(follower.replica.machine.appliedIndex).toBe(0);
  follower.deliverEntries(3, leader.replica.role.term);
  expect(follower.replica.machine.appliedIndex).toBe(3);
});

test("no checkpoint of the old state starts if a snapshot is offered again while it is being loaded", () => {
  const leader = offering();
  const follower = new ReplicaHarness(3, { limits: { checkpointEveryBytes: 0 } });
  follower.isLoadingSlow = true;
  let installed = 0;
  const isLost = ({ kind }: SnapshotMessage): boolean => {
    if (kind === "done") installed += 1;
    return kind === "done";
  };
  follow(leader, follower, () => installed === 1, isLost);
  follower.log.length = 0;
  follow(leader, follower, () => installed === 2, isLost);
  follower.pass(500);
  expect(follower.log).not.toContain("checkpointing true");
});

test("a restarted replica's cluster time is at least that of its checkpoint", () => {
  const before = new ReplicaHarness(1, { limits: { checkpointEveryBytes: 1 } });
  before.lead();
  before.pass(1_000);
  before.submit(createOf(QUEUE, "orders"));
  before.log.length = 0;
  expect(before.pass(1_000, () => before.log.includes("checkpointing false"))).toBe(true);
  before.disk.crash();
  const { replica, now } = new ReplicaHarness(1, { disk: before.disk });
  expect(replica.machine.now).toBeGreaterThan(0);
  expect(replica.clusterNow(now)).toBeGreaterThanOrEqual(replica.machine.now);
});

test("a leader stops if it cannot read the entries that a follower needs", () => {
  const it = new ReplicaHarness(3, { raft: { tailBytesMax: 0 } });
  it.lead([two]);
  for (let i = 0; i < 6; i++) {
    it.submit(sendOf(QUEUE, 20_000));
    it.acknowledge([two]);
  }
  it.disk.fault = (request) => (request === "read" ? { code: "io", message: "broken" } : undefined);
  it.passAcknowledged(300);
  expect(it.log.find((line) => line.startsWith("fatal"))).toMatch(/^fatal storage: .*broken/);
});

test("a leader stops offering snapshots when it steps down", () => {
  const leader = offering();
  const [offer] = leader.snapshots.splice(0);
  expect(offer).toMatchObject({ to: three, message: { kind: "offer" } });
  const at = term(leader.replica.role.term + 1);
  leader.deliver({
    kind: "heartbeat",
    from: two,
    to: one,
    term: at,
    commit: logIndex(0),
    round: 0,
  });
  leader.pass(500);
  leader.snapshots.length = 0;
  leader.pass(1_500);
  expect(leader.snapshots).toEqual([]);
});

/** Corrupts one byte of this text in the WAL. */
function corrupt({ disk }: ReplicaHarness, text: string): void {
  const log = disk.contents("wal/0000000001.seg");
  const at = Buffer.from(log.buffer, log.byteOffset, log.length).indexOf(text);
  expect(at).toBeGreaterThan(0);
  log[at] = 0;
}

describe("a message whose body is lost", () => {
  /** Creates a leader on which a receive has just found a lost body. */
  function withLostBody(size: number): {
    readonly it: ReplicaHarness;
    available(): number | undefined;
  } {
    const it = new ReplicaHarness(size);
    it.lead();
    const execute = (request: EngineRequest): readonly EngineReply[] => {
      const { replies } = it.submit(request);
      it.acknowledge();
      return replies;
    };
    execute(createOf(QUEUE, "orders"));
    execute({ kind: "command", command: textOf(QUEUE, ["a message"], { crc32 }) });
    for (let i = 0; i < 6; i++) execute(sendOf(queueId(9), 20_000));
    corrupt(it, "a message");
    expect(execute(receiveOf(QUEUE))).toMatchObject([{ kind: "granted", grant: { count: 0 } }]);
    expect(it.replica.lost.count).toBe(1);
    const available = (): number | undefined => it.replica.machine.describe(QUEUE)?.available;
    expect(available()).toBe(0);
    return { it, available };
  }

  test("a lost message becomes available again before its lease expires", () => {
    const { it, available } = withLostBody(1);
    expect(it.pass(25_000, () => available() === 1)).toBe(true);
  });

  test("a lost message stays leased after a leader change, because another leader may have delivered it", () => {
    const { it, available } = withLostBody(3);
    const at = term(it.replica.role.term + 1);
    it.deliver({ kind: "heartbeat", from: two, to: one, term: at, commit: logIndex(0), round: 0 });
    expect(it.replica.isLeader).toBe(false);
    it.lead();
    it.passAcknowledged(25_000);
    expect(available()).toBe(0);
  });
});
