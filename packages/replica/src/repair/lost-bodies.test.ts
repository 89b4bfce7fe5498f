/** Tests how the leader withholds, undoes and discards the leases of messages whose bodies are lost. */
import { clusterTime, duration, groupId, logIndex, monotonic, must, wallTime } from "@kqueuey/base";
import {
  encodeDeliver,
  encodeInitCluster,
  encodeSendBatch,
  encodeTombstone,
  extractMessages,
  fencingToken,
  type GrantedOutcome,
  LEVEL_MAX,
  messageId,
  NO_REQUEST_ID,
  PLACE,
  placeState,
  queueId,
  readBodyRecord,
  sequence,
  validateCommand,
} from "@kqueuey/queue";
import { type BodyRef, LOST_BODY } from "@kqueuey/storage";
import { beforeEach, describe, expect, test } from "vitest";
import { jobOf, sendJobsOf } from "../../test/job-commands.ts";
import type { PendingCommand } from "../proposals/proposals.ts";
import { creationOf, encoded, ManualLog, sendOf } from "../testing/manual-log.ts";
import { DiscardedMessages } from "./discarded-messages.ts";
import { type HeldLeases, LostBodies } from "./lost-bodies.ts";

const QUEUE = queueId(1);
const BODY = Uint8Array.of(1);
/** An empty body record, without a valid checksum. */
const RECORD = new Uint8Array(33).with(0, 25);
const ENVELOPE = {
  target: QUEUE,
  isFifo: false,
  originQueue: 9,
  sourceQueue: 0,
  receiveCount: 0,
  firstReceivedMs: 0,
  ageMs: 0,
  groupKey: undefined,
  failure: "",
};

/** A leader whose queue has four messages, some of whose bodies may be lost. */
class Leader {
  readonly log = new ManualLog(groupId(0), LEVEL_MAX);
  lost: readonly BodyRef[] = [];
  /** The kinds of the proposed commands, in order. */
  readonly ended: string[] = [];
  readonly #commands: Uint8Array[] = [];
  /** The callbacks of the last proposal. */
  pending: PendingCommand | undefined;
  /** The number of times that the store was polled for lost bodies. */
  polls = 0;
  /** While true, all proposals are lost. */
  isTransferring = false;
  /** The cluster time since which only this node has made grants. */
  leaderSince = 0;
  /** Undefined while this node is not the leader. */
  heldLeases: HeldLeases | undefined = new Map();
  readonly discarded = new DiscardedMessages([], (_refs, done) => done(true));
  readonly bodies = new LostBodies({
    crc32: () => 0,
    store: {
      lostBodies: () => {
        this.polls += 1;
        return this.lost;
      },
    },
    discarded: this.discarded,
    machine: () => this.log.machine,
    leaderSince: () => this.leaderSince,
    heldLeases: () => this.heldLeases,
    propose: (command, operations, pending) => {
      expect(operations).toBe(1);
      if (this.isTransferring) {
        pending?.lost();
        return;
      }
      const valid = validateCommand(command);
      this.ended.push(valid.ok ? valid.kind : "malformed");
      this.#commands.push(command);
      this.pending = pending;
    },
  });

  constructor() {
    const secret = new Uint8Array(32);
    this.log.write(encoded(encodeInitCluster, { requestId: NO_REQUEST_ID, secret }));
    this.log.write(creationOf(QUEUE, "orders"), sendOf(QUEUE, ["a", "b"]));
    this.log.write(sendOf(QUEUE, ["c", "d"]));
  }

  /** Receives all messages with the bodies at `lostAt` lost, and returns the positions of the delivered ones. */
  receive(...lostAt: readonly number[]): number[] {
    const grant = this.log.receive(QUEUE, 4);
    this.lost = lostAt.map((at) => refOf(grant, at));
    const records = Array.from(grant.sequences, (_, at) =>
      lostAt.includes(at) ? LOST_BODY : BODY,
    );
    const delivered = this.bodies.withholdLost(grant, records);
    expect(delivered.records).toEqual(Array.from(delivered.grant.sequences, () => BODY));
    return [...delivered.grant.sequences].map((each) => each - 1);
  }

