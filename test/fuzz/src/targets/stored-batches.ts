/** Fuzzes the rows and batch records of a stored batch. No checksum is verified, so every input reaches the parsers. */
import { isDeepStrictEqual } from "node:util";
import { ByteWriter, wallTime } from "@kqueuey/base";
import {
  BatchRecord,
  batchRecordOffset,
  decodeBodyRecord,
  encodeSendBatch,
  extractMessages,
  NO_REQUEST_ID,
  queueId,
  validateCommand,
} from "@kqueuey/queue";
import { fieldsOffset } from "../../../../packages/queue/src/format/commands/command.ts";
import { nextRow } from "../../../../packages/queue/src/format/commands/stored-batch.ts";
import { nodeCrc32 } from "../../../../packages/server/src/host/crc32.ts";
import { ensure, type Target } from "../target.ts";

const TRACED = [1, 1, 0x74, 0];
const WITH_ATTRIBUTE = [0, 1, 1, 0x6e, 1, 0x53, 2, 7, 8];

/** The `stored-batches` fuzz target. */
export const storedBatches: Target = {
  name: "stored-batches",
  property:
    "A valid stored batch has one row per message, and a run of rows decodes like its single messages.",
  smokeInputs: 3_000,
  open: () => ({
    samples: [
      sample([1, 2, 3], []),
      sample([2, 0, 5, 1], [TRACED, [], WITH_ATTRIBUTE, TRACED]),
      sample([3, 4, 16_380, 2], [[], WITH_ATTRIBUTE]),
    ],
    run(input) {
      checkRows(input);
      for (let at = 0; at < input.length; at++)
        if (batchRecordOffset(input, at) !== undefined) checkRun(input, at);
    },
  }),
};

function checkRows(input: Uint8Array): void {
  const command = validateCommand(input);
  if (!command.ok || command.kind !== "sendBatch") return;
  let at = fieldsOffset(input) + 2;
  for (let left = command.operations; left > 0; left--, at = nextRow(input, at))
    ensure(batchRecordOffset(input, at) !== undefined, "a message of a valid batch has no row");
  ensure(at === command.length, "the rows of a valid batch do not end with the command");
}

function checkRun(input: Uint8Array, at: number): void {
  const single = extractMessages(input, at, 1, nodeCrc32);
  const run = extractMessages(input, at, 2, nodeCrc32);
  if (run === undefined) return;
  const batch = BatchRecord.read(run);
  ensure(batch?.count === 2, "a run is not a batch record of its messages");
  const [first] = batch?.decode() ?? [];
  if (first === undefined) return;
  const alone = single && decodeBodyRecord(single, nodeCrc32);
  ensure(isDeepStrictEqual(first, alone), "a message differs between a run and its own record");
}

function sample(sizes: readonly number[], items: readonly (readonly number[])[]): Uint8Array {
  const writer = new ByteWriter();
  const command = {
    requestId: NO_REQUEST_ID,
    queueId: queueId(1),
    sentAtMs: wallTime(5),
    sender: "key",
    bodies: new Uint8Array(sizes.reduce((sum, size) => sum + size)).map((_, at) => at % 128),
    lengths: Uint32Array.from(sizes),
    metadata: {
      bytes: Uint8Array.from(items.flat()),
      lengths: Uint32Array.from(sizes, (_, i) => items[i]?.length ?? 0),
    },
  };
  encodeSendBatch(writer, command, nodeCrc32);
  return writer.take();
}
