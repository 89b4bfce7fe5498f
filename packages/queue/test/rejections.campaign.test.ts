/** Tests the commands that the machine rejects because of a limit, a missing queue or the wrong Raft group. */
import { groupId } from "@kqueuey/base";
import { describe, expect, it, vi } from "vitest";
import { DELIVERY } from "../src/format/transfers/transfer-commands.ts";
import { queueId } from "../src/index.ts";
import { GroupTable } from "../src/state/order/group-table.ts";
import type { TestCommand } from "./commands.ts";
import { Driver } from "./driver.ts";
import { filled, send } from "./fixtures.ts";
import { arriving, deliver } from "./transfer-commands.ts";

const rejected = (reason: string): unknown => [expect.objectContaining({ reason })];

function sendFifo(group: string): TestCommand {
  return { op: "sendFifo", queue: 2, messages: [{ size: 0, group, deduplicationId: "1" }] };
}

describe("the limits of the machine", () => {
  it("at most 100 move tasks run at a time", () => {
    const driver = filled(0);
    const queues = Array.from({ length: 101 }, (_, i) => i + 2);
    driver.run(queues.map((queue) => ({ op: "create", queue, attributes: {} })));
    const move = (queue: number): TestCommand => {
      return { op: "startMove", queue, task: 1, destination: 1 };
    };
    driver.run(queues.slice(0, 99).map(move));
    expect(driver.run([move(101)])).toMatchObject([{ kind: "move" }]);
    expect(driver.run([move(102)])).toEqual(rejected("limit-reached"));
    driver.run([{ op: "cancelMove", queue: 2, task: 1 }]);
    expect(driver.run([move(102)])).toMatchObject([{ kind: "move" }]);
  });

  it("a text map cannot grow beyond 24 KiB through successive updates", () => {
    const driver = filled(0);
    const set = (name: string, kind: "extra" | "tags"): TestCommand => {
      return { op: "set", queue: 1, attributes: {}, [kind]: new Map([[name, "x".repeat(15_000)]]) };
    };
    for (const kind of ["extra", "tags"] as const) {
      expect(driver.run([set("a", kind)])).toMatchObject([{ changed: true }]);
      expect(driver.run([set("b", kind)])).toEqual(rejected("limit-reached"));
    }
  });

  /** The group count is mocked, because creating 16 million groups would take minutes. */
  it("a FIFO queue with the maximum number of groups rejects sends and takes no transferred, dead-lettered or moved messages", () => {
    const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
    const deadLetter = { queueId: queueId(1), group: groupId(0), maximumReceives: 1 };
    const driver = new Driver();
    driver.run([{ op: "create", queue: 1, attributes: { fifo } }], 1_000);
    driver.run([{ op: "create", queue: 2, attributes: { fifo, deadLetter } }]);
    driver.run([sendFifo("a")]);
    const receive: TestCommand = { op: "receive", queue: 2, limit: 1, visibilityMs: 0 };
    const message = arriving(1, { isFifo: true });
    const count = vi.spyOn(GroupTable.prototype, "count", "get").mockReturnValue(0xff_ffff);
    expect(driver.run([sendFifo("b"), deliver(1, message)])).toEqual([
      { kind: "rejected", reason: "limit-reached" },
      { kind: "delivered", results: [DELIVERY.full] },
    ]);
    // Nothing is dead-lettered into the full queue, and a move task to it fails.
    expect(driver.run([receive, receive])).toMatchObject([{ count: 1 }, { count: 1 }]);
    driver.run([{ op: "startMove", queue: 2, task: 1, destination: 1 }]);
    driver.run([], 2_000);
    expect(driver.machine.moveTasks(queueId(2))).toMatchObject([{ failure: "queue-gone" }]);
    count.mockReturnValue(0xff_fffe);
    expect(driver.run([sendFifo("b"), deliver(2, message), receive])).toMatchObject([
      { kind: "sent" },
      { results: [DELIVERY.stored] },
      { kind: "granted", count: 0 },
    ]);
    expect(driver.machine.available(queueId(1))).toBe(2);
    count.mockRestore();
  });
});

describe("misdirected commands", () => {
  it("commands for a missing queue are rejected", () => {
    const commands: readonly TestCommand[] = [
      send(99, 1),
      { op: "sendFifo", queue: 99, messages: [{ size: 1, group: "a", deduplicationId: "1" }] },
      { op: "receive", queue: 99, limit: 1 },
      { op: "tombstone", queue: 99, leases: [[1, 1]] },
      { op: "set", queue: 99, attributes: {} },
      { op: "purge", queue: 99 },
      { op: "startMove", queue: 99, task: 1 },
      { op: "cancelMove", queue: 99, task: 1 },
    ];
    const missing = { kind: "rejected", reason: "queue-not-found" };
    expect(new Driver().run(commands)).toEqual(commands.map(() => missing));
  });

  it("catalogue commands are rejected outside Raft group 0", () => {
    const driver = new Driver(groupId(1));
    const commands: readonly TestCommand[] = [
      { op: "reserve", name: "orders" },
      { op: "confirm", queue: 1 },
      { op: "mark", queue: 1 },
      { op: "forget", queue: 1 },
    ];
    const outcomes = driver.run(commands, 1_000);
    expect(outcomes).toEqual(commands.flatMap(() => rejected("wrong-group")));
    expect(driver.machine.chainHash).toBe("11e94d045a31d1b5");
  });
});
