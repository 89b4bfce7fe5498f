/** Tests how audit records are forwarded to a queue when sends fail. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, test, vi } from "vitest";
import type { Broker } from "../../broker/broker.ts";
import { CallAborter } from "../../broker/call-signal.ts";
import { nodeHost } from "../../host/node-host.ts";
import { createLogger } from "../../observe/log.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { AuditQueue } from "./audit-queue.ts";

const CALLER = { principal: "tester", signal: new CallAborter() };
const RECORD = { at: "", node: 1, who: "shop", from: undefined, what: "purge", answer: "done" };

/** Sets up an audit queue with a message size limit of 1 KiB. `after` is called after each completed send. */
async function setUp(after: () => void = () => undefined) {
  const { broker } = new MemoryCluster();
  const options = { attributes: { maximumMessageBytes: 1_024 }, extra: {}, tags: {} };
  await broker.createQueue(CALLER, "audit", options);
  const logger = createLogger({ level: "silent", format: "json", fields: {} });
  const loggedErrors = vi.spyOn(logger, "error");
  const send: Broker["send"] = async (...call) => {
    const results = await broker.send(...call);
    after();
    return results;
  };
  const createQueue = broker.createQueue.bind(broker);
  const stored = async (): Promise<number> =>
    (await broker.describeQueue(CALLER, "audit")).available;
  return {
    queue: new AuditQueue("audit", { send, createQueue }, logger, nodeHost),
    stored,
    complaints: loggedErrors,
  };
}

test("when one audit record is rejected, only that record is reported as lost", async () => {
  const { queue, stored, complaints: loggedErrors } = await setUp();
  for (const who of ["a", "b", "x".repeat(2_000), "c"]) queue.enqueue({ ...RECORD, who });
  await expect
    .poll(() => loggedErrors.mock.calls)
    .toEqual([["audit.lost", expect.objectContaining({ records: 1 })]]);
  expect(await stored()).toBe(3);
});

test("an audit record is stored once even if the response to its send is lost", async () => {
  let sends = 0;
  const { queue, stored } = await setUp(() => {
    sends += 1;
    if (sends === 1) throw new KQueueyError("UNAVAILABLE", "the leader did not respond");
  });
  queue.enqueue(RECORD);
  await expect.poll(() => sends).toBe(2);
  expect(await stored()).toBe(1);
});
