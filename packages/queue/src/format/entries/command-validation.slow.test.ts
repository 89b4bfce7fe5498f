/** Tests command validation, the stability of the command encoding, and the entry builder that batches commands. */
import { crc32 } from "node:zlib";
import { clusterTime, incarnation, LEVEL_MAX, logIndex, nodeId, wallTime } from "@kqueuey/base";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { COMMAND_FORMS } from "../../../test/command-forms.ts";
import {
  encodeCommand,
  keyOf,
  recordBytes,
  sum32,
  type TestCommand,
} from "../../../test/commands.ts";
import { encodeEntry } from "../../../test/driver.ts";
import { GROUP_COMMANDS } from "../../../test/group-commands.ts";
import { encodeJobCommand, JOB_COMMANDS } from "../../../test/job-driver.ts";
import { arriving, deliver, itemsOf, recall, settle } from "../../../test/transfer-commands.ts";
import { attemptKeyBytes, COMMAND, DEAD_LETTER_NOW } from "../commands/command.ts";
import { ENTRY_OPERATIONS_MAX } from "../limits.ts";
import { bodyRecordLength, decodeBodyRecord } from "../messages/body-record.ts";
import { countUndelayedMessages, validateCommand } from "./command-validation.ts";
import {
  EntryBuilder,
  FLAG_MATCH_VECTOR,
  FLAG_WIDE_WINDOW,
  readEntryHeader,
  readMatchVector,
} from "./entry.ts";
import { bodyRecordCrc, bodyRecordsOf, hasUnorderedSend } from "./entry-records.ts";

const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;

const COMMANDS: readonly TestCommand[] = [
  { op: "send", queue: 1, messages: [{ size: 0 }, { size: 100, delayMs: 5 }], id: "request" },
  { op: "receive", queue: 2, limit: 10, visibilityMs: 0 },
  { op: "tombstone", queue: 3, leases: [[1, 1]], id: "request" },
  { op: "extend", queue: 3, leases: [[1, 1, 43_200_000]] },
  { op: "release", queue: 3, leases: [[2 ** 48 - 1, 2 ** 48 - 1, 0]] },
  {
    op: "fail",
    queue: 3,
    leases: [
      [1, 2, DEAD_LETTER_NOW],
      [2, 3, 5],
    ],
  },
  {
    op: "undelivered",
    queue: 2 ** 48 - 1,
    leases: [
      [1, 2],
      [2, 3],
    ],
  },
  { op: "create", queue: 1, attributes: { retentionMs: 1_000 } },
  {
    op: "set",
    queue: 1,
    attributes: { deadLetter: undefined },
    extra: new Map([
      ["Policy", "{}"],
      ["Old", undefined],
    ]),
  },
  { op: "set", queue: 1, attributes: { delayMs: 5 }, expected: new Map([["Policy", "{}"]]) },
  { op: "delete", queue: 1 },
  { op: "purge", queue: 1 },
  { op: "purge", queue: 1, intervalMs: 43_200_000 },
  { op: "reserve", name: "orders" },
  { op: "confirm", queue: 1 },
  { op: "mark", queue: 1 },
  { op: "forget", queue: 1 },
  { op: "init", secret: 1 },
  { op: "raise", level: 2 },
  { op: "startMove", queue: 1, task: 1, destination: 2 ** 48 - 1, perSecond: 100_000 },
  { op: "cancelMove", queue: 1, task: 1 },
  {
    op: "sendFifo",
    queue: 1,
    messages: [{ size: 3, group: "g", deduplicationId: "d" }],
  },
  {
    op: "send",
    queue: 1,
    messages: [
      { size: 3, group: "g" },
      { size: 0, delayMs: 5 },
    ],
  },
  { op: "receive", queue: 1, limit: 3, attempt: "again" },
  { op: "receive", queue: 1, limit: 3, inFlightMax: 70_000, maxBytes: 2 ** 40, id: "request" },
  { op: "extend", queue: 3, leases: [[1, 1, 43_200_000]], revives: true },
];

