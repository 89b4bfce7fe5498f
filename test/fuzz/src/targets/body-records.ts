/** Fuzzes the decoder of stored message bodies, with corrupt records and with records whose checksum was recomputed. */
import { isDeepStrictEqual } from "node:util";
import { ByteWriter } from "@kqueuey/base";
import { bodyRecordLength, decodeBodyRecord, encodeBodyRecord } from "@kqueuey/queue";
import { nodeCrc32 } from "../../../../packages/server/src/host/crc32.ts";
import { numberBytes } from "../mutate.ts";
import { BODY_RECORDS, bodyRecordBytes } from "../samples.ts";
import { ensure, type Target } from "../target.ts";

const PREFIX_BYTES = 8;

/** The `body-records` fuzz target. */
export const bodyRecords: Target = {
  name: "body-records",
  property:
    "A body record decodes completely or not at all, and a changed byte never passes the checksum.",
  smokeInputs: 5_000,
  open: () => {
    const samples = BODY_RECORDS.map(bodyRecordBytes);
    const known = new Set(samples.map((bytes) => Buffer.from(bytes).toString("hex")));
    return {
      samples,
      run(input) {
        const read = decodeBodyRecord(input, nodeCrc32);
        if (read !== undefined && !known.has(Buffer.from(input).toString("hex"))) {
          ensure(hasValidChecksum(input), "a corrupt body record was accepted as valid");
        }
        const length = bodyRecordLength(input, 0);
        ensure(
          length === undefined || length >= PREFIX_BYTES,
          "a record is shorter than its prefix",
        );
        runForged(forge(input));
      },
    };
  },
};

/** A record with a correct length and checksum must either be rejected or survive an encoding round trip. */
function runForged(bytes: Uint8Array): void {
  const read = decodeBodyRecord(bytes, nodeCrc32);
  if (read === undefined) return;
  const writer = new ByteWriter(bytes.length);
  encodeBodyRecord(writer, read, nodeCrc32);
  const again = decodeBodyRecord(writer.view(), nodeCrc32);
  ensure(isDeepStrictEqual(read, again), "a body record changed in an encoding round trip");
}

function hasValidChecksum(bytes: Uint8Array): boolean {
  const sum = new DataView(bytes.buffer, bytes.byteOffset).getUint32(4, true);
  return sum === nodeCrc32(bytes.subarray(PREFIX_BYTES));
}

/** Returns a copy of `bytes` with a correct length and checksum. */
function forge(bytes: Uint8Array): Uint8Array {
  if (bytes.length < PREFIX_BYTES) return bytes;
  const forged = bytes.slice();
  const rest = forged.subarray(PREFIX_BYTES);
  forged.set(numberBytes(rest.length, 4, "little"), 0);
  forged.set(numberBytes(nodeCrc32(rest), 4, "little"), 4);
  return forged;
}
