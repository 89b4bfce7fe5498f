/** Tests that delays and leases of 1 ms, the shortest possible, are not treated as zero. */
import { expect, test } from "vitest";
import type { TestCommand } from "../../../test/commands.ts";
import { Driver } from "../../../test/driver.ts";
import { send } from "../../../test/fixtures.ts";
import { queueId } from "../../format/ids.ts";
import type { QueueMachine } from "../../machine.ts";

const FIFO = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
const SEND_FIFO: TestCommand = {
  op: "sendFifo",
  queue: 1,
  messages: [{ size: 0, group: "a", deduplicationId: "1" }],
};
const RECEIVE = { op: "receive", queue: 1, limit: 1 } as const;

function counts(machine: QueueMachine): unknown {
  const { available, inFlight, delayed } = machine.describe(queueId(1)) ?? {};
  return { available, inFlight, delayed };
}

test.each<[string, object, readonly TestCommand[], "delayed" | "inFlight"]>([
  ["sent with a delay", {}, [send(1, 1, { delayMs: 1 })], "delayed"],
  ["sent to a delay queue", { delayMs: 1 }, [send(1, 1)], "delayed"],
  ["sent to a FIFO delay queue", { delayMs: 1, fifo: FIFO }, [SEND_FIFO], "delayed"],
  ["received", {}, [send(1, 1), { ...RECEIVE, visibilityMs: 1 }], "inFlight"],
  [
    "received from a FIFO queue",
    { fifo: FIFO },
    [SEND_FIFO, { ...RECEIVE, visibilityMs: 1 }],
    "inFlight",
  ],
  [
    "given a lease extension",
    {},
    [send(1, 1), RECEIVE, { op: "extend", queue: 1, leases: [[1, 1, 1]] }],
    "inFlight",
  ],
  [
    "released with a delay",
    {},
    [send(1, 1), RECEIVE, { op: "release", queue: 1, leases: [[1, 1, 1]] }],
    "delayed",
  ],
  ["failed", {}, [send(1, 1), RECEIVE, { op: "fail", queue: 1, leases: [[1, 1, 1]] }], "delayed"],
])(
  "a message %s with a duration of 1 ms is unavailable until 1 ms later",
  (_, attributes, commands, counter) => {
    const driver = new Driver();
    driver.run([{ op: "create", queue: 1, attributes }, ...commands], 1_000);
    const none = { available: 0, inFlight: 0, delayed: 0 };
    expect(counts(driver.machine)).toEqual({ ...none, [counter]: 1 });
    driver.run([], 1_001);
    expect(counts(driver.machine)).toEqual({ ...none, available: 1 });
  },
);
