/** Tests the encodings of job control: their stability, their entry version, and the handling of damaged bytes. */
import { crc32 } from "node:zlib";
import { expect, it } from "vitest";
import { encodeCommand, sum32 } from "../../../test/commands.ts";
import { checkpoint, entryOf, restored, type UnitStore } from "../../../test/driver.ts";
import {
  atOnce,
  encodeJobCommand,
  JOB_COMMANDS,
  JobDriver,
  perSecond,
} from "../../../test/job-driver.ts";
import { arriving, deliver } from "../../../test/transfer-commands.ts";
import { commandVersion } from "../entries/command-spec.ts";
import { validateCommand } from "../entries/command-validation.ts";
import { bodyRecordsOf } from "../entries/entry-records.ts";
import { bodyRecordLength, isIntactBodyRecord } from "../messages/body-record.ts";
import { jobFor } from "../messages/job-record.ts";

const retry = { initialMs: 1, maxMs: 2, factorPercent: 150, jitterPercent: 3 };
const attributes = { jobs: { retry, limit: perSecond(5), groupLimit: atOnce(2), maxMessages: 9 } };
const ENCODED = [
  ...JOB_COMMANDS.map(([command]) => encodeJobCommand(command)),
  encodeCommand({ op: "create", queue: 2, attributes }),
  encodeCommand({ op: "set", queue: 1, attributes }),
  encodeCommand(deliver(1, arriving(1, { job: jobFor({ priority: "low", keepResultMs: 5 }) }))),
];

it("the encodings are those that the log of every released version may hold", () => {
  expect(ENCODED.map((bytes) => crc32(bytes).toString(16)).join(" ")).toBe(
    "672616f5 69ed2d1b 4da6c73b bd53a13b 984486c5 d3eb48c9 73710d9c 521446cd ed640461 3d8f1226 b6ce1a59 71b0dd70",
  );
});

it("every command that uses job control needs entry version 6", () => {
  expect(new Set(ENCODED.map(commandVersion))).toEqual(new Set([6]));
});

it("the body records of each command are located", () => {
  const counts = ENCODED.map((bytes) => {
    const entry = entryOf(bytes, 1);
    return bodyRecordsOf(entry)?.filter((at) => {
      return isIntactBodyRecord(entry.subarray(at, at + (bodyRecordLength(entry, at) ?? 0)), sum32);
    }).length;
  });
  expect(counts).toEqual([2, 1, 0, 0, 1, 0, 0, 0, 1, 0, 0, 1]);
});

it("a command with a changed byte is either malformed or applied without breaking an invariant", () => {
  const driver = new JobDriver({});
  let malformed = 0;
  for (const bytes of ENCODED) {
    for (let at = 0; at < bytes.length; at++) {
      for (const value of [0, 1, 0xff]) {
        const changed = bytes.with(at, value);
        const valid = validateCommand(changed);
        if (valid.ok && valid.length === changed.length) driver.apply(entryOf(changed, 1));
        else malformed += 1;
      }
    }
    driver.run([{ op: "purge", queue: 1 }]);
  }
  expect(malformed).toBeGreaterThan(200);
});

it.each([
  [256, "", true],
  [257, "", false],
  [1, "value", false],
])("an omission reason of %i bytes with the result '%s' is valid: %s", (bytes, result, isValid) => {
  const fields = { result, omissionReason: "x".repeat(bytes) };
  const command = encodeJobCommand({ op: "complete", queue: 1, lease: [1, 2], ...fields });
  expect(validateCommand(command).ok).toBe(isValid);
});

it("an omission reason is stored as the failure of the result, and survives a checkpoint", () => {
  const driver = new JobDriver({});
  driver.send({ keepResultMs: 60_000 });
  driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), omissionReason: "too large" });
  const store: UnitStore = new Map();
  checkpoint(driver.machine, store, { mode: "changed" });
  driver.replace(restored(store));
  expect(driver.result(1)).toMatchObject({
    status: "done",
    value: new Uint8Array(),
    failure: "too large",
  });
});
