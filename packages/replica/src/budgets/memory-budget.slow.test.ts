/** Fills each kind of state on one node with three Raft groups, whose logs are applied directly. */
import { createHash } from "node:crypto";
import { groupId, must, nodeId } from "@kqueuey/base";
import {
  asKeyHash,
  commandSpec,
  DEFAULT_ATTRIBUTES,
  encodeDeleteQueue,
  encodeLimitMemory,
  encodePurgeQueue,
  encodeReserveQueue,
  encodeSend,
  encodeSetQueue,
  LEVEL_MAX,
  NO_REQUEST_ID,
  type QueueId,
  queueId,
  SETTING_PREFIX,
  validateCommand,
} from "@kqueuey/queue";
import { expect, test } from "vitest";
import { memoryMonitorDefaults } from "../../test/default-deps.ts";
import { completeOf, jobOf, sendJobsOf, setJobsOf } from "../../test/job-commands.ts";
import { RestrictedQueues } from "../health/restricted-queues.ts";
import { creationOf, encoded, ManualLog, sendOf } from "../testing/manual-log.ts";
import { archivedBytes } from "./archive-evictor.ts";
import { MemoryGuard } from "./memory-guard.ts";
import { MemoryMonitor } from "./memory-monitor.ts";

const BUDGET = 300_000;
const [A, B, C] = [queueId(1), queueId(2), queueId(3)];
const requestId = NO_REQUEST_ID;
const BATCH = Array.from({ length: 200 }, () => "a");

/** The queues A, B and C are in the Raft groups 1, 2 and 0. */
class Node {
  readonly logs = [0, 1, 2].map((group) => new ManualLog(groupId(group), LEVEL_MAX));
  readonly monitor: MemoryMonitor;
  readonly restricted = new RestrictedQueues();
  unreachable: QueueId | undefined;
  readonly #guards: readonly MemoryGuard[];