/** The CRC-32 of each encoded command in `COMMANDS`. */
const CHECKSUMS = `
  send 1cee41e, receive cd9d56d4, tombstone 6076613f, extend cac3156f, release 3c0b727b,
  fail 6ea0ae65, undelivered 7d80036, create 7a7667f9, set fc2874a6, set f1a087f3, delete 41b3ad8,
  purge 7385e828, purge af8fefa6, reserve cec14d5b, confirm 9cb84dc8, mark 71d01a7, forget 7083d357,
  init b6461413, raise 97224e7,
  startMove 518e0e64, cancelMove b86ab8bc, sendFifo ebafd34c, send 555a6ee2, receive 69a2b6f8,
  receive 6b4bacb1, extend 277b964f`;

const TWELVE_HOURS = 43_200_000;

function revived(ms: number): TestCommand {
  return { op: "extend", queue: 1, leases: [[1, 1, ms]], revives: true };
}

function operationsOf(command: TestCommand): number {
  if (command.op === "receive") return command.limit;
  if ("messages" in command) return command.messages.length;
  return "leases" in command ? command.leases.length : 1;
}

/** Encodes a send of one message whose record has `rest` bytes after its prefix. */
function sendOfRecord(rest: number): Uint8Array {
  const whole = encodeCommand({ op: "send", queue: 1, messages: [{ size: 0 }] });
  const record = whole.length - recordBytes(0);
  const bytes = new Uint8Array(record + 8 + rest);
  bytes.set(whole.subarray(0, record));
  const view = new DataView(bytes.buffer);
  view.setUint32(1, bytes.length - 5, true);
  view.setUint32(record, rest, true);
  return bytes;
}

