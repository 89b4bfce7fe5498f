/** Tests which earlier requests a machine recognises, and for how long. */

import { groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { QueueMachine, queueId } from "../src/index.ts";
import { RequestLedger } from "../src/state/dedup/request-ledger.ts";
import { UnitTracker } from "../src/state/units/units.ts";
import { encodeCommand, keyOf, requestIdOf, type TestCommand } from "./commands.ts";
import { Driver } from "./driver.ts";
import { FIFO, PLAIN, populatedDriver, send } from "./fixtures.ts";

describe("request ids", () => {
  it("the deduplication window shrinks when the size limit is reached, and windowMs reports it", () => {
    let units = 0;
    const ledger = new RequestLedger(new UnitTracker(), () => ++units);
    expect(ledger.windowMs).toBe(60_000);
    const id = new Uint8Array(17).fill(1);
    // The records are large, like those of receives with scattered messages.
    for (let i = 1; i <= 1_200; i++) {
      new DataView(id.buffer).setUint32(1, Math.imul(i, 0x9e3779b1) >>> 0);
      ledger.advance(1_000 + i);
      expect(ledger.find(id)).toBeUndefined();
      ledger.record(id, new Uint8Array(30_000), {
        hasNarrowWindow: true,
        now: 1_000 + i,
      });
    }
    expect(ledger.windowMs).toBeLessThan(2_000);
    expect(ledger.bytes).toBeLessThan(2 * 17 * 1024 * 1024);
    expect(ledger.find(id)?.length).toBe(30_000);
  });
});

describe("recognising retries", () => {
  it("a request id is known from the replicated state at first; a send's id stays known in the archive, also after a restore", () => {
    const driver = new Driver();
    driver.run([{ op: "create", queue: 1, attributes: {} }], 1_000);
    const sent: TestCommand = { ...send(1, 1), id: "sent" };
    const received: TestCommand = { op: "receive", queue: 1, limit: 1, id: "received" };
    const { machine } = driver;
    const summary = { kind: "send", queueId: queueId(1) } as const;
    const known = (): unknown => {
      const id = requestIdOf("sent");
      return [
        machine.isKnownRequest(encodeCommand(sent)),
        id.kind === "hash" && machine.isKnownRequestHash(id.hash),
        machine.archivedOutcome(encodeCommand(sent), summary) !== undefined,
        machine.grantOfRequest(encodeCommand(received)),
      ];
    };
    expect(known()).toEqual([false, false, false, undefined]);
    driver.run([sent, received]);
    expect(known()).toEqual([true, true, false, { first: 1, count: 1 }]);
    expect(machine.isKnownRequest(encodeCommand(send(1, 1)))).toBe(false);
    for (let minute = 1; minute <= 4; minute++) driver.run([], 1_000 + minute * 60_000);
    expect(known()).toEqual([false, true, true, undefined]);
    expect(machine.archivedOutcome(encodeCommand(sent), summary)).toMatchObject({
      kind: "sent",
      firstSequence: 1,
    });
    expect(machine.archivedOutcome(encodeCommand(send(1, 1)), summary)).toBeUndefined();
    const other = new QueueMachine({ group: groupId(0) });
    const periods = [...machine.archivedPeriods()];
    expect(periods.length).toBeGreaterThan(0);
    for (const period of periods) expect(other.restorePeriod(period)).toBe(true);
    expect(other.archivedOutcome(encodeCommand(sent), summary)).toMatchObject({ kind: "sent" });
  });

  it("archivedOutcome recognises a retry whose request id the next entry could drop from the replicated state", () => {
    const driver = new Driver();
    driver.run([{ op: "create", queue: 1, attributes: {} }], 1_000);
    const sent: TestCommand = { ...send(1, 1), id: "sent" };
    driver.run([sent], 50_000);
    driver.run([], 60_000);
    driver.run([], 119_999);
    const summary = { kind: "send", queueId: queueId(1) } as const;
    // Act like a leader, which proposes the command only if it has no archived outcome.
    const outcome = driver.machine.archivedOutcome(encodeCommand(sent), summary);
    if (outcome === undefined) driver.run([sent], 120_000);
    expect(driver.machine.available(queueId(1))).toBe(1);
  });

  it("a FIFO receive attempt is known for five minutes", () => {
    const driver = populatedDriver();
    const { machine } = driver;
    const knows = (attempt: string): boolean =>
      machine.isKnownAttempt(queueId(FIFO), keyOf(attempt));
    driver.run([{ op: "receive", queue: FIFO, limit: 1, attempt: "one" }]);
    expect([knows("one"), knows("two")]).toEqual([true, false]);
    expect(machine.isKnownAttempt(queueId(PLAIN), keyOf("one"))).toBe(false);
    driver.run([], driver.timeMs + 300_000);
    expect(knows("one")).toBe(false);
  });
});
