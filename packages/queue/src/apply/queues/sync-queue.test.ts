/** Tests queues in data groups: their definitions in group 0, and how a data group applies the versions. */

import { clusterTime, groupId, logIndex, must, wallTime } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { confirmSync, encoded, syncQueue } from "../../../test/group-commands.ts";
import { encodeJobCommand } from "../../../test/job-driver.ts";
import { dropSchedules } from "../../../test/schedule-commands.ts";
import { NO_REQUEST_ID, type SetQueueCommand } from "../../format/commands/command.ts";
import * as encoders from "../../format/commands/command-encoders.ts";
import type { Outcome } from "../../format/commands/outcome.ts";
import { commandVersion } from "../../format/entries/command-spec.ts";
import { validateCommand } from "../../format/entries/command-validation.ts";
import { EntryBuilder } from "../../format/entries/entry.ts";
import { queueId } from "../../format/ids.ts";
import { DELETED_QUEUES_MAX, LEVEL_MAX } from "../../format/limits.ts";
import { DEFAULT_ATTRIBUTES, type QueueAttributes } from "../../format/queues/attributes.ts";
import { QueueMachine } from "../../machine.ts";

const Q = queueId(1);
const TARGET = { requestId: NO_REQUEST_ID, queueId: Q };
const TEXTS = { extra: new Map<string, string>(), tags: new Map<string, string>() };

/** A Raft group. */
class Group {
  machine: QueueMachine;
  readonly #id: number;
  #index = 0;

  constructor(id: number, level: number = LEVEL_MAX) {
    this.#id = id;
    this.machine = new QueueMachine({ group: groupId(id) });
    this.write(encoded((to) => encoders.encodeRaiseLevel(to, { ...TARGET, level })));
  }