describe("validateCommand", () => {
  it("validation reports the kind, queue, operation count and length of every command kind", () => {
    const kinds = new Set<string>();
    for (const command of COMMANDS) {
      const bytes = encodeCommand(command);
      const valid = validateCommand(bytes);
      if (!valid.ok) throw new Error(`${command.op}: ${valid.error}`);
      expect(valid.length).toBe(bytes.length);
      expect(valid.queueId).toBe("queue" in command ? command.queue : 0);
      expect(valid.operations).toBe(operationsOf(command));
      kinds.add(valid.kind);
    }
    for (const [command, operations] of JOB_COMMANDS) {
      const bytes = encodeJobCommand(command);
      const { op: kind, queue: queueId } = command;
      const { length } = bytes;
      expect(validateCommand(bytes)).toEqual({ ok: true, kind, queueId, operations, length });
      kinds.add(kind);
    }
    for (const bytes of [...GROUP_COMMANDS, ...Object.values(COMMAND_FORMS)]) {
      const valid = validateCommand(bytes);
      expect(valid).toMatchObject({ ok: true, length: bytes.length });
      if (valid.ok) kinds.add(valid.kind);
    }
    expect([...kinds].sort()).toEqual(Object.keys(COMMAND).sort());
    expect(validateCommand(encodeCommand({ op: "receive", queue: 1, limit: 7 }))).toMatchObject({
      operations: 7,
    });
  });

  /** Commands are stored in logs and exchanged in mixed-version clusters, so their encoding must never change. */
  it("the encoding of every command matches its recorded checksum", () => {
    const checksums = COMMANDS.map((command) => {
      return `${command.op} ${crc32(encodeCommand(command)).toString(16)}`;
    });
    expect(checksums).toEqual(CHECKSUMS.trim().split(/,\s+/));
  });

  it("validation rejects every truncated command and every command with an extra byte", () => {
    for (const command of COMMANDS) {
      const bytes = encodeCommand(command);
      for (let length = 0; length < bytes.length; length++) {
        expect(validateCommand(bytes.subarray(0, length)).ok).toBe(false);
      }
      const longer = new Uint8Array([...bytes, 0]);
      new DataView(longer.buffer).setUint32(1, longer.length - 5, true);
      expect(validateCommand(longer).ok).toBe(false);
    }
  });

  it("validation never throws on corrupt bytes", () => {
    fc.assert(
      fc.property(
        fc.constantFrom(...COMMANDS),
        fc.array(fc.tuple(fc.nat(400), fc.nat(255)), { maxLength: 6 }),
        (command, changes) => {
          const bytes = encodeCommand(command);
          for (const [at, value] of changes) bytes[at % bytes.length] = value;
          const valid = validateCommand(bytes);
          if (valid.ok) expect(valid.length).toBeLessThanOrEqual(bytes.length);
        },
      ),
      { numRuns: 500 },
    );
  });

  it.each([
    ["a lease over 12 hours", { op: "extend", queue: 1, leases: [[1, 1, 43_200_001]] }],
    [
      "a visibility timeout over 12 hours",
      { op: "receive", queue: 1, limit: 1, visibilityMs: 43_200_001 },
    ],
    ["a receive limit of 0", { op: "receive", queue: 1, limit: 0 }],
    ["a receive limit over 1,000", { op: "receive", queue: 1, limit: 1_001 }],
    ["a send without messages", { op: "send", queue: 1, messages: [] }],
    [
      "a retention period under one second",
      { op: "create", queue: 1, attributes: { retentionMs: 999 } },
    ],
    ["an extension of an expired lease by over 12 hours", revived(43_200_001)],
    ["a retry delay over 12 hours", { op: "fail", queue: 1, leases: [[1, 1, 43_200_001]] }],
    [
      "a failure reason over 256 bytes",
      { op: "fail", queue: 1, leases: [[1, 1, 0]], failure: "x".repeat(257) },
    ],
    ["a raise to feature level 1", { op: "raise", level: 1 }],
    ["a raise to an unknown feature level", { op: "raise", level: LEVEL_MAX + 1 }],
    ["a move rate over the maximum", { op: "startMove", queue: 1, task: 1, perSecond: 100_001 }],
    ["a tombstone without leases", { op: "tombstone", queue: 1, leases: [] }],
    ["an empty queue name", { op: "reserve", name: "" }],
    ["a queue name of 256 bytes", { op: "reserve", name: "n".repeat(256) }],
    ["a purge interval of 0", { op: "purge", queue: 1, intervalMs: 0 }],
    ["a purge interval over 12 hours", { op: "purge", queue: 1, intervalMs: 43_200_001 }],
    [
      "an oversized text map",
      { op: "set", queue: 1, attributes: {}, extra: new Map([["Policy", "x".repeat(30_000)]]) },
    ],
  ] as const satisfies readonly (readonly [string, TestCommand])[])(
    "validation rejects %s",
    (_what, command) => {
      expect(validateCommand(encodeCommand(command)).ok).toBe(false);
    },
  );

  it.each<[string, TestCommand, number]>([
    [
      "a visibility timeout of 12 hours",
      { op: "receive", queue: 1, limit: 1_000, visibilityMs: TWELVE_HOURS },
      1_000,
    ],
    ["an extension of an expired lease by 12 hours", revived(TWELVE_HOURS), 1],
    ["a retry delay of 12 hours", { op: "fail", queue: 1, leases: [[1, 1, TWELVE_HOURS]] }, 1],
    [
      "a failure reason of 256 bytes",
      { op: "fail", queue: 1, leases: [[1, 1, 0]], failure: "x".repeat(256) },
      1,
    ],
    ["a queue name of 255 bytes", { op: "reserve", name: "n".repeat(255) }, 1],
    ["a purge interval of 1 ms", { op: "purge", queue: 1, intervalMs: 1 }, 1],
    [
      "a send of 1,000 messages",
      { op: "send", queue: 1, messages: Array(1_000).fill({ size: 0 }) },
      1_000,
    ],
    [
      "a release of two leases",
      {
        op: "release",
        queue: 1,
        leases: [
          [1, 1],
          [2, 2],
        ],
      },
      2,
    ],
  ])("validation accepts %s", (_what, command, operations) => {
    expect(validateCommand(encodeCommand(command))).toMatchObject({ ok: true, operations });
  });

  it.each<[string, TestCommand, number, number]>([
    ["a purge with queue id 0", { op: "purge", queue: 1 }, 6, 0],
    ["a reservation with a queue id", { op: "reserve", name: "orders" }, 6, 1],
    ["a delivery with number 0", deliver(1, arriving(1)), 14, 0],
    ["a delivery without messages", deliver(1, arriving(1)), 20, 0],
    ["a delivery with unknown flags", deliver(1, arriving(1)), 22, 9],
    ["a delivery to queue 0", deliver(1, arriving(1)), 23, 0],
    ["a delivery with origin queue 0", deliver(1, arriving(1)), 29, 0],
    ["a delivery with origin sequence 0", deliver(1, arriving(1)), 35, 0],
    ["an unknown delivery result", settle(1, 3), 22, 7],
    ["an unknown reason for a recall", recall(itemsOf(1, 2, 3)), 12, 4],
    ["the reserved kind 15", { op: "init", secret: 1 }, 0, 15],
    ["the reserved request id tag 2", { op: "purge", queue: 1, id: "a" }, 5, 2],
    ["the reserved kind 17", { op: "purge", queue: 1 }, 0, 17],
    ["the reserved kind 18", { op: "purge", queue: 1 }, 0, 18],
    ["an unknown request id tag", { op: "purge", queue: 1 }, 5, 3],
  ])("validation rejects %s", (_what, command, at, value) => {
    const bytes = encodeCommand(command);
    expect(validateCommand(bytes).ok).toBe(true);
    bytes[at] = value;
    expect(validateCommand(bytes).ok).toBe(false);
  });

  it("a text removal is rejected in createQueue and accepted in setQueue", () => {
    const isAccepted = (["create", "set"] as const).map((op) => {
      const command = { op, queue: 1, attributes: {}, tags: new Map([["a", ""]]) };
      // Turn the last text into a removal: drop its empty value and clear its presence flag.
      const bytes = encodeCommand(command).slice(0, -1);
      bytes[bytes.length - 1] = 0;
      new DataView(bytes.buffer).setUint32(1, bytes.length - 5, true);
      return validateCommand(bytes).ok;
    });
    expect(isAccepted).toEqual([false, true]);
  });

  it("validation accepts body records from the minimum size up to 4 MiB", () => {
    const most = 4 * 1024 * 1024 - 8;
    const isAccepted = [24, 25, most, most + 1].map(
      (rest) => validateCommand(sendOfRecord(rest)).ok,
    );
    expect(isAccepted).toEqual([false, true, true, false]);
  });

  it("validation reads one command at a given offset among several", () => {
    const [first, second] = [COMMANDS[0], COMMANDS[1]].map((each) =>
      each === undefined ? new Uint8Array() : encodeCommand(each),
    );
    const both = Uint8Array.from([...(first ?? []), ...(second ?? [])]);
    const at = first?.length ?? 0;
    expect(validateCommand(both)).toMatchObject({ kind: "send", length: at });
    expect(validateCommand(both, at)).toMatchObject({ kind: "receive", queueId: 2 });
    expect(validateCommand(both, both.length).ok).toBe(false);
  });
});

