/** Tests `explain`: counting the messages ahead, the in-flight limit, and finding moved messages by id. */
import { groupId, must, NODE_CAPS } from "@kqueuey/base";
import { expect, onTestFinished, test, vi } from "vitest";
import { Driver, driverAtLevel } from "../../../test/driver.ts";
import { leasesOf, send } from "../../../test/fixtures.ts";
import { arriving, deliver } from "../../../test/transfer-commands.ts";
import {
  appendMessage,
  detach,
  openPage,
  putLeased,
  putReady,
} from "../../apply/messages/state-transitions.ts";
import { joinTenant } from "../../apply/order/fair.ts";
import { joinGroup } from "../../apply/order/fifo.ts";
import { queueId, sequence } from "../../format/ids.ts";
import { messageId } from "../../format/messages/message-id.ts";
import { messageIdBytes } from "../../format/messages/message-id-inverse.ts";
import { Core } from "../../state/core.ts";
import { FifoState } from "../../state/order/fifo-state.ts";
import { Page } from "../../state/pages/page.ts";
import { QueueState } from "../../state/queue.ts";
import { explain, type SearchProgress } from "./explain-view.ts";

const FIFO = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
const QUEUE = queueId(1);
const LAST = 10_002;

function idOf(secret: Uint8Array, n: number, queue = QUEUE): Uint8Array {
  return must(messageIdBytes(messageId(secret, queue, sequence(n))), "an id");
}

test.each<[string, (n: number) => string]>([
  ["messages of the same group", () => "a"],
  ["groups", (n) => `${n}`],
])(
  "when more than 10,000 %s are ahead of a FIFO message, explain caps the reported count at 10,000",
  (_, groupOf) => {
    const driver = new Driver();
    driver.run([
      { op: "init", secret: 1 },
      { op: "create", queue: QUEUE, attributes: { fifo: FIFO } },
    ]);
    for (let from = 1; from <= LAST; from += 1_000) {
      const messages = Array.from({ length: Math.min(1_000, LAST + 1 - from) }, (__, i) => {
        return { size: 0, group: groupOf(from + i), deduplicationId: `${from + i}` };
      });
      driver.run([{ op: "sendFifo", queue: QUEUE, messages }]);
    }
    const { machine } = driver;
    const secret = must(machine.secret, "a secret");
    const ahead = [1, 2, 10_000, 10_001, LAST].map((n) => {
      return machine.explain(QUEUE, idOf(secret, n))?.ahead;
    });
    expect(ahead).toEqual([0, 1, 9_999, 10_000, 10_000]);
  },
);

test.each([10, 11])(
  "at level %d, the number of messages ahead matches the delivery order beside a busy group",
  (level) => {
    const driver = driverAtLevel(level);
    const fairness = { inFlightMin: 2, inFlightPercent: 50 };
    driver.run([
      { op: "init", secret: 1 },
      { op: "create", queue: QUEUE, attributes: { fairness } },
      send(QUEUE, 20, { group: "noisy" }),
      { op: "receive", queue: QUEUE, limit: 4 },
      { op: "release", queue: QUEUE, leases: [[1, 1, 0]] },
      send(QUEUE, 3, { group: "quiet" }),
      // These fill whole pages with ungrouped messages.
      send(QUEUE, 600),
      send(QUEUE, 2, { group: "noisy" }),
    ]);
    const { machine } = driver;
    const secret = must(machine.secret, "a secret");
    const next = machine.peek(QUEUE, { order: "next", after: 0, limit: 1_000 })?.messages ?? [];
    expect(next.length).toBe(622);
    expect(next[0]?.sequence).toBe(24);
    const ahead = next.map(
      (message) => machine.explain(QUEUE, idOf(secret, message.sequence))?.ahead,
    );
    expect(ahead).toEqual(next.map((_, index) => index));
    const { isNoisy, isAheadEstimated = false } = must(
      machine.explain(QUEUE, idOf(secret, 20)),
      "a view",
    );
    expect({ isNoisy, isAheadEstimated }).toEqual({
      isNoisy: level === 10,
      isAheadEstimated: level === 11,
    });
  },
);

