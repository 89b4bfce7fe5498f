/** Tests the encoding, the validation and the results of acknowledgements by range. */
import { groupId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { encodeCommand, type TestLease } from "../../../test/commands.ts";
import { filled, HOUR, leasesOf } from "../../../test/fixtures.ts";
import { encoded } from "../../../test/group-commands.ts";
import { validateCommand } from "../entries/command-validation.ts";
import { fencingToken, queueId } from "../ids.ts";
import { packReceipts } from "../messages/receipt.ts";
import { COMMAND, NO_REQUEST_ID } from "./command.ts";
import { begin, end } from "./command-encoders.ts";
import { SETTLED } from "./outcome.ts";
import { encodePackedTombstoneRanges } from "./tombstone-ranges.ts";

const { ok, gone, stale } = SETTLED;
const BY_RANGE = { op: "tombstone", queue: 1, usesRanges: true } as const;
const LAST = 2 ** 48 - 1;

/** Encodes a command from the sequence number, token and length of each range. */
function commandOf(count: number, ...ranges: readonly [number, number, number][]): Uint8Array {
  return encoded((writer) => {
    const start = begin(writer, COMMAND.tombstoneRanges, NO_REQUEST_ID, 1);
    writer.u16(count);
    for (const [sequence, token, length] of ranges) {
      writer.u48(sequence);
      writer.u48(token);
      writer.u16(length);
    }
    end(writer, start);
  });
}

test("a range ends where the sequence numbers or the tokens are not consecutive", () => {
  const sequences = Float64Array.of(2 ** 32 - 1, 2 ** 32, 7, 8, 8, LAST);
  const tokens = Float64Array.of(256, 257, 258, 260, 260, 1);
  const leases = Array.from(sequences, (sequence, i): TestLease => [sequence, tokens[i] ?? 0]);
  const expected = commandOf(
    6,
    [2 ** 32 - 1, 256, 2],
    [7, 258, 1],
    [8, 260, 1],
    [8, 260, 1],
    [LAST, 1, 1],
  );
  expect(encodeCommand({ leases, ...BY_RANGE })).toEqual(expected);
  const grant = {
    group: groupId(0),
    queueId: queueId(1),
    grantFirst: fencingToken(1),
    grantCount: 300,
  };
  const runs = [{ ...grant, ...packReceipts(grant, { count: 6, sequences, tokens }) }];
  const packed = { requestId: NO_REQUEST_ID, queueId: queueId(1), runs };
  expect(encoded((writer) => encodePackedTombstoneRanges(writer, packed))).toEqual(expected);
});

test("every receipt of a range counts as an operation", () => {
  const command = commandOf(1_000, [1, 1, 999], [LAST, LAST, 1]);
  expect(validateCommand(command)).toMatchObject({ ok: true, operations: 1_000 });
});

test.each([
  ["no receipts", commandOf(0)],
  ["too many receipts", commandOf(1_001, [1, 1, 1_001])],
  ["an empty range", commandOf(1, [1, 1, 0], [1, 1, 1])],
  ["fewer receipts than its count", commandOf(3, [1, 1, 2])],
  ["more receipts than its count", commandOf(3, [1, 1, 4])],
  ["a sequence number beyond 48 bits", commandOf(2, [LAST, 1, 2])],
  ["a token beyond 48 bits", commandOf(2, [1, LAST, 2])],
])("a range tombstone with %s is malformed", (_, command) => {
  expect(validateCommand(command).ok).toBe(false);
});

test("each message of a range has its own result, which a retry without ranges also gets", () => {
  const driver = filled(6);
  const leases = leasesOf(driver, 1, 6, HOUR);
  driver.run([
    { op: "tombstone", queue: 1, leases: leases.slice(1, 2) },
    { op: "release", queue: 1, leases: leases.slice(3, 4) },
  ]);
  leasesOf(driver, 1, 1, HOUR);
  const command = { leases, id: "a", ...BY_RANGE };
  const results = [ok, gone, ok, stale, ok, ok];
  expect(driver.run([command, { ...command, usesRanges: false }])).toMatchObject([
    { results, replayed: false },
    { results, replayed: true },
  ]);
});

test("a range that starts with a valid receipt does not delete the next message of another grant", () => {
  const driver = filled(2);
  driver.run([
    {
      op: "release",
      queue: 1,
      leases: leasesOf(driver, 1, 1, HOUR).map(([at, token]) => [at, token, 1]),
    },
  ]);
  leasesOf(driver, 1, 1, HOUR + 1);
  driver.run([], driver.timeMs + 1);
  // The two leases now have the same deadline, and follow each other in the timing wheel like those of one run.
  const [[sequence, token] = [0, 0]] = leasesOf(driver, 1, 1, HOUR);
  const leases = [0, 1].map((i): TestLease => [sequence + i, token + i]);
  expect(driver.run([{ leases, ...BY_RANGE }])).toMatchObject([{ results: [ok, stale] }]);
});
