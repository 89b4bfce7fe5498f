/** Tests the encodings of fan-in, and the combinations of options that make a command malformed. */

import { ByteReader, groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { encodeCommand, keyOf, recordOf } from "../../../test/commands.ts";
import { encoded } from "../../../test/group-commands.ts";
import { encodeJobCommand, type TestFollowUp } from "../../../test/job-driver.ts";
import { storeRuns } from "../../../test/schedule-commands.ts";
import { arriving, deliver } from "../../../test/transfer-commands.ts";
import { countUndelayedMessages, validateCommand } from "../entries/command-validation.ts";
import { queueId, sequence } from "../ids.ts";
import { CHILDREN_MAX, COMMAND_OPERATIONS_MAX } from "../limits.ts";
import {
  carriedJob,
  decodeJob,
  encodeJob,
  type Job,
  jobFor,
  PLAIN_JOB,
} from "../messages/job-record.ts";
import { decodeOptions, encodeOptions, type MessageOptions } from "../messages/message-options.ts";
import { BLOCK_BYTES } from "./place-block.ts";
import { encodeReportChildren } from "./report-commands.ts";

const parent = { group: groupId(2), queueId: queueId(3), sequence: sequence(2 ** 40) };
const place = { index: CHILDREN_MAX - 1, ...parent };
const heir = { target: 2, inheritsParent: true } as const;
const counts = { total: 9, done: 7, failed: 2, failedIndexes: [3, 8] };
const children = { allowFailures: true, changedAt: 6, isWaiting: false, ...counts };

function send(options: MessageOptions): Uint8Array {
  return encodeJobCommand({ op: "sendJobs", queue: 1, messages: [options] });
}

function complete(...messages: readonly TestFollowUp[]): Uint8Array {
  return encodeJobCommand({ op: "complete", queue: 1, lease: [1, 1], messages });
}

function report(count: number, number = 0): Uint8Array {
  const block = { parent, number, bits: new Uint8Array(BLOCK_BYTES).fill(2) };
  return encoded((writer) => encodeReportChildren(writer, Array(count).fill(block)));
}

describe("the formats of fan-in", () => {
  it.each<MessageOptions>([
    { children: 0 },
    { children: CHILDREN_MAX, allowFailures: true, place, priority: "low", ttlMs: 5 },
    { place, slot: "s", outboxOrder: { source: 1, sequence: 2 }, transitMs: 3 },
    { inheritsParent: true, keepResultMs: 5, owner: "o" },
  ])("decode the options %j as they were encoded", (options) => {
    const reader = new ByteReader(encoded((writer) => encodeOptions(writer, options)));
    expect(decodeOptions(reader)).toEqual({ priority: "normal", ...options });
    expect([reader.ok, reader.remaining]).toEqual([true, 0]);
  });

  it.each<Partial<Job>>([
    { place },
    { children },
    { place, children, sent: { at: 1, order: undefined }, movedSlot: { name: "s", leftAtMs: 2 } },
  ])("keep %j in a job record that is encoded or carried to another queue", (fields) => {
    const job = { ...PLAIN_JOB, ...fields };
    expect(decodeJob(new ByteReader(encoded((writer) => encodeJob(writer, job))))).toEqual(job);
    expect(carriedJob(job)).toEqual({ ...job, sent: undefined });
  });

  it("give no job record to a message that only has inheritsParent", () => {
    expect(jobFor({ inheritsParent: true })).toBeUndefined();
  });

  it("do not count a waiting parent as available", () => {
    expect(
      [send({ children: 1 }), send({ place })].map((each) => countUndelayedMessages(each, 0)),
    ).toEqual([0, 1]);
  });

  it("accept the largest report", () => {
    expect(validateCommand(report(COMMAND_OPERATIONS_MAX, 97))).toMatchObject({
      operations: COMMAND_OPERATIONS_MAX,
    });
  });

  it.each(
    Object.entries({
      "too many children": send({ children: CHILDREN_MAX + 1 }),
      "an index beyond the limit": send({ place: { ...place, index: CHILDREN_MAX } }),
      "a parent with a slot": send({ children: 1, slot: "s" }),
      "a parent with a delay": send({ children: 1, delayMs: 1 }),
      "a parent for a FIFO queue": encodeJobCommand({
        op: "sendFifoJobs",
        queue: 1,
        messages: [{ children: 1, group: "g", deduplicationId: "d" }],
      }),
      "a parent as a follow-up message": complete({ target: 2, children: 1 }),
      "a unique child": send({ place, slot: "s", isUnique: true }),
      "a unique heir": complete({ slot: "s", isUnique: true, ...heir }),
      "an heir with a place of its own": complete({ place, ...heir }),
      "two heirs": complete(heir, heir),
      "an imported child": send({ place, imported: { order: undefined, lookupKey: keyOf("k") } }),
      "a child in a schedule": encodeJobCommand({
        op: "putSchedule",
        queue: 1,
        name: "n",
        job: { place },
      }),
      "a parent in a run": storeRuns([
        { number: 1, previous: [], action: "tick", options: { children: 1 }, record: recordOf(3) },
      ]),
      "a waiting parent in a delivery": encodeCommand(
        deliver(1, arriving(1, { job: jobFor({ children: 1 }) })),
      ),
      "no report": report(0),
      "too many reports": report(COMMAND_OPERATIONS_MAX + 1),
      "a block beyond the limit": report(1, 98),
    }),
  )("make a command with %s malformed", (_title, command) => {
    expect(validateCommand(command).ok).toBe(false);
  });
});
