/** Tests which results of a retried batch are marked as duplicates again. */
import { encodePurgeQueue, queueId, sequence } from "@kqueuey/queue";
import { expect, test } from "vitest";
import type { SentMessage } from "../api/engine-request.ts";
import { encoded } from "../testing/manual-log.ts";
import { ReportedDuplicates } from "./reported-duplicates.ts";

/** Only the request id of a command is read. */
function commandOf(id: number): Uint8Array {
  const requestId = { kind: "hash", hash: new Uint8Array(16).fill(id) } as const;
  return encoded(encodePurgeQueue, { requestId, queueId: queueId(1), intervalMs: undefined });
}

function sent(number: number, isDuplicate = false): SentMessage {
  return { queueId: queueId(1), sequence: sequence(number), isDuplicate };
}

test("a retry regains the duplicates of its failed attempt, unless it has stored the message", () => {
  const duplicates = new ReportedDuplicates();
  duplicates.record(commandOf(1), [sent(1, true), sent(2, true), sent(7), undefined]);
  const retried = [sent(1), sent(8), sent(7), sent(9)];
  expect(duplicates.restore(commandOf(1), retried)).toEqual([sent(1, true), ...retried.slice(1)]);
  expect(duplicates.restore(commandOf(2), retried)).toEqual(retried);
});
