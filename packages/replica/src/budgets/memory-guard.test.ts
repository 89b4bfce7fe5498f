/** Tests the memory guard without a cluster. */
import { ByteWriter, wallTime } from "@kqueuey/base";
import {
  commandSpec,
  encodeClaimPlace,
  encodeClearReports,
  encodeCloseParents,
  encodePublish,
  encodeReportChildren,
  encodeSendJobs,
  LEVEL_MAX,
  NO_REQUEST_ID,
  queueId,
  sequence,
  storedTopicName,
} from "@kqueuey/queue";
import { expect, test } from "vitest";
import { memoryMonitorDefaults } from "../../test/default-deps.ts";
import { GROUP, QUEUE } from "../../test/engine-inputs.ts";
import { jobOf, sendJobsOf } from "../../test/job-commands.ts";
import { RestrictedQueues } from "../health/restricted-queues.ts";
import { creationOf, encoded, ManualLog } from "../testing/manual-log.ts";
import { MemoryGuard } from "./memory-guard.ts";
import { MemoryMonitor } from "./memory-monitor.ts";

const OTHER = queueId(2);
const RECORD = {
  sentAtMs: wallTime(1),
  bodyMd5: new Uint8Array(16),
  sender: "",
  traceHeader: undefined,
  attributes: [],
  body: Uint8Array.of(1),
};

function guardOverBudget(log: ManualLog): MemoryGuard {
  const monitor = new MemoryMonitor(1_000, {
    ...memoryMonitorDefaults(),
    measure: () => new Map([[GROUP, log.machine.meter.update()]]),
    otherMembers: () => [],
    report: () => undefined,
  });
  const guard = new MemoryGuard({
    group: () => GROUP,
    monitor: () => monitor,
    machine: () => log.machine,
    restricted: new RestrictedQueues(),
    metadata: () => undefined,
    isStalled: () => false,
    proposedBytes: () => 0,
    propose: () => undefined,
  });
  monitor.tick(0);
  guard.run();
  return guard;
}

test("a topic whose waiting copies exceed its share is throttled", () => {
  const log = new ManualLog();
  const messages = [{ record: RECORD, matches: [{ id: OTHER, isRaw: true, deadLetterQueue: "" }] }];
  const writer = new ByteWriter();
  encodePublish(
    writer,
    { requestId: NO_REQUEST_ID, queueId: QUEUE, isFifo: false, version: 1, messages },
    () => 0,
  );
  const command = writer.take();
  log.write(creationOf(QUEUE, storedTopicName("orders")), command);
  const guard = guardOverBudget(log);
  expect(guard.check(commandSpec(command), QUEUE, command)).toMatchObject({ code: "THROTTLED" });
});

test("a queue that exceeds its share accepts a send only if all of its unique jobs are duplicates", () => {
  const sendTo = (...slots: string[]): Uint8Array => {
    const writer = new ByteWriter();
    const messages = slots.map((slot) => ({ slot, isUnique: true as const, ...RECORD }));
    const command = { requestId: NO_REQUEST_ID, queueId: QUEUE, isFifo: false, messages };
    encodeSendJobs(writer, command, () => 0);
    return writer.take();
  };
  const log = new ManualLog();
  log.write(creationOf(QUEUE, "q"), sendTo("s"));
  const guard = guardOverBudget(log);
  const check = (command: Uint8Array) => guard.check(commandSpec(command), QUEUE, command);
  expect(check(sendTo("s"))).toBeUndefined();
  expect(check(sendTo("s", "t"))).toMatchObject({ code: "LIMIT_REACHED" });
});

test("a node without memory refuses new parents and children, but admits reports, claims and closing", () => {
  const log = new ManualLog(GROUP, LEVEL_MAX);
  const parent = { group: GROUP, queueId: QUEUE, sequence: sequence(1) };
  const parentSend = sendJobsOf(QUEUE, jobOf("parent", { children: 2 }));
  log.write(creationOf(QUEUE, "q"), parentSend);
  const guard = guardOverBudget(log);
  const childSend = sendJobsOf(QUEUE, jobOf("child", { place: { index: 0, ...parent } }));
  for (const send of [parentSend, childSend])
    expect(guard.check(commandSpec(send), QUEUE, send)).toMatchObject({ code: "LIMIT_REACHED" });
  for (const encode of [encodeReportChildren, encodeClearReports]) {
    const command = encoded(encode, [{ parent, number: 0, bits: Uint8Array.of(2) }]);
    expect(guard.check(commandSpec(command), 0, command)).toBeUndefined();
  }
  const claim = encoded(encodeClaimPlace, { parent, fingerprint: new Uint8Array(8) });
  for (const command of [claim, encoded(encodeCloseParents, [parent])])
    expect(guard.check(commandSpec(command), 0, command)).toBeUndefined();
});