  constructor(bytesMax = BUDGET, heapBytesMax?: number) {
    const measure = () =>
      new Map(this.logs.map(({ machine }, at) => [groupId(at), machine.meter.update()]));
    const deps = {
      ...memoryMonitorDefaults(),
      measure,
      otherMembers: () => [nodeId(2)],
      report: () => undefined,
    };
    this.monitor = new MemoryMonitor(bytesMax, deps, heapBytesMax);
    this.#guards = this.logs.map(
      (log, at) =>
        new MemoryGuard({
          group: () => groupId(at),
          monitor: () => this.monitor,
          machine: () => log.machine,
          restricted: this.restricted,
          metadata: () => undefined,
          isStalled: (_, target) => target === this.unreachable,
          proposedBytes: () => 0,
          propose: (command, _operations, pending) => {
            log.write(command);
            pending?.lost();
          },
        }),
    );
    for (const id of [A, B]) this.logOf(id).write(creationOf(id, `q${id}`));
  }

  logOf(id: number): ManualLog {
    return must(this.logs[id % 3], "a log");
  }

  pass(ms = 100, times = 1): void {
    for (let left = times; left > 0; left--) {
      for (const log of this.logs) log.nowMs += ms;
      this.monitor.tick(this.logOf(0).nowMs);
      for (const guard of this.#guards) guard.run();
    }
  }

  /** Applies the command unless the guard refuses it. */
  accepts(command: Uint8Array): boolean {
    const valid = validateCommand(command);
    if (!valid.ok) throw new Error(valid.error);
    this.pass();
    if (this.#guards[valid.queueId % 3]?.check(commandSpec(command), valid.queueId, command))
      return false;
    expect(this.logOf(valid.queueId).write(command)).not.toMatchObject([{ kind: "rejected" }]);
    return true;
  }

  /** Returns the number of commands that were accepted before the first refusal. */
  fill(commandOf: (count: number) => Uint8Array): number {
    for (let count = 0; count < 1_000; count++) if (!this.accepts(commandOf(count))) return count;
    throw new Error("nothing was refused");
  }
}

function keyOf(number: number): Uint8Array {
  return createHash("md5").update(String(number)).digest();
}

function purgeOf(id: QueueId): Uint8Array {
  return encoded(encodePurgeQueue, { requestId, queueId: id });
}

function reservationOf(name: string): Uint8Array {
  const settings = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
  return encoded(encodeReserveQueue, { requestId, name, group: groupId(0), ...settings });
}

test("plain messages in all Raft groups fill one budget, and draining restores service", () => {
  const node = new Node();
  const first = node.fill(() => sendOf(A, BATCH));
  const second = node.fill(() => sendOf(B, BATCH));
  expect(first * BATCH.length).toBeGreaterThan(BUDGET / 40);
  expect(second / first).toBeCloseTo(0.2, 1);
  expect(node.accepts(purgeOf(A))).toBe(true);
  expect([A, B].map((id) => node.accepts(sendOf(id, BATCH)))).toEqual([true, true]);
});

test("a small heap limits slots, but not the index of plain messages", () => {
  const plain = (node: Node): number => node.fill(() => sendOf(A, BATCH));
  expect(plain(new Node(BUDGET, BUDGET / 4))).toBe(plain(new Node()));
  const node = new Node(BUDGET, BUDGET / 4);
  node.fill((count) => sendJobsOf(A, jobOf("a", { slot: `s${count}` })));
  expect(node.monitor.usedBytes).toBeLessThan(BUDGET / 4);
});

test("charges follow a pipeline across Raft groups, and a cycle does not outlast its cause", () => {
  const node = new Node();
  node.logOf(C).write(creationOf(C, "first"));
  node.restricted.onReport(nodeId(4), {
    oversized: new Map([[A, 100_000]]),
    overcharged: new Map(),
  });
  node.pass();
  const passOn = (source: QueueId, target: QueueId): void => {
    const log = node.logOf(source);
    const followUps = BATCH.slice(0, 30).map((text) => ({ target, isFifo: false, ...jobOf(text) }));
    log.write(sendOf(source, ["a"]));
    log.write(completeOf(log.receive(source, 1), "", followUps));
    node.pass();
  };
  const accepted = () => [B, C].map((id) => node.accepts(sendOf(id, ["a"])));
  passOn(B, A);
  expect(accepted()).toEqual([false, true]);
  passOn(C, B);
  passOn(B, C);
  expect([B, C].map((id) => node.restricted.causeOf(id))).toEqual([A, A]);
  node.restricted.onReport(nodeId(4), undefined);
  expect(accepted()).toEqual([true, true]);
  expect(node.restricted.isEmpty).toBe(true);
});

test("a node that starts far above its budget serves small queues, and completes jobs with follow-ups", () => {
  const node = new Node();
  for (let i = 0; i < 100; i++) node.logOf(A).write(sendOf(A, BATCH));
  const sends = [sendOf(A, ["a"]), sendOf(B, BATCH), sendOf(B, ["a"])];
  expect(sends.map((send) => node.accepts(send))).toEqual([false, false, true]);
  node.accepts(purgeOf(B));
  const followUp = { target: A, isFifo: false, ...jobOf("next") };
  expect(node.accepts(completeOf(node.logOf(A).receive(A, 1), "", [followUp]))).toBe(true);
  node.accepts(purgeOf(A));
  expect(node.accepts(sendOf(B, ["a"]))).toBe(true);
});

test("follow-up messages for an unreachable queue stop at the budget, and other jobs complete", () => {
  const node = new Node();
  const completionFor = (...targets: QueueId[]): Uint8Array => {
    const followUps = targets.map((target) => ({ target, isFifo: false, ...jobOf("next") }));
    return completeOf(node.logOf(A).receive(A, 1), "", followUps);
  };
  node.fill(() => sendOf(A, BATCH));
  node.unreachable = B;
  expect(node.fill(() => completionFor(B))).toBeGreaterThan(0);
  expect(node.monitor.usedBytes).toBeLessThan(1.1 * BUDGET);
  expect([node.accepts(completionFor(C)), node.accepts(completionFor())]).toEqual([true, true]);
  node.unreachable = undefined;
  expect(node.accepts(completionFor(B))).toBe(true);
});

test("far above the budget, a fan-out waits for a larger target, which can itself be drained", () => {
  const node = new Node();
  for (let i = 0; i < 100; i++) node.logOf(A).write(sendOf(A, BATCH));
  node.logOf(B).write(sendOf(B, BATCH));
  const completes = (source: QueueId, ...targets: QueueId[]): boolean => {
    const followUps = targets.map((target) => ({ target, isFifo: false, ...jobOf("next") }));
    return node.accepts(completeOf(node.logOf(source).receive(source, 1), "", followUps));
  };
  expect([completes(B, A, A), completes(B, A), completes(A, A, B)]).toEqual([false, true, true]);
  node.accepts(purgeOf(A));
  expect(completes(B, A, A)).toBe(true);
});

test("jobs that multiply in their own queue wait once the node is exhausted, and other jobs complete", () => {
  const node = new Node();
  node.accepts(sendOf(A, BATCH));
  const followUp = { target: A, isFifo: false, ...jobOf("next") };
  const completionWith = (length: number): Uint8Array =>
    completeOf(
      node.logOf(A).receive(A, 1),
      "",
      Array.from({ length }, () => followUp),
    );
  node.fill(() => completionWith(100));
  expect(node.monitor.usedBytes / BUDGET).toBeGreaterThan(1.5);
  expect(node.monitor.usedBytes / BUDGET).toBeLessThan(2);
  expect([2, 1, 0].map((count) => node.accepts(completionWith(count)))).toEqual([
    false,
    true,
    true,
  ]);
});

test("a fan-out waits while a node is exhausted, unless it drains a queue of that node", () => {
  const completesWith = (exhausted: number): boolean => {
    const node = new Node();
    node.accepts(sendOf(A, BATCH));
    node.monitor.onReport(nodeId(exhausted), { budgetBytes: BUDGET, usedBytes: 2 * BUDGET });
    const followUp = { target: queueId(9), isFifo: false, ...jobOf("next") };
    return node.accepts(completeOf(node.logOf(A).receive(A, 1), "", [followUp, followUp]));
  };
  expect({ member: completesWith(2), other: completesWith(4) }).toEqual({
    member: true,
    other: false,
  });
});

test("an overdrawn node of other Raft groups stops large batches only while it reports", () => {
  const node = new Node();
  node.pass();
  node.monitor.onReport(nodeId(4), { budgetBytes: BUDGET, usedBytes: 2 * BUDGET });
  expect(node.accepts(sendOf(A, BATCH))).toBe(false);
  node.pass(10_000);
  expect(node.accepts(sendOf(A, BATCH))).toBe(true);
});

test("a member that was full when it stopped does not keep a drained cluster full", () => {
  const node = new Node();
  node.pass();
  node.monitor.onReport(nodeId(2), { budgetBytes: BUDGET, usedBytes: BUDGET });
  expect(node.accepts(reservationOf("new"))).toBe(false);
  node.pass(10_000);
  expect(node.accepts(reservationOf("new"))).toBe(true);
});

test("too many definitions block new and larger ones, but no sends, settings or existing names", () => {
  const node = new Node();
  const ids = Array.from({ length: 300 }, (_, at) => queueId(at + 1));
  node.pass();
  for (const id of ids) node.logOf(0).createListed(id, `listed${id}`);
  const names = ["new", "listed1", `${SETTING_PREFIX}key`];
  expect(names.map((name) => node.accepts(reservationOf(name)))).toEqual([false, true, true]);
  const tag = (length: number): boolean => {
    const texts = { extra: new Map(), tags: new Map([["tag", "x".repeat(length)]]) };
    return node.accepts(
      encoded(encodeSetQueue, { requestId, queueId: C, attributes: {}, ...texts }),
    );
  };
  expect([tag(3_000), tag(1_000), node.accepts(sendOf(A, BATCH))]).toEqual([false, true, true]);
});

test("a deleted queue no longer counts", () => {
  const node = new Node();
  node.accepts(sendOf(A, BATCH));
  node.accepts(encoded(encodeDeleteQueue, { requestId, queueId: A }));
  node.pass();
  expect(node.logOf(A).machine.meter.totals.total).toBe(0);
});

test("the sweep finds the messages that retention has removed from an idle queue", () => {
  const node = new Node();
  node.accepts(sendOf(A, BATCH));
  node.pass(DEFAULT_ATTRIBUTES.retentionMs, 3);
  expect(node.monitor.bytesOf(A, "backlog")).toBeGreaterThan(0);
  node.logOf(A).write();
  node.pass();
  expect(node.monitor.bytesOf(A, "backlog")).toBe(0);
});

test("the largest history is evicted before a queue in another Raft group refuses sends", () => {
  const node = new Node(1_000_000);
  node.logOf(C).write(creationOf(C, "quiet"));
  for (const [id, count] of [
    [A, 4_000],
    [C, 1],
  ] as const) {
    const log = node.logOf(id);
    log.write(setJobsOf(id, { historyMs: 3_600_000 }));
    for (let i = 0; i < count; i++) {
      log.write(sendOf(id, ["a"]));
      log.write(completeOf(log.receive(id, 1)));
    }
  }
  node.fill(() => sendOf(B, BATCH));
  expect(node.monitor.bytesOf(B, "backlog")).toBeGreaterThan(700_000);
  expect(node.logOf(A).machine.earlyEvictions.history).toBeGreaterThan(2_000);
  expect(node.logOf(C).machine.earlyEvictions.history).toBe(0);
});

test("an empty FIFO queue that is full of ids accepts sends once they expire, without other traffic", () => {
  const node = new Node();
  const fifo = { contentBasedDeduplication: false, deduplicationScope: "queue" } as const;
  node.logOf(C).write(creationOf(C, "c.fifo", { attributes: { ...DEFAULT_ATTRIBUTES, fifo } }));
  let sent = 0;
  const send = (): Uint8Array =>
    sendJobsOf(
      C,
      ...BATCH.map((text) => jobOf(text, { groupKey: keyOf(0), deduplicationKey: keyOf(sent++) })),
    );
  node.fill(() => {
    const log = node.logOf(C);
    for (let left = sent === 0 ? 0 : BATCH.length; left > 0; left--)
      log.write(completeOf(log.receive(C, 1)));
    return send();
  });
  node.pass(10_000, 28);
  expect(node.accepts(send())).toBe(false);
  node.pass(10_000, 4);
  expect(node.accepts(send())).toBe(true);
});

test("the deduplication ids of all Raft groups stay within the budget, and a quiet queue loses none", () => {
  const budget = 1_100_000;
  const node = new Node(budget);
  node.logOf(C).write(creationOf(C, "quiet"));
  let sent = 0;
  const keyed = (id: QueueId): Uint8Array => {
    const key = { kind: "hash", hash: asKeyHash(keyOf(sent++)) } as const;
    const command = { requestId: key, queueId: id, messages: [jobOf("a")] };
    return encoded((writer) => encodeSend(writer, command, () => 0), undefined);
  };
  for (let round = 0; round < 130; round++) {
    for (const id of [A, B]) node.logOf(id).write(...BATCH.map(() => keyed(id)), purgeOf(id));
    node.logOf(C).write(keyed(C));
    node.pass(10_000, 6);
  }
  node.pass(100, 50);
  const bytes = archivedBytes(node.logs.flatMap(({ machine }) => machine.meter.archives));
  expect(bytes / budget).toBeCloseTo(0.93, 1);
  const hasLost = (id: QueueId): boolean => node.logOf(id).machine.earlyEvictions.deduplication > 0;
  expect([A, B, C].map(hasLost)).toEqual([true, true, false]);
  expect(node.accepts(keyed(A))).toBe(true);
});

test.each([BUDGET, Infinity])(
  "a leader with a budget of %d bytes lifts a cap that an earlier leader has set",
  (bytesMax) => {
    const node = new Node(bytesMax);
    const log = node.logOf(A);
    const cap = { isCapped: true, evictBytes: 0 };
    log.write(encoded((writer, id: QueueId) => encodeLimitMemory(writer, id, cap), A));
    const isCapped = () => log.machine.jobs.memory().some((queue) => queue.isCapped);
    expect(isCapped()).toBe(true);
    node.pass();
    expect(isCapped()).toBe(false);
  },
);
