/**
 * Tests that every state change marks the affected units (the separately stored parts of the state), so that
 * incremental checkpoints restore the exact state.
 */
import { groupId } from "@kqueuey/base";
import { expect, it } from "vitest";
import type { TestCommand, TestLease } from "../../../test/commands.ts";
import { checkpoint, type Driver, restore, type UnitStore } from "../../../test/driver.ts";
import {
  EMPTY,
  FAIR,
  FIFO,
  FULL,
  HOUR,
  leasesOf,
  MOVED,
  OUTBOX,
  PLAIN,
  populatedDriver,
  send,
} from "../../../test/fixtures.ts";
import {
  arriving,
  deliver,
  itemsOf,
  recall,
  settle,
  ship,
} from "../../../test/transfer-commands.ts";
import { queueId } from "../../format/ids.ts";
import type { QueueMachine } from "../../machine.ts";

/** Takes a full checkpoint. The returned function takes an incremental one and verifies the restored state. */
function trackCheckpoints(machine: QueueMachine): (what: string) => void {
  const store: UnitStore = new Map();
  checkpoint(machine, store, { mode: "full" });
  return (what) => {
    checkpoint(machine, store, { mode: "changed" });
    const copy = restore(store);
    const state = typeof copy === "string" ? copy : copy.stateHash();
    expect([what, state]).toEqual([what, machine.stateHash()]);
  };
}

function expectWritten(driver: Driver, commands: readonly TestCommand[]): void {
  const expectRestorable = trackCheckpoints(driver.machine);
  for (const command of commands) {
    expect(driver.run([command])).not.toMatchObject([{ kind: "rejected" }]);
    expectRestorable(command.op);
  }
}

it("an incremental checkpoint includes added, received, moved and purged messages", () => {
  const fifo = [{ size: 1, group: "new", deduplicationId: "new" }];
  expectWritten(populatedDriver(), [
    ...[send(PLAIN, 1), send(PLAIN, 1, { delayMs: 5 }), send(FAIR, 1, { group: "a" })],
    ...[send(FAIR, 1, { group: "new" }), send(FULL, 1), send(EMPTY, 1)],
    { op: "sendFifo", queue: FIFO, messages: fifo },
    ...[PLAIN, FAIR, FIFO].map((queue) => ({ op: "receive", queue, limit: 1 }) as const),
    { op: "receive", queue: FIFO, limit: 1, attempt: "new" },
    deliver(1, arriving(PLAIN, { receiveCount: 1, failure: "why" })),
    deliver(2, arriving(FIFO, { isFifo: true, group: "moved" })),
    ...[ship(1, itemsOf(OUTBOX, 9, 1, 2)), settle(1, 0, 1), recall(itemsOf(OUTBOX, 9, 2))],
    ...[PLAIN, FAIR, FIFO].map((queue) => ({ op: "purge", queue }) as const),
  ]);
});

it.each(["tombstone", "extend", "release", "undelivered", "fail"] as const)(
  "an incremental checkpoint includes the effect of %s on a lease",
  (op) => {
    for (const queue of [PLAIN, FAIR, FIFO, FULL]) {
      const driver = populatedDriver();
      const leases = leasesOf(driver, queue, 2, HOUR).map(([message, token]): TestLease => {
        return [message, token, 5_000];
      });
      expectWritten(
        driver,
        leases.map((lease) => ({ op, queue, leases: [lease] })),
      );
    }
  },
);

it("an incremental checkpoint includes the effects of administrative commands", () => {
  const deadLetter = { queueId: queueId(9), group: groupId(7), maximumReceives: 2 };
  expectWritten(populatedDriver(), [
    { op: "cancelMove", queue: MOVED, task: 2 },
    { op: "startMove", queue: MOVED, task: 3, destination: 5 },
    { op: "set", queue: PLAIN, attributes: { delayMs: 5, deadLetter } },
    { op: "set", queue: FIFO, attributes: { delayMs: 5 } },
    { op: "reserve", name: "orders" },
    { op: "confirm", queue: 1 },
    { op: "mark", queue: 1 },
    { op: "forget", queue: 1 },
    { ...send(PLAIN, 1), id: "a" },
    { op: "create", queue: 20, attributes: {} },
    { op: "init", secret: 1 },
    { op: "raise", level: 2 },
    ...[PLAIN, FAIR, FIFO, MOVED].map((queue) => ({ op: "delete", queue }) as const),
  ]);
});

it("an incremental checkpoint includes time-driven changes", () => {
  const driver = populatedDriver();
  const expectRestorable = trackCheckpoints(driver.machine);
  // At these times move tasks take steps, leases and delays expire, and finally retention deletes the rest.
  for (const timeMs of [4_000, 5_000, 2 * HOUR, 100 * HOUR]) {
    driver.run([], timeMs);
    expectRestorable(`${timeMs}`);
  }
});
