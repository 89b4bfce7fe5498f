/** Tests both sides of a read lease on the catalogue: the node that holds it, and the leader that respects it. */
import { groupId, logIndex, must, nodeId } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeMarkDeleting,
  encodeReserveQueue,
  NO_REQUEST_ID,
  queueId,
} from "@kqueuey/queue";
import { expect, test } from "vitest";
import { type EngineReply, failure } from "../api/engine-request.ts";
import { creationOf, encoded, ManualLog } from "../testing/manual-log.ts";
import { CATALOGUE_LEASE_MS, CatalogueLease } from "./catalogue-lease.ts";
import { DeletionBarrier } from "./deletion-barrier.ts";

const QUEUE = queueId(1);
const NODE = nodeId(2);
const GRANTED_MS = 10_000;

/** Creates a node that has asked for a lease at time 0. */
function createHolder() {
  const log = new ManualLog();
  const { machine } = log;
  const raft = { lastIndex: logIndex(machine.appliedIndex) };
  const reads: ((reply: EngineReply) => void)[] = [];
  const lease = new CatalogueLease({
    replica: () => ({ machine, raft }),
    call: (_group, _request, done) => void reads.push(done),
  });
  const isValid = (nowMs: number, wallMs = nowMs) => lease.use(nowMs, wallMs) !== undefined;
  const answer = (reply: EngineReply = { kind: "applied", index: raft.lastIndex }) =>
    must(reads.shift(), "a read")(reply);
  expect(isValid(0)).toBe(false);
  return { log, raft, reads, isValid, answer };
}

/** Creates a leader that has granted a lease and then applied a deletion. */
function createLeader() {
  const log = new ManualLog();
  const settings = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
  const reserve = { requestId: NO_REQUEST_ID, name: "q", group: groupId(1), ...settings };
  log.write(encoded(encodeReserveQueue, reserve), creationOf(QUEUE, "q"));
  const peer = { id: NODE, match: Number(log.machine.appliedIndex) };
  const barrier = new DeletionBarrier({ machine: () => log.machine, peers: () => [peer] });
  const holdsAt = (nowMs: number): boolean => {
    barrier.run(nowMs);
    return barrier.holds(QUEUE);
  };
  expect(holdsAt(0)).toBe(false);
  barrier.recordLease(NODE, GRANTED_MS);
  log.write(encoded(encodeMarkDeleting, { requestId: NO_REQUEST_ID, queueId: QUEUE }));
  return { log, barrier, peer, holdsAt };
}

test("a lease counts from the start of its read, and either clock ends it", () => {
  const { isValid, answer } = createHolder();
  expect(isValid(CATALOGUE_LEASE_MS - 1)).toBe(false);
  answer();
  expect(isValid(CATALOGUE_LEASE_MS - 1)).toBe(true);
  expect(isValid(CATALOGUE_LEASE_MS, 0)).toBe(false);
  expect(isValid(0, CATALOGUE_LEASE_MS)).toBe(false);
});

test("one read at a time renews a lease after half its duration, and a failed read does not extend it", () => {
  const { reads, isValid, answer } = createHolder();
  answer();
  isValid(CATALOGUE_LEASE_MS / 2 - 1);
  expect(reads).toHaveLength(0);
  isValid(CATALOGUE_LEASE_MS / 2);
  isValid(CATALOGUE_LEASE_MS / 2);
  expect(reads).toHaveLength(1);
  answer(failure("UNAVAILABLE", "no leader"));
  expect(isValid(CATALOGUE_LEASE_MS)).toBe(false);
  answer();
  expect(isValid(CATALOGUE_LEASE_MS)).toBe(true);
});

test("a node uses its lease only when it has applied the leader's index and its own log", () => {
  const { log, raft, isValid, answer } = createHolder();
  answer({ kind: "applied", index: logIndex(raft.lastIndex + 1) });
  expect(isValid(0)).toBe(false);
  log.write();
  expect(isValid(0)).toBe(true);
  raft.lastIndex = logIndex(log.machine.appliedIndex + 1);
  expect(isValid(0)).toBe(false);
});

test("a deletion waits until the leaseholder has logged it, but not for later entries", () => {
  const { log, peer, holdsAt } = createLeader();
  expect(holdsAt(GRANTED_MS)).toBe(true);
  log.write();
  peer.match += 1;
  expect(holdsAt(GRANTED_MS)).toBe(false);
});

test("a deletion waits for the end of a lease and a margin, but not for a later lease", () => {
  const { barrier, holdsAt } = createLeader();
  const endMs = GRANTED_MS + CATALOGUE_LEASE_MS;
  expect(holdsAt(endMs)).toBe(true);
  barrier.recordLease(NODE, endMs);
  expect(holdsAt(endMs + CATALOGUE_LEASE_MS / 2)).toBe(false);
});
