/** Tests the history of finished messages: pinned bodies, checkpoints, expiry and the size limits. */
import { crc32 } from "node:zlib";
import { ByteWriter, encodeUtf8, logIndex, must, wallTime } from "@kqueuey/base";
import { expect, test } from "vitest";
import { HISTORY_BYTES_MAX } from "../src/apply/history/recording.ts";
import { encodePlainRecord, plainRecordHead } from "../src/format/messages/body-record.ts";
import {
  attemptKeyBytes,
  encodeReceive,
  encodeStoreExcerpts,
  NO_REQUEST_ID,
  queueId,
  readExcerpt,
  sequence,
  withoutWorker,
  workerOfReceive,
} from "../src/index.ts";
import type { TestLease } from "./commands.ts";
import {
  checkpoint,
  type Driver,
  entryOf,
  restore,
  restored,
  resumed,
  type UnitStore,
} from "./driver.ts";
import { encodeJobCommand, JobDriver } from "./job-driver.ts";

const WORKER = { text: "mailer", isName: true };

class Level6Driver extends JobDriver {
  protected static override readonly level: number = 6;
}

class Level9Driver extends JobDriver {
  protected static override readonly level: number = 9;
}

function start(queues = 1, Machine = JobDriver): JobDriver {
  const driver = new Machine(...Array.from({ length: queues }, () => ({})));
  for (let queue = 1; queue <= queues; queue++) setPeriod(driver, 8_000, queue);
  return driver;
}

function setPeriod(driver: Driver, historyMs: number, queue = 1): void {
  driver.run([{ op: "set", queue, attributes: { jobs: { historyMs } } }]);
}

function encoded(write: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter();
  write(writer);
  return writer.take();
}

function receive(options: Partial<Parameters<typeof encodeReceive>[1]>): Uint8Array {
  const command = { requestId: NO_REQUEST_ID, queueId: queueId(1), limit: 1, maxBytes: 1_000 };
  return encoded((writer) => encodeReceive(writer, { ...command, ...options }));
}

function finish(driver: JobDriver, count: number, queue = 1): void {
  driver.job({ op: "sendJobs", queue, messages: Array.from({ length: count }, () => ({})) });
  driver.run([{ op: "tombstone", queue, leases: driver.lease(count, queue) }]);
}

const RECORD = encoded((writer) =>
  encodePlainRecord(
    writer,
    plainRecordHead(wallTime(7), "", crc32),
    encodeUtf8("x".repeat(300)),
    crc32,
  ),
);

/** Does what the leader does, and returns the entries that it has applied. */
function copyExcerpts(driver: Driver, record = RECORD): Uint8Array[] {
  return driver.machine.history.pendingBodies().batches.map((batch) => {
    const records = batch.refs.map(() => record);
    const entry = entryOf(
      encoded((writer) => encodeStoreExcerpts(writer, batch, records)),
      driver.timeMs,
    );
    driver.apply(entry);
    return entry;
  });
}

function read({ machine }: Driver, queue = 1) {
  const query = { queueId: queueId(queue), before: 0, limit: 10, id: undefined };
  return must(machine.history.read(query, machine.now), "the queue");
}

function liveBodies({ machine, bodies }: Driver): { visited: number; isCounted: boolean } {
  let visited = 0;
  machine.visitLiveBodies({ from: logIndex(0), upTo: machine.appliedIndex }, () => {
    visited += 1;
  });
  return { visited, isCounted: [...bodies.values()].some((count) => count !== 0) };
}

test("a finished message keeps its body until its excerpt is stored, also after a restart", () => {
  const original = start();
  finish(original, 3);
  for (const driver of [original, resumed(original)]) {
    expect(liveBodies(driver)).toEqual({ visited: 3, isCounted: true });
    copyExcerpts(driver);
    expect(liveBodies(driver)).toEqual({ visited: 0, isCounted: false });
    expect(driver.machine.stateHash()).toBe(original.machine.stateHash());
  }
  const excerpt = read(original).records[0]?.excerpt;
  const body = encodeUtf8("x".repeat(256));
  expect(excerpt instanceof Uint8Array && readExcerpt(excerpt)).toEqual({
    sentAtMs: 7,
    bodyLength: 300,
    body,
  });
});

