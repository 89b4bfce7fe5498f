/** Tests how a leader queues commands during a backup's freeze. */
import { logIndex, monotonic } from "@kqueuey/base";
import { COMMAND, endFreezeCommand, freezeCommand } from "@kqueuey/queue";
import { describe, expect, test, vi } from "vitest";
import { Freeze } from "./freeze.ts";

const [FREEZE, END] = [COMMAND.freeze, COMMAND.endFreeze];
const { send: SEND, tombstone: ACK } = COMMAND;

/** A freeze that began at time 1,000 after one send, and the kinds of the commands in the leader's entries. */
function frozen() {
  const log = { entries: [] as number[][], open: [] as number[] };
  const freeze = new Freeze({
    add: (command) => log.open.push(command[0] ?? 0),
    flush: () => {
      if (log.open.length > 0) log.entries.push(log.open.splice(0));
    },
    nowMs: () => monotonic(1_000),
  });
  const propose = (command: Uint8Array): void => freeze.propose(command, 1, undefined);
  propose(Uint8Array.of(SEND));
  propose(freezeCommand(7, 250));
  return { freeze, log, propose };
}

describe("Freeze", () => {
  test("commands are copied during a freeze, and follow its end in their order", () => {
    const { freeze, log, propose } = frozen();
    const reused = Uint8Array.of(SEND);
    propose(reused);
    propose(reused.fill(ACK));
    expect(freeze.queuedBytes).toBe(2);
    propose(endFreezeCommand(7, logIndex(1)));
    expect(log).toEqual({ entries: [[SEND, FREEZE], [END]], open: [SEND, ACK] });
    expect([freeze.isActive, freeze.queuedBytes]).toEqual([false, 0]);
  });

  test("a freeze expires after its patience, and a late end still gets an entry of its own", () => {
    const { freeze, log, propose } = frozen();
    propose(Uint8Array.of(ACK));
    freeze.tick(monotonic(1_249));
    expect(log.open).toEqual([]);
    freeze.tick(monotonic(1_250));
    propose(endFreezeCommand(7, logIndex(1)));
    expect(log.entries).toEqual([[SEND, FREEZE], [ACK], [END]]);
  });

  test("the freeze and the end of another attempt wait for the current freeze", () => {
    const { freeze, log, propose } = frozen();
    propose(endFreezeCommand(6, logIndex(1)));
    propose(freezeCommand(8, 250));
    propose(Uint8Array.of(ACK));
    expect(log.entries).toHaveLength(1);
    propose(endFreezeCommand(7, logIndex(1)));
    expect(log).toEqual({ entries: [[SEND, FREEZE], [END], [END], [FREEZE]], open: [] });
    expect(freeze.isActive).toBe(true);
  });

  test("a step-down fails the queued commands", () => {
    const { freeze, log } = frozen();
    const lost = vi.fn();
    freeze.propose(Uint8Array.of(ACK), 1, { settled: () => undefined, lost });
    freeze.loseAll();
    expect(lost).toHaveBeenCalledOnce();
    expect(log.open).toEqual([]);
  });
});
