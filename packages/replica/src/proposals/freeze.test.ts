/** Tests how a leader queues commands during a backup's hold. */
import { logIndex, monotonic } from "@kqueuey/base";
import { COMMAND, endHoldCommand, holdCommand } from "@kqueuey/queue";
import { describe, expect, test, vi } from "vitest";
import { Hold } from "./freeze.ts";

const { hold: HOLD, endHold: END, send: SEND, tombstone: ACK } = COMMAND;

/** A hold that began at time 1,000 after one send, and the kinds of the commands in the leader's entries. */
function holding() {
  const log = { entries: [] as number[][], open: [] as number[] };
  const hold = new Hold({
    add: (command) => log.open.push(command[0] ?? 0),
    flush: () => {
      if (log.open.length > 0) log.entries.push(log.open.splice(0));
    },
    nowMs: () => monotonic(1_000),
  });
  const propose = (command: Uint8Array): void => hold.propose(command, 1, undefined);
  propose(Uint8Array.of(SEND));
  propose(holdCommand(7, 250));
  return { hold, log, propose };
}

describe("Hold", () => {
  test("commands are copied during a hold, and follow its end in their order", () => {
    const { hold, log, propose } = holding();
    const reused = Uint8Array.of(SEND);
    propose(reused);
    propose(reused.fill(ACK));
    expect(hold.queuedBytes).toBe(2);
    propose(endHoldCommand(7, logIndex(1)));
    expect(log).toEqual({ entries: [[SEND, HOLD], [END]], open: [SEND, ACK] });
    expect([hold.isActive, hold.queuedBytes]).toEqual([false, 0]);
  });

  test("a hold expires after its patience, and a late end still gets an entry of its own", () => {
    const { hold, log, propose } = holding();
    propose(Uint8Array.of(ACK));
    hold.tick(monotonic(1_249));
    expect(log.open).toEqual([]);
    hold.tick(monotonic(1_250));
    propose(endHoldCommand(7, logIndex(1)));
    expect(log.entries).toEqual([[SEND, HOLD], [ACK], [END]]);
  });

  test("the hold and the end of another attempt wait for the current hold", () => {
    const { hold, log, propose } = holding();
    propose(endHoldCommand(6, logIndex(1)));
    propose(holdCommand(8, 250));
    propose(Uint8Array.of(ACK));
    expect(log.entries).toHaveLength(1);
    propose(endHoldCommand(7, logIndex(1)));
    expect(log).toEqual({ entries: [[SEND, HOLD], [END], [END], [HOLD]], open: [] });
    expect(hold.isActive).toBe(true);
  });

  test("a step-down fails the queued commands", () => {
    const { hold, log } = holding();
    const lost = vi.fn();
    hold.propose(Uint8Array.of(ACK), 1, { settled: () => undefined, lost });
    hold.loseAll();
    expect(lost).toHaveBeenCalledOnce();
    expect(log.open).toEqual([]);
  });
});