test("excerpts that arrive twice are not given to later records", () => {
  const driver = start();
  finish(driver, 1);
  const [entry] = copyExcerpts(driver);
  finish(driver, 1);
  expect(driver.apply(must(entry, "an entry"))).toMatchObject([{ changed: false }]);
});

test("a lost body leaves an empty excerpt", () => {
  const driver = start();
  finish(driver, 1);
  copyExcerpts(driver, new Uint8Array(0));
  expect(read(resumed(driver)).records).toMatchObject([{ excerpt: new Uint8Array(0) }]);
});

test.for<[string, (driver: JobDriver) => unknown]>([
  ["a purge", (driver) => driver.run([{ op: "purge", queue: 1 }])],
  ["a deletion", (driver) => driver.run([{ op: "delete", queue: 1 }])],
  ["turning the history off", (driver) => setPeriod(driver, 0)],
  ["the end of the period", (driver) => driver.advance(8_000)],
])("%s removes the records from checkpoints and releases their bodies", ([, act]) => {
  const driver = start();
  const store: UnitStore = new Map();
  finish(driver, 300);
  checkpoint(driver.machine, store, { mode: "full" });
  act(driver);
  checkpoint(driver.machine, store, { mode: "changed" });
  expect(restored(store).stateHash()).toBe(driver.machine.stateHash());
  expect(liveBodies(driver)).toEqual({ visited: 0, isCounted: false });
});

test("a longer period does not bring back an expired record", () => {
  const driver = start();
  finish(driver, 1);
  driver.advance(500);
  finish(driver, 1);
  driver.advance(7_500);
  setPeriod(driver, 60_000);
  expect(read(resumed(driver)).records).toMatchObject([{ sequence: 2 }]);
});

test("a replacement that retention removes is recorded in its inherited position, also after a restart", () => {
  const original = start();
  original.run([{ op: "set", queue: 1, attributes: { retentionMs: 2_000 } }]);
  original.send({ slot: "a" }, {});
  original.send({ slot: "a" });
  for (const driver of [original, resumed(original)]) {
    driver.run([], driver.timeMs + 4_000);
    const expired = read(driver).records.filter(({ outcome }) => outcome === "expired");
    expect(expired.toReversed().map(({ originSequence }) => originSequence)).toEqual([3, 2]);
    expect(driver.machine.stateHash()).toBe(original.machine.stateHash());
  }
});

test("the worker of a running message survives a checkpoint", () => {
  const original = start();
  original.send({}, {}, {});
  original.apply(entryOf(receive({ worker: WORKER }), original.timeMs));
  original.leaseOne();
  const driver = resumed(original);
  expect(driver.machine.stateHash()).toBe(original.machine.stateHash());
  driver.run(
    [
      {
        op: "tombstone",
        queue: 1,
        leases: [
          [1, 1],
          [2, 2],
        ],
      },
    ],
    driver.timeMs + 40,
  );
  expect(read(driver).records).toMatchObject([{ worker: "" }, { worker: "mailer", runMs: 40 }]);
});

/** Leases the only message to `WORKER` with the given fencing token, and lets it run for 40 ms. */
function runOnWorker(driver: JobDriver, token: number): TestLease {
  driver.apply(entryOf(receive({ worker: WORKER }), driver.timeMs));
  driver.advance(40);
  return [1, token];
}

function cancel(driver: Driver): void {
  const change = { action: "cancel", message: sequence(1), includesRunning: true } as const;
  driver.apply(
    entryOf(encodeJobCommand({ op: "changeMessage", queue: 1, ...change }), driver.timeMs),
  );
}

test("the runs of a postponed and interrupted message are recorded, also after a restart", () => {
  const original = start();
  original.send({});
  for (const [at, how] of [
    { isPostponed: true },
    { isInterrupted: true },
    { isPostponed: true },
  ].entries())
    original.job({ op: "releaseJobs", queue: 1, lease: runOnWorker(original, at + 1), ...how });
  for (const driver of [original, resumed(original)]) {
    driver.run([], driver.timeMs + 500);
    cancel(driver);
    expect(read(resumed(driver)).records).toMatchObject([
      { receiveCount: 0, postponements: 2, interruptions: 1, runMs: 40, worker: "mailer" },
    ]);
    expect(driver.machine.stateHash()).toBe(original.machine.stateHash());
  }
});