  /** Applies the proposals and returns the numbers of all and of leased messages. */
  commit(): [messages: number, leased: number] {
    this.log.write(...this.#commands.splice(0));
    const { available = 0, inFlight = 0 } = this.log.machine.describe(QUEUE) ?? {};
    return [available + inFlight, inFlight];
  }
}

function refOf(grant: GrantedOutcome, at: number): BodyRef {
  return { entry: logIndex(grant.entries[at] ?? 0), offset: grant.offsets[at] ?? 0 };
}

describe("LostBodies", () => {
  let leader = new Leader();
  beforeEach(() => {
    leader = new Leader();
  });
  /** The queue's visibility timeout. */
  const LEASE_MS = 30_000;

  test("a lost message is not delivered, and its lease is undone before it expires", () => {
    expect(leader.receive(0, 2)).toEqual([1, 3]);
    leader.bodies.tick(monotonic(0));
    leader.bodies.tick(monotonic(0.8 * LEASE_MS - 501));
    expect(leader.ended).toEqual([]);
    leader.bodies.tick(monotonic(0.8 * LEASE_MS));
    expect(leader.ended).toEqual(["undelivered", "undelivered"]);
    expect(leader.commit()).toEqual([4, 2]);
    leader.bodies.tick(monotonic(LEASE_MS));
    expect(leader.ended).toHaveLength(2);
  });

  test.each(["undelivered", "tombstone"])(
    "every lease of messages that share a lost body ends with %s",
    (kind) => {
      const grant = leader.log.receive(QUEUE, 2);
      const shared = { ...grant, offsets: grant.offsets.map(() => refOf(grant, 0).offset) };
      leader.lost = [refOf(grant, 0)];
      leader.bodies.withholdLost(shared, [LOST_BODY, LOST_BODY]);
      if (kind === "tombstone") leader.bodies.discard(leader.lost, () => undefined);
      else leader.bodies.tick(monotonic(0.8 * LEASE_MS));
      expect(leader.ended).toEqual([kind, kind]);
    },
  );

  test("a discarded child fails its place, and the other children of its grant keep theirs", () => {
    leader.log.receive(QUEUE, 4);
    const parent = { group: groupId(2), queueId: queueId(9), sequence: sequence(1) };
    const child = (index: number) => jobOf("child", { place: { index, ...parent } });
    leader.log.write(sendJobsOf(QUEUE, child(0), jobOf("plain"), child(1)));
    const grant = leader.log.receive(QUEUE, 3);
    leader.lost = [refOf(grant, 0)];
    const delivered = leader.bodies.withholdLost(grant, [LOST_BODY, BODY, BODY]);
    expect(delivered.grant.hasPlace).toEqual(Uint8Array.of(0, 1));
    leader.bodies.discard(leader.lost, () => undefined);
    expect(leader.commit()).toEqual([6, 6]);
    const { bits } = must(leader.log.machine.unreported.reportsFor(parent.group)[0], "a report");
    expect([placeState(bits, 0), placeState(bits, 1)]).toEqual([PLACE.failed, PLACE.pending]);
  });

  test("each copy of a lost shared body is listed with its own id", () => {
    const copyOf = (distance: number) => ({
      record: RECORD,
      envelope: {
        ...ENVELOPE,
        originSequence: 1 + distance,
        copy: { distance, isDeadLetter: false },
      },
    });
    leader.log.write(
      encoded(encodeDeliver, { group: groupId(1), number: 1, messages: [1, 2].map(copyOf) }),
    );
    leader.lost = [refOf(leader.log.receive(QUEUE, 6), 5)];
    expect(leader.bodies.count).toBe(2);
    expect(leader.bodies.list(9).map((each) => each.messageId)).toEqual(
      [2, 3].map((at) => messageId(new Uint8Array(32), queueId(9), sequence(at))),
    );
  });

  test("undoing a held lease is retried after 500 ms if the proposal is lost", () => {
    leader.receive(1);
    leader.isTransferring = true;
    leader.bodies.tick(monotonic(0.8 * LEASE_MS));
    leader.isTransferring = false;
    leader.bodies.tick(monotonic(0.8 * LEASE_MS + 499));
    expect(leader.ended).toEqual([]);
    leader.bodies.tick(monotonic(0.8 * LEASE_MS + 500));
    expect(leader.ended).toEqual(["undelivered"]);
  });

  test("the store is no longer polled for lost bodies once a held lease is undone, unless the message was leased again", () => {
    const pollsLater = (isGrantedAgain: boolean): number => {
      const it = new Leader();
      it.receive(1);
      it.bodies.tick(monotonic(0.8 * LEASE_MS));
      it.commit();
      if (isGrantedAgain) it.receive(0);
      it.pending?.settled({ kind: "done", changed: true, replayed: false });
      it.polls = 0;
      it.bodies.tick(monotonic(LEASE_MS));
      return it.polls;
    };
    expect([pollsLater(false), pollsLater(true)]).toEqual([0, 1]);
  });

  test("a held lease is undone within 500 ms after the body is found", () => {
    leader.receive(1);
    leader.bodies.tick(monotonic(0));
    leader.lost = [];
    leader.bodies.tick(monotonic(499));
    expect(leader.ended).toEqual([]);
    leader.bodies.tick(monotonic(500));
    expect(leader.ended).toEqual(["undelivered"]);
  });

  test("the hold time of a lease counts from the receive that found the loss", () => {
    leader.bodies.tick(monotonic(10_000));
    leader.receive(1);
    leader.bodies.tick(monotonic(10_000 + 0.8 * LEASE_MS - 1));
    expect(leader.ended).toEqual([]);
    leader.bodies.tick(monotonic(10_000 + 0.8 * LEASE_MS + 499));
    expect(leader.ended).toEqual(["undelivered"]);
  });

  test("a one-second lease is undone before it expires", () => {
    const grant = leader.log.receive(QUEUE, 1);
    leader.lost = [refOf(grant, 0)];
    leader.bodies.withholdLost({ ...grant, leaseMs: duration(1_000) }, [LOST_BODY]);
    leader.bodies.tick(monotonic(500));
    expect(leader.ended).toEqual([]);
    leader.bodies.tick(monotonic(800));
    expect(leader.ended).toEqual(["undelivered"]);
  });

  test("the time spent reading a body counts towards the hold time", () => {
    const grant = leader.log.receive(QUEUE, 1);
    leader.lost = [refOf(grant, 0)];
    leader.bodies.withholdLost(grant, [LOST_BODY], 10_000);
    leader.bodies.tick(monotonic(0.8 * LEASE_MS - 10_001));
    expect(leader.ended).toEqual([]);
    leader.bodies.tick(monotonic(0.8 * LEASE_MS - 10_000));
    expect(leader.ended).toEqual(["undelivered"]);
  });

  test("a lost body after a batch record is withheld at its own position", () => {
    const send = { requestId: NO_REQUEST_ID, queueId: QUEUE, sentAtMs: wallTime(1), sender: "" };
    const bodies = { bodies: Uint8Array.of(7, 8), lengths: Uint32Array.of(1, 1) };
    const command = encoded((writer, batch) => encodeSendBatch(writer, batch, () => 0), {
      ...send,
      ...bodies,
    });
    const firstRow = 14;
    const run = must(
      extractMessages(command, firstRow, 2, () => 0),
      "a batch record",
    );
    const { grant, records } = leader.bodies.withholdLost(leader.log.receive(QUEUE, 4), [
      run,
      LOST_BODY,
      RECORD,
    ]);
    expect([...grant.sequences]).toEqual([1, 2, 4]);
    expect(records.map((record) => readBodyRecord(record)?.body.join())).toEqual(["7", "8", ""]);
  });

  test("a retried receive that can read the body takes over the held lease", () => {
    const grant = leader.log.receive(QUEUE, 2);
    leader.bodies.withholdLost(grant, [BODY, LOST_BODY]);
    const again = leader.bodies.withholdLost(grant, [BODY, BODY]);
    expect(again).toEqual({ kind: "granted", grant, records: [BODY, BODY], checked: true });
    expect(again.grant, "an intact grant is returned unchanged").toBe(grant);
    leader.bodies.tick(monotonic(60_000));
    expect(leader.ended).toEqual([]);
  });

  test("a lease from a replayed grant is not undone, because the client may have it", () => {
    const grant = leader.log.receive(QUEUE, 2);
    const again = leader.bodies.withholdLost({ ...grant, replayed: true }, [BODY, LOST_BODY]);
    expect(again.grant.count).toBe(1);
    leader.bodies.tick(monotonic(0.8 * LEASE_MS));
    expect(leader.ended).toEqual([]);
  });

  test("a lease is not undone if another node may have been leader since the grant", () => {
    leader.leaderSince = Number.POSITIVE_INFINITY;
    leader.receive(1);
    leader.bodies.tick(monotonic(0.8 * LEASE_MS));
    expect(leader.ended).toEqual([]);
  });

  test("a retried receive does not get a lease that is already being undone", () => {
    const grant = leader.log.receive(QUEUE, 2);
    leader.bodies.withholdLost(grant, [BODY, LOST_BODY]);
    leader.bodies.tick(monotonic(500));
    expect(leader.ended).toEqual(["undelivered"]);
    const again = leader.bodies.withholdLost({ ...grant, replayed: true }, [BODY, BODY]);
    expect([...again.grant.sequences]).toEqual([1]);
    expect(again.records).toEqual([BODY]);
  });

  test("held leases are not undone after a step-down", () => {
    leader.receive(1);
    leader.heldLeases = undefined;
    leader.bodies.tick(monotonic(60_000));
    expect(leader.ended).toEqual([]);
  });

  test("discarding a held message tombstones it immediately and records the discard", () => {
    leader.receive(1);
    const notHeld = { entry: logIndex(3), offset: 0 };
    const results: boolean[] = [];
    leader.bodies.discard([...leader.lost, notHeld], (ok) => results.push(ok));
    expect(results).toEqual([true]);
    expect(leader.ended).toEqual(["tombstone"]);
    expect(leader.commit()).toEqual([3, 3]);
    expect([...leader.lost, notHeld].every((ref) => leader.discarded.has(ref))).toBe(true);
    leader.bodies.tick(monotonic(60_000));
    expect(leader.ended).toEqual(["tombstone"]);
  });

  test("a message discarded on a follower is deleted when that node becomes leader and a receive leases the message", () => {
    leader.receive(1);
    leader.heldLeases = undefined;
    leader.bodies.discard(leader.lost, () => undefined);
    expect(leader.ended).toEqual([]);
    leader.heldLeases = new Map();
    leader.log.nowMs += LEASE_MS;
    leader.log.write();
    expect(leader.receive(1)).toEqual([0, 2, 3]);
    expect(leader.ended).toEqual(["tombstone"]);
    expect(leader.commit()).toEqual([3, 3]);
  });

  test("lost messages are listed with queue name and id until they are deleted", () => {
    leader.receive(0, 2, 3);
    const { secret } = leader.log.machine;
    if (secret === undefined) throw new Error("expected the cluster to have a secret");
    const named = (at: number) => ({
      ...leader.lost[[0, 2, 3].indexOf(at)],
      queue: "orders",
      messageId: messageId(secret, QUEUE, sequence(at + 1)),
    });
    expect(leader.bodies.count).toBe(3);
    expect(leader.bodies.list(10)).toEqual([named(0), named(2), named(3)]);
    expect(leader.bodies.list(2)).toEqual([named(0), named(2)]);
    const leases = [{ sequence: sequence(3), token: fencingToken(3) }];
    const about = { requestId: NO_REQUEST_ID, queueId: QUEUE };
    leader.log.write(encoded(encodeTombstone, { ...about, leases }));
    expect(leader.bodies.list(10)).toEqual([named(0), named(3)]);
  });

  test("no lost messages are listed before the cluster has a secret", () => {
    const log = new ManualLog();
    log.write(creationOf(QUEUE, "orders"), sendOf(QUEUE, ["a"]));
    const grant = log.receive(QUEUE, 1);
    const bodies = new LostBodies({
      crc32: () => 0,
      store: { lostBodies: () => [refOf(grant, 0)] },
      discarded: leader.discarded,
      machine: () => log.machine,
      leaderSince: () => 0,
      heldLeases: () => undefined,
      propose: () => undefined,
    });
    expect(bodies.list(1)).toEqual([]);
  });
});

test("removing a lost message from a grant keeps all fields of the other messages", () => {
  const leader = new Leader();
  const wide = (first: number): Float64Array => Float64Array.of(first, first + 1, first + 2);
  const narrow = (first: number): Uint32Array => Uint32Array.of(first, first + 1, first + 2);
  const grant: GrantedOutcome = {
    kind: "granted",
    queueId: QUEUE,
    replayed: false,
    grantFirst: 40,
    grantCount: 3,
    count: 3,
    leaseMs: duration(1_000),
    nowMs: clusterTime(5),
    sequences: wide(10),
    entries: wide(20),
    offsets: narrow(30),
    tokens: wide(40),
    deadlines: wide(50),
    receiveCounts: narrow(60),
    firstReceived: wide(70),
    originQueues: wide(80),
    originSequences: wide(90),
    sourceQueues: wide(100),
    failures: ["x", "y", "z"],
  };
  const delivered = leader.bodies.withholdLost(grant, [BODY, LOST_BODY, BODY]);
  expect(delivered.checked, "the store verified the records").toBe(true);
  expect(delivered.grant).toEqual({
    ...grant,
    count: 2,
    sequences: Float64Array.of(10, 12),
    entries: Float64Array.of(20, 22),
    offsets: Uint32Array.of(30, 32),
    tokens: Float64Array.of(40, 42),
    deadlines: Float64Array.of(50, 52),
    receiveCounts: Uint32Array.of(60, 62),
    firstReceived: Float64Array.of(70, 72),
    originQueues: Float64Array.of(80, 82),
    originSequences: Float64Array.of(90, 92),
    sourceQueues: Float64Array.of(100, 102),
    failures: ["x", "z"],
  });
  const plain = { ...grant, originQueues: undefined, failures: undefined };
  expect(leader.bodies.withholdLost(plain, [BODY, LOST_BODY, BODY]).grant).toMatchObject({
    originQueues: undefined,
    failures: undefined,
  });
});