  /** Applies one entry and returns the outcome of its last command. */
  write(...commands: readonly Uint8Array[]): Outcome | undefined {
    const builder = new EntryBuilder();
    for (const command of commands) builder.append(command, 1);
    const data = builder.finish({ clusterTimeMs: clusterTime(5), wallTimeMs: wallTime(7) });
    const outcomes: Outcome[] = [];
    this.#index += 1;
    this.machine.apply(logIndex(this.#index), data, { outcome: (_, each) => outcomes.push(each) });
    return outcomes.at(-1);
  }

  /** Replaces the machine with one that is loaded from its checkpoint. */
  restart(): void {
    const loaded = new QueueMachine({ group: groupId(this.#id) });
    this.machine.beginCheckpoint("full");
    for (const { key, bytes } of this.machine.nextCheckpointUnits(1_000_000).units) {
      expect(loaded.loadUnit(key, bytes)).toBeUndefined();
    }
    this.machine.endCheckpoint(true);
    expect(loaded.finishLoad()).toBeUndefined();
    expect(loaded.stateHash()).toBe(this.machine.stateHash());
    this.machine = loaded;
  }
}

function reserve(name: string, groups: number[], more: Partial<QueueAttributes> = {}): Uint8Array {
  const attributes = { ...DEFAULT_ATTRIBUTES, ...more };
  const where = { group: groupId(0), candidates: groups.map(groupId) };
  const command = { ...TARGET, ...TEXTS, ...where, name, attributes };
  return encoded((to) => encoders.encodeReserveQueue(to, command));
}

function set(changes: Partial<SetQueueCommand>): Uint8Array {
  const command = { ...TARGET, ...TEXTS, attributes: {}, ...changes };
  return encoded((to) => encoders.encodeSetQueue(to, command));
}

const CREATION = { ...TARGET, ...TEXTS, name: "a", placement: 1, attributes: DEFAULT_ATTRIBUTES };
const CREATE = encoded((to) => encoders.encodeCreateQueue(to, CREATION));
const PURGE = encoded((to) => encoders.encodePurgeQueue(to, { ...TARGET, intervalMs: 60_000 }));
const MARK = encoded((to) => encoders.encodeMarkDeleting(to, TARGET));
const BODIES = { bodies: Uint8Array.of(1), lengths: Uint32Array.of(1) };
const SEND = encoded((to) =>
  encoders.encodePackedSend(
    to,
    { ...TARGET, ...BODIES, sentAtMs: wallTime(1), sender: "" },
    () => 0,
  ),
);

function rejected(reason: string): unknown {
  return { kind: "rejected", reason };
}

describe("group 0", () => {
  function withQueue(): Group {
    const group = new Group(0);
    group.write(reserve("a", [1]), CREATE, confirmSync(1, 1));
    return group;
  }

  test("concurrent reservations go to the candidates with the fewest queues", () => {
    const group = new Group(0);
    const names = ["a", "b", "c", "d", "e"];
    group.write(...names.map((name) => reserve(name, [3, 1, 2])));
    expect(names.map((name) => group.machine.findQueue(name)?.group)).toEqual([3, 1, 2, 3, 1]);
  });

  test("the dead-letter queue's group wins a tie, but not against an emptier group", () => {
    const group = new Group(0);
    const deadLetter = { queueId: queueId(9), group: groupId(2), maximumReceives: 1 };
    expect(group.write(reserve("a", [1, 2, 3], { deadLetter }))).toMatchObject({ group: 2 });
    expect(group.write(reserve("b", [1, 2, 3], { deadLetter }))).toMatchObject({ group: 1 });
  });

  test("a name becomes active and free again only when the data group has confirmed it", () => {
    const group = new Group(0);
    const stateAfter = (...commands: Uint8Array[]): unknown => {
      group.write(...commands);
      group.restart();
      return group.machine.findQueue("a")?.state;
    };
    const confirm = encoded((to) => encoders.encodeConfirmQueue(to, TARGET));
    const forget = encoded((to) => encoders.encodeForgetQueue(to, TARGET));
    expect(stateAfter(reserve("a", [1]), CREATE, confirm)).toBe("reserved");
    expect(group.machine.remoteQueues.syncCommand(Q)?.createdBelow).toBe(1);
    expect(stateAfter(confirmSync(1, 1))).toBe("active");
    expect(group.machine.remoteQueues.syncCommand(Q)?.createdBelow).toBe(2);
    expect(stateAfter(PURGE, MARK, forget, confirmSync(1, 2))).toBe("deleting");
    expect(stateAfter(confirmSync(1, 3))).toBeUndefined();
    expect(group.machine.remoteQueues.counts.size).toBe(0);
    expect(group.write(CREATE)).toEqual(rejected("queue-deleted"));
  });

  test("a queue in a data group has attributes here, but takes no messages and is in no statistics", () => {
    const group = withQueue();
    group.write(set({ attributes: { delayMs: 5 }, extra: new Map([["Policy", "{}"]]) }));
    expect(group.machine.attributes(Q)?.delayMs).toBe(5);
    expect(group.machine.extraAttribute(Q, "Policy")).toBe("{}");
    expect(group.write(SEND)).toEqual(rejected("queue-not-found"));
    expect([...group.machine.stats(), ...group.machine.queueIds()]).toEqual([]);
  });

  test("each change raises the version, and a rejected change does not", () => {
    const group = withQueue();
    const pause = set({ isPaused: true });
    group.write(PURGE, pause);
    group.restart();
    expect(group.write(PURGE)).toEqual(rejected("purged-recently"));
    expect(group.write(pause)).toEqual(rejected("not-as-expected"));
    expect(group.write(confirmSync(1, 4))).toEqual(rejected("wrong-state"));
    const { remoteQueues } = group.machine;
    expect(remoteQueues.get(Q)).toMatchObject({ version: 3, definition: { purges: 1 } });
    expect(remoteQueues.unconfirmed).toEqual(new Map([[1, new Set([Q])]]));
    expect(remoteQueues.paused).toEqual(new Map([[Q, 7]]));
  });

  test("only candidates and pause flags need entry version 4", () => {
    const commands = [reserve("a", []), reserve("a", [1]), set({}), set({ isPaused: false })];
    expect(commands.map(commandVersion)).toEqual([1, 4, 1, 4]);
    expect(validateCommand(reserve("a", [0])).ok).toBe(false);
  });
});

describe("a data group", () => {
  const delayed = (delayMs: number) => ({ attributes: { ...DEFAULT_ATTRIBUTES, delayMs } });

  test("a late copy of a purge spares the messages that were sent after it", () => {
    const group = new Group(1);
    group.write(syncQueue(1, 1, {}), SEND, SEND, syncQueue(1, 2, { purges: 1 }), SEND);
    group.restart();
    group.write(syncQueue(1, 1, {}), syncQueue(1, 2, { purges: 1 }));
    expect(group.machine.available(Q)).toBe(1);
  });

  test("a later version does not repeat a purge", () => {
    const group = new Group(1);
    group.write(syncQueue(1, 1, {}), syncQueue(1, 2, { purges: 1 }), SEND);
    group.write(syncQueue(1, 3, { purges: 1 }));
    expect(group.machine.available(Q)).toBe(1);
  });

  test("older attributes and an older pause do not replace newer ones", () => {
    const group = new Group(1);
    group.write(syncQueue(1, 3, delayed(3)));
    const late = group.write(syncQueue(1, 2, { ...delayed(2), pausedAtMs: 1 }));
    expect(late).toMatchObject({ kind: "done", changed: false });
    expect(must(group.machine.attributes(Q), "the queue").delayMs).toBe(3);
    expect(group.machine.isPaused(Q)).toBe(false);
  });

  test("a creation that its deletion has overtaken is rejected", () => {
    const group = new Group(1);
    group.write(syncQueue(1, 2, "deleted"));
    expect(group.write(syncQueue(1, 1, {}))).toEqual(rejected("queue-deleted"));
    expect(group.write(syncQueue(1, 2, "deleted"))).toMatchObject({ kind: "done" });
  });

  test("a late creation is rejected after the deleted id has left the list of recent deletions", () => {
    const group = new Group(1);
    group.write(syncQueue(1, 1, {}, 1));
    for (let id = 1; id <= DELETED_QUEUES_MAX + 1; id++) {
      group.write(syncQueue(id, 2, "deleted", id + 1));
    }
    group.restart();
    expect(group.write(syncQueue(1, 1, {}, 1))).toEqual(rejected("queue-deleted"));
  });
});

test("a data group still knows after a restart that it has handed over a schedule", () => {
  const [metadata, data] = [new Group(0, 3), new Group(1, 3)];
  const raise = (level: number): Uint8Array =>
    encoded((to) => encoders.encodeRaiseLevel(to, { ...TARGET, level }));
  metadata.write(raise(5), reserve("a", [1]), CREATE, confirmSync(1, 1));
  data.write(raise(5), syncQueue(1, 1, {}));
  data.write(
    encodeJobCommand({ op: "putSchedule", queue: 1, name: "n", cron: "", everyMs: 1_000 }),
  );
  for (const group of [metadata, data]) group.write(raise(6));
  expect(metadata.machine.queueMismatch(data.machine)).toBeUndefined();
  data.write(dropSchedules(data.machine.jobs.registry.localSchedules()));
  data.restart();
  expect(metadata.machine.queueMismatch(data.machine)).toBe("q1");
});