test("a lookup that omits the order does not count the messages ahead", () => {
  const driver = new Driver();
  driver.run([
    { op: "init", secret: 1 },
    { op: "create", queue: QUEUE, attributes: {} },
    ...["a", "b"].map((group) => send(QUEUE, 3, { group })),
  ]);
  const id = idOf(must(driver.machine.secret, "a secret"), 3);
  const views = [false, true].map((omitsOrder) =>
    driver.machine.explain(QUEUE, id, { omitsOrder }),
  );
  expect(views.map((view) => [view?.message?.sequence, view?.ahead])).toEqual([
    [3, 4],
    [3, 0],
  ]);
});

test("explain reports a FIFO queue as full at 120,000 in-flight messages", () => {
  const core = new Core(groupId(0));
  const secret = new Uint8Array(32).fill(1);
  core.secret = secret;
  const queue = new QueueState(QUEUE);
  queue.fifo = new FifoState(core, queue.id);
  core.addQueue(queue);
  const page = openPage(core, queue, 1, 0);
  for (let sent = 0; sent < 2; sent++) {
    const position = appendMessage(core, page, { entry: 1, offset: 16, sizeClass: 1 });
    joinGroup(core.pool, page, position, new Uint32Array([1, 0, 0, 0]));
    putReady(core, page, position);
  }
  const isFull = [119_999, 120_000].map((inFlight) => {
    queue.inFlight = inFlight;
    return [1, 2].map((n) => explain(core, QUEUE, idOf(secret, n))?.isFull);
  });
  expect(isFull).toEqual([
    [false, false],
    [true, true],
  ]);
});

test("explain finds moved messages from more origin queues than it inverts the id for", () => {
  const driver = new Driver();
  driver.run([
    { op: "init", secret: 1 },
    { op: "create", queue: QUEUE, attributes: {} },
  ]);
  const messages = Array.from({ length: 500 }, (_, i) => arriving(QUEUE, { originQueue: i + 2 }));
  driver.run([deliver(1, ...messages)]);
  const { machine } = driver;
  const secret = must(machine.secret, "a secret");
  // The queue itself counts towards the 500.
  const isFound = [501, 500, 2].map((source) => {
    return machine.explain(QUEUE, idOf(secret, 1, queueId(source)))?.message !== undefined;
  });
  expect(isFound).toEqual([true, true, true]);
});

test("explain finds a moved message with any sequence number from a deleted origin queue", () => {
  const driver = new Driver();
  // Each restore from a backup makes sequence numbers jump, so such large values occur.
  const sequences = [1, 2 ** 34 + 1, 2 ** 47];
  const messages = sequences.map((originSequence) =>
    arriving(QUEUE, { originQueue: 2, originSequence }),
  );
  driver.run([
    { op: "init", secret: 1 },
    { op: "create", queue: QUEUE, attributes: {} },
    deliver(1, ...messages),
  ]);
  const { machine } = driver;
  const secret = must(machine.secret, "a secret");
  const found = sequences.map((given) => {
    return machine.explain(QUEUE, idOf(secret, given, queueId(2)))?.message?.originSequence;
  });
  expect(found).toEqual(sequences);
});

test("explaining moved messages with groups in their order does not scan the others", () => {
  const driver = new Driver();
  const target = queueId(2);
  driver.run([
    { op: "init", secret: 1 },
    { op: "create", queue: QUEUE, attributes: {} },
    { op: "create", queue: target, attributes: {} },
  ]);
  for (let i = 0; i < 10; i++) driver.run([send(QUEUE, 1_000, { group: "a" })]);
  driver.run([{ op: "startMove", queue: QUEUE, task: 1, destination: target }]);
  for (let i = 0; i < 20; i++) driver.run([], driver.timeMs + 1_000);
  const { machine } = driver;
  const aheadOf = (n: number) =>
    machine.explain(target, idOf(must(machine.secret, "a secret"), n))?.ahead;
  expect(aheadOf(9_000)).toBe(8_999);
  const visits = vi.spyOn(Page.prototype, "state");
  onTestFinished(() => visits.mockRestore());
  expect(aheadOf(9_600)).toBe(9_599);
  expect(visits.mock.calls.length).toBeLessThan(2_000);
  expect(aheadOf(2)).toBe(1);
});

