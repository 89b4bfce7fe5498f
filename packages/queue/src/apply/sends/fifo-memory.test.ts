/** Tests the size limits of a FIFO queue's deduplication records and receive attempt records. */

import { groupId } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import { Driver } from "../../../test/driver.ts";
import { queueId } from "../../format/ids.ts";
import type { Key } from "../../format/keys.ts";
import { Core } from "../../state/core.ts";
import { WindowLog } from "../../state/dedup/window-log.ts";
import { FifoState } from "../../state/order/fifo-state.ts";
import { QueueState } from "../../state/queue.ts";
import { Call } from "../call.ts";
import { recordAttempt } from "../receives/receive-fifo.ts";

const MIB = 1_024 * 1_024;

test("a FIFO queue rejects sends while its deduplication records exceed 128 MiB", () => {
  const driver = new Driver();
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
  driver.run([{ op: "create", queue: 1, attributes: { fifo } }]);
  const bytes = vi.spyOn(WindowLog.prototype, "bytes", "get");
  const outcomes = [128 * MIB, 128 * MIB + 1].flatMap((each, i) => {
    bytes.mockReturnValue(each);
    const messages = [{ size: 1, group: "a", deduplicationId: `${i}` }];
    return driver.run([{ op: "sendFifo", queue: 1, messages }]);
  });
  bytes.mockRestore();
  expect(outcomes).toMatchObject([{ kind: "sent" }, { kind: "rejected", reason: "limit-reached" }]);
});

test("a FIFO queue keeps only the newest 16 MiB of receive attempt records", () => {
  const core = new Core(groupId(0));
  const queue = new QueueState(queueId(1));
  const fifo = new FifoState(core, queue.id);
  const page = core.pool.allocate({ number: 1, queue, size: 16, firstSequence: 1, baseSecond: 0 });
  const keyOf = (n: number): Key => new Uint32Array([n, 0, 0, 1]);
  for (let n = 1; n <= 300; n++) fifo.attempts.record(keyOf(n), 0, new Uint8Array(61_000));
  const call = new Call();
  call.leased.add(page, 0);
  recordAttempt(core, call, { fifo, key: keyOf(999), grant: { grantFirst: 1, leaseMs: 5 } });
  expect(fifo.attempts.bytes).toBeLessThanOrEqual(16 * MIB);
  expect(fifo.attempts.bytes).toBeGreaterThan(16 * MIB - 62_000);
  const known = [1, 300, 999].map((n) => fifo.attempts.find(keyOf(n), 0) !== undefined);
  expect(known).toEqual([false, true, true]);
});