describe("entries", () => {
  const stamp = { clusterTimeMs: clusterTime(7), wallTimeMs: wallTime(8) };

  it("an entry holds at most 4,096 message operations", () => {
    const builder = new EntryBuilder();
    const bytes = encodeCommand({ op: "receive", queue: 1, limit: 1_000 });
    for (let i = 0; i < 4; i++) expect(builder.append(bytes, 1_000)).toBe(i);
    expect(builder.append(bytes, 97)).toBeUndefined();
    expect(builder.append(bytes, 96)).toBe(4);
    expect(builder.operations).toBe(ENTRY_OPERATIONS_MAX);
    const data = builder.finish(stamp);
    expect(readEntryHeader(data)).toEqual({ version: 1, ...stamp, commands: 5 });
    expect(builder.empty).toBe(true);
    expect(readMatchVector(data)).toBeUndefined();
  });

  it("the members' match indexes round-trip after the commands of an entry, and a truncated entry yields none", () => {
    const matchVector = [
      { node: nodeId(1), incarnation: incarnation(2), boot: 3, match: logIndex(4) },
      {
        node: nodeId(65_535),
        incarnation: incarnation(1),
        boot: 2 ** 40,
        match: logIndex(2 ** 40),
      },
    ];
    const data = encodeEntry([{ op: "purge", queue: 1 }], 5, matchVector);
    expect(readMatchVector(data)).toEqual(matchVector);
    expect(readMatchVector(encodeEntry([], 5, matchVector))).toEqual(matchVector);
    for (let length = 0; length < data.length; length++) {
      expect(readMatchVector(data.subarray(0, length))).toBeUndefined();
    }
  });

  it("the entry flags record whether match indexes follow and whether the larger deduplication limit applies", () => {
    const member = { node: nodeId(1), incarnation: incarnation(1), boot: 1, match: logIndex(1) };
    const flags = [undefined, [member]].flatMap((matchVector) =>
      [{ hasNarrowWindow: true }, { hasNarrowWindow: false }, {}].map(
        (how) => new EntryBuilder().finish({ ...stamp, matchVector, ...how })[1],
      ),
    );
    const wide = FLAG_WIDE_WINDOW;
    const both = wide | FLAG_MATCH_VECTOR;
    expect(flags).toEqual([0, wide, wide, FLAG_MATCH_VECTOR, both, both]);
  });

  it("an entry holds at most 4,096 commands and 8 MiB, including the largest match vector", () => {
    const builder = new EntryBuilder();
    const command = encodeCommand({ op: "purge", queue: 1 });
    for (let i = 0; i < 4_096; i++) expect(builder.append(command, 0)).toBe(i);
    expect(builder.append(command, 0)).toBeUndefined();
    expect([builder.commands, builder.bytes]).toEqual([4_096, 16 + 4_096 * command.length]);
    builder.finish(stamp);
    expect([builder.commands, builder.bytes, builder.operations]).toEqual([0, 16, 0]);

    const member = { incarnation: incarnation(1), boot: 1, match: logIndex(1) };
    const matchVector = Array.from({ length: 64 }, (_, i) => ({ node: nodeId(i + 1), ...member }));
    const capacity = 8 * 1024 * 1024 - 16 - 1 - 64 * 18;
    builder.append(new Uint8Array(capacity - 1), 1);
    expect(builder.append(new Uint8Array(2), 1)).toBeUndefined();
    expect(builder.append(new Uint8Array(1), 1)).toBe(1);
    expect(builder.finish({ ...stamp, matchVector }).length).toBe(8 * 1024 * 1024);
  });

  it("a match vector of more than 64 members is rejected", () => {
    const member = { incarnation: incarnation(1), boot: 1, match: logIndex(1) };
    const matchVector = Array.from({ length: 64 }, (_, i) => ({ node: nodeId(i + 1), ...member }));
    const data = encodeEntry([], 5, matchVector);
    expect(readMatchVector(data)).toEqual(matchVector);
    const longer = new Uint8Array(data.length + 18);
    longer.set(data);
    longer[16] = 65;
    expect(readMatchVector(longer)).toBeUndefined();
  });

  it("a finished entry retains at most a third more memory than its size", () => {
    const builder = new EntryBuilder();
    for (const size of [0, 9_000, 13_000, 16_000, 40_000]) {
      builder.append(encodeCommand({ op: "send", queue: 1, messages: [{ size }] }), 1);
      const data = builder.finish(stamp);
      expect(data.buffer.byteLength).toBeLessThanOrEqual((data.length * 4) / 3);
    }
  });

  it.each<[string, TestCommand, number]>([
    ["a send", { op: "send", queue: 1, messages: [{ size: 1 }] }, 1],
    ["a receive", { op: "receive", queue: 1, limit: 1 }, 1],
    ["an extension", { op: "extend", queue: 1, leases: [[1, 1, TWELVE_HOURS]] }, 1],
    ["the creation of a standard queue", { op: "create", queue: 1, attributes: { delayMs: 5 } }, 1],
    ["an attribute update", { op: "set", queue: 1, attributes: { delayMs: 5 } }, 1],
    ["a name reservation", { op: "reserve", name: "orders" }, 1],
    [
      "a send to a FIFO queue",
      { op: "sendFifo", queue: 1, messages: [{ size: 1, group: "g", deduplicationId: "d" }] },
      2,
    ],
    [
      "a send with a message group",
      { op: "send", queue: 1, messages: [{ size: 1, group: "g" }] },
      2,
    ],
    ["a receive with an attempt id", { op: "receive", queue: 1, limit: 1, attempt: "a" }, 2],
    ["a receive with an in-flight limit", { op: "receive", queue: 1, limit: 1, inFlightMax: 1 }, 2],
    ["an extension of an expired lease", revived(5), 2],
    ["the creation of a FIFO queue", { op: "create", queue: 1, attributes: { fifo } }, 2],
    ["an update of FIFO attributes", { op: "set", queue: 1, attributes: { fifo } }, 2],
    [
      "a conditional update",
      { op: "set", queue: 1, attributes: {}, expected: new Map([["Policy", undefined]]) },
      2,
    ],
    ["a purge with an interval", { op: "purge", queue: 1, intervalMs: 60_000 }, 2],
    ["a move task", { op: "startMove", queue: 1, task: 1 }, 2],
    ["a message transferred from another Raft group", deliver(1, arriving(1)), 4],
    ["a fail command", { op: "fail", queue: 1, leases: [[1, 1]] }, 3],
    ["a raise to feature level 2", { op: "raise", level: 2 }, 3],
  ])("an entry with %s gets the version that the command requires", (_, command, version) => {
    for (const id of [undefined, "request"]) {
      const purge: TestCommand = { op: "purge", queue: 1 };
      for (const commands of [
        [purge, { ...command, id }],
        [{ ...command, id }, purge],
      ]) {
        expect(readEntryHeader(encodeEntry(commands, 1_000))?.version).toBe(version);
      }
    }
  });

  it("hasUnorderedSend finds a send with message groups behind other commands", () => {
    const plain = COMMANDS.filter((command) => !hasUnorderedSend(encodeEntry([command], 1_000)));
    expect(plain.length).toBeLessThan(COMMANDS.length);
    expect(plain.map(({ op }) => op)).toContain("send");
    expect(hasUnorderedSend(encodeEntry(plain, 1_000))).toBe(false);
    expect(hasUnorderedSend(encodeEntry([...plain, ...COMMANDS], 1_000))).toBe(true);
    expect(hasUnorderedSend(encodeEntry(COMMANDS, 1_000).subarray(0, 15))).toBe(false);
  });

  it("bodyRecordsOf and bodyRecordCrc find the records of an entry and their checksums", () => {
    const data = encodeEntry(COMMANDS, 1_000);
    const records = bodyRecordsOf(data) ?? [];
    const sizes = records.map((at) => {
      const record = data.subarray(at, at + (bodyRecordLength(data, at) ?? 0));
      expect(bodyRecordCrc(data, at)).toBe(sum32(record.subarray(8)));
      return decodeBodyRecord(record, sum32)?.body.length;
    });
    expect(sizes).toEqual([0, 100, 3, 3, 0]);
    expect(bodyRecordsOf(data.subarray(0, 15))).toBeUndefined();
    expect(bodyRecordsOf(data.subarray(0, data.length - 1))).toBeUndefined();
  });

  it("a finished entry is unchanged when the builder is reused", () => {
    const builder = new EntryBuilder();
    const big = encodeCommand({ op: "send", queue: 1, messages: [{ size: 15_000 }] });
    builder.append(big, 1);
    const first = builder.finish(stamp);
    const copy = first.slice();
    builder.append(encodeCommand({ op: "purge", queue: 2 }), 1);
    builder.finish(stamp);
    expect(first).toEqual(copy);
  });
});