test("explain finds no message before the cluster has a secret", () => {
  const driver = new Driver();
  driver.run([{ op: "create", queue: QUEUE, attributes: {} }, send(QUEUE, 1)]);
  const id = idOf(new Uint8Array(32), 1);
  expect(driver.machine.explain(QUEUE, id)?.message).toBeUndefined();
  expect(driver.machine.explain(queueId(2), id)).toBeUndefined();
});

test("deleted messages use up little of the limit of a search", () => {
  const cap = vi.spyOn(NODE_CAPS, "scannedPositions").mockImplementation((count) => count >= 500);
  onTestFinished(() => cap.mockRestore());
  const driver = new Driver();
  driver.run([
    { op: "init", secret: 1 },
    { op: "create", queue: 1, attributes: {} },
  ]);
  for (let round = 0; round < 4; round++) {
    const origins = Array.from({ length: 512 }, (_, at) => ({
      originQueue: queueId(50),
      originSequence: sequence(round * 512 + at + 1),
    }));
    driver.run([deliver(round + 1, ...origins.map((origin) => arriving(1, origin)))]);
    const leases = leasesOf(driver, 1, 512, 3_600_000).slice(0, -1);
    driver.run([{ op: "tombstone", queue: 1, leases }]);
  }
  const id = idOf(must(driver.machine.secret, "the secret"), 2_048, queueId(50));
  expect(driver.machine.explain(QUEUE, id)?.message?.state).toBe("in-flight");
});

test("the count ahead includes messages that are stored behind a million others", () => {
  const core = new Core(groupId(0));
  const secret = new Uint8Array(32).fill(1);
  core.secret = secret;
  const queue = new QueueState(QUEUE);
  queue.attributes = { ...queue.attributes, fairness: { inFlightMin: 1, inFlightPercent: 1 } };
  core.addQueue(queue);
  for (let sent = 0; sent < 1_010_003; sent++) {
    const page = openPage(core, queue, 512, 0);
    const position = appendMessage(core, page, { entry: 1, offset: 16, sizeClass: 1 });
    joinTenant(core, page, position, new Uint32Array([sent < 1_010_000 ? 1 : 2, 0, 0, 0]));
    putReady(core, page, position);
  }
  // One lease makes the large group noisy, so the last three messages come first.
  const page = must(queue.find(1), "the first page");
  core.pool.ensureLeasePlane(page);
  detach(core, page, 0);
  page.setLease(0, { token: 1, leaseMs: 1_000, firstReceived: 1, count: 1 });
  putLeased(core, page, 0, 1_000);
  const ahead = [2, 1_010_003].map((n) => explain(core, QUEUE, idOf(secret, n))?.ahead);
  expect(ahead).toEqual([3, 2]);
});

test("a search continues where it gave up, although pages were freed and added meanwhile", () => {
  const cap = vi.spyOn(NODE_CAPS, "scannedPositions").mockImplementation((count) => count >= 1);
  onTestFinished(() => cap.mockRestore());
  const driver = new Driver();
  driver.run([
    { op: "init", secret: 1 },
    { op: "create", queue: 1, attributes: {} },
  ]);
  const addPage = (page: number): void => {
    const messages = Array.from({ length: 512 }, (_, at) =>
      arriving(1, { originQueue: queueId(50), originSequence: sequence(page * 512 + at + 1) }),
    );
    driver.run([deliver(page + 1, ...messages)]);
  };
  for (const page of [0, 1, 2]) addPage(page);
  const searches = [513, 1_536, 2_048, 2_049].map((n) => {
    const id = idOf(must(driver.machine.secret, "the secret"), n, queueId(50));
    const progress: SearchProgress = { positions: new Map() };
    return () => driver.machine.explain(QUEUE, id, { progress });
  });
  for (const next of searches) expect(next()?.isPartial).toBe(true);
  driver.run([{ op: "tombstone", queue: 1, leases: leasesOf(driver, 1, 512, 1_000) }]);
  addPage(3);
  const found = searches.map((next) => {
    let view = next();
    for (let left = 20; left > 0 && view?.isPartial; left--) view = next();
    return view?.isPartial ?? view?.message?.originSequence;
  });
  expect(found).toEqual([513, 1_536, 2_048, undefined]);
});