test.for([{ isPostponed: true }, { isInterrupted: true }, { failure: "aborted" }])(
  "a cancelled message that is released with %j keeps the attempt in its record",
  (how) => {
    const driver = start();
    driver.send({});
    const lease = runOnWorker(driver, 1);
    cancel(driver);
    driver.job({ op: "releaseJobs", queue: 1, lease, ...how });
    expect(read(driver).records).toMatchObject([
      { outcome: "cancelled", wasRunning: true, receiveCount: 1, runMs: 40, worker: "mailer" },
    ]);
  },
);

test("a cancelled message that its worker returns unprocessed has no run in its record", () => {
  const driver = start();
  driver.send({});
  const lease = runOnWorker(driver, 1);
  cancel(driver);
  driver.run([{ op: "undelivered", queue: 1, leases: [lease] }]);
  const [record] = read(driver).records;
  expect(record).toMatchObject({ receiveCount: 0, runMs: undefined, worker: "" });
  expect(record?.wasRunning).toBeUndefined();
});

test("a replacement does not inherit the run of a postponed message", () => {
  const driver = start();
  driver.send({ slot: "a" });
  driver.job({ op: "releaseJobs", queue: 1, lease: runOnWorker(driver, 1), isPostponed: true });
  driver.send({ slot: "a" });
  driver.send({ slot: "a" });
  const runs = read(driver).records.map(({ worker, postponements }) => [worker, postponements]);
  expect(runs).toEqual([
    ["", undefined],
    ["mailer", 1],
  ]);
});

test("at level 9, a history records neither postponed runs nor the workers of failed attempts", () => {
  const driver = start(1, Level9Driver);
  driver.send({});
  driver.job({ op: "releaseJobs", queue: 1, lease: runOnWorker(driver, 1), failure: "broken" });
  driver.job({ op: "releaseJobs", queue: 1, lease: runOnWorker(driver, 2), isPostponed: true });
  cancel(driver);
  const [record] = read(driver).records;
  expect(record).toMatchObject({ receiveCount: 1, runMs: undefined, worker: "" });
  expect(record?.postponements).toBeUndefined();
  const times = new Set(record?.job?.attempts.map(({ failedAtMs }) => failedAtMs));
  expect(times.size).toBe(1);
  expect(driver.machine.history.failuresAt(queueId(1), times, driver.machine.now)).toEqual([]);
});

test("removing the worker from a receive leaves its other fields intact", () => {
  const options = { inFlightMax: 5, attemptKey: new Uint8Array(16).fill(9) };
  const command = receive({ worker: WORKER, ...options });
  expect(workerOfReceive(command)).toBe("mailer");
  expect(attemptKeyBytes(command)).toEqual(options.attemptKey);
  expect(withoutWorker(command)).toEqual(receive(options));
});

test("a truncated chunk is refused", () => {
  const driver = start();
  const store: UnitStore = new Map();
  finish(driver, 1);
  checkpoint(driver.machine, store, { mode: "full" });
  const key = Math.max(...store.keys());
  const bytes = must(store.get(key), "the chunk");
  for (let length = 0; length < bytes.length; length++)
    expect(restore(new Map(store).set(key, bytes.slice(0, length)))).toBeTypeOf("string");
});

test("at level 6, busy queues lose their oldest records at the size limits, and a quiet queue loses none", () => {
  const driver = start(4, Level6Driver);
  const fill = (queue: number, thousands: number): void => {
    for (let round = 0; round < thousands; round++) {
      finish(driver, 1_000, queue);
      copyExcerpts(driver);
    }
  };
  finish(driver, 1, 4);
  fill(1, 50);
  expect(read(driver).evicted).toBe(0);
  fill(1, 5);
  const atQueueLimit = read(driver).evicted;
  expect(atQueueLimit).toBeGreaterThan(0);
  expect(read(driver).lostUntilMs).toBeGreaterThan(0);
  fill(2, 30);
  fill(3, 30);
  const evicted = driver.machine.earlyEvictions.history;
  expect(evicted).toBeGreaterThan(atQueueLimit);
  expect([1, 2, 3, 4].map((queue) => read(driver, queue).evicted)).toEqual([evicted, 0, 0, 0]);
  expect(driver.machine.memory().tableBytes).toBeLessThan(2.1 * HISTORY_BYTES_MAX);
});