describe("attemptKeyBytes", () => {
  const receive = { op: "receive", queue: 1, limit: 3 } as const;

  it.each<[string, Extract<TestCommand, { readonly op: "receive" }>]>([
    ["alone", receive],
    ["after a hashed request id", { ...receive, id: "request" }],
    ["after an in-flight limit", { ...receive, inFlightMax: 5 }],
    ["after a request id and an in-flight limit", { ...receive, inFlightMax: 5, id: "request" }],
  ])("the attempt id of a receive is found %s", (_, command) => {
    const withAttempt = encodeCommand({ ...command, attempt: "again" });
    expect(attemptKeyBytes(withAttempt)).toEqual(keyOf("again"));
    expect(attemptKeyBytes(encodeCommand(command))).toBeUndefined();
  });
});

describe("countUndelayedMessages", () => {
  const messages = [{ size: 0 }, { size: 100, delayMs: 5 }, { size: 7, delayMs: 0 }];

  it("only messages without their own delay or a queue delay count as undelayed", () => {
    const send = encodeCommand({ op: "send", queue: 1, messages, id: "request" });
    expect(countUndelayedMessages(send, 0)).toBe(2);
    expect(countUndelayedMessages(send, 1_000)).toBe(1);
  });

  it("counting undelayed messages skips message group keys", () => {
    const grouped = messages.map((message) => ({ ...message, group: "g" }));
    expect(
      countUndelayedMessages(encodeCommand({ op: "send", queue: 1, messages: grouped }), 0),
    ).toBe(2);
  });

  it("FIFO sends and other commands count 0 undelayed messages", () => {
    const fifo = [{ size: 3, group: "g", deduplicationId: "d" }];
    const commands: readonly TestCommand[] = [
      { op: "sendFifo", queue: 1, messages: fifo },
      { op: "tombstone", queue: 3, leases: [[1, 1]] },
    ];
    for (const command of commands)
      expect(countUndelayedMessages(encodeCommand(command), 0)).toBe(0);
  });
});
