/** Pins how the client routes and retries each call that uses the generated protobuf codec. */

import { KQueueyError, methodName } from "@kqueuey/contract";
import { expect, onTestFinished, test, vi } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { moveTasksOf } from "../admin/move-tasks.ts";
import { RpcClient } from "./rpc-client.ts";

type Row = readonly [
  call: () => Promise<unknown>,
  method: string,
  routedBy: string,
  mutates: boolean,
];

test("each call states its queue and whether it mutates", async () => {
  const { client, queue } = await startJobCluster();
  const attributes = { maxMessages: 1 };
  const schedule = { everyMs: 60_000, message: "x" };
  const dueTime = { delayMs: 0 };
  const rows: readonly Row[] = [
    [() => client.createQueue("q"), "createQueue", "q", true],
    [() => client.createQueue("q", { attributes }), "createQueue", "q", true],
    [() => client.describeQueue("q"), "describeQueue", "q", false],
    [() => client.listQueues(), "listQueues", "", false],
    [() => client.setQueueAttributes("q", { delayMs: 0 }), "setQueueAttributes", "q", true],
    [() => client.setQueueAttributes("q", attributes), "setQueueAttributes", "q", true],
    [() => client.deleteQueue("q"), "deleteQueue", "q", true],
    [() => client.purgeQueue("q"), "purgeQueue", "q", true],
    [() => client.pauseQueue("q"), "pauseQueue", "q", true],
    [() => client.resumeQueue("q"), "resumeQueue", "q", true],
    [() => moveTasksOf(client).startMoveTask("q"), "startMoveTask", "q", true],
    [() => moveTasksOf(client).listMoveTasks("q"), "listMoveTasks", "q", false],
    [() => moveTasksOf(client).cancelMoveTask("q", "id"), "cancelMoveTask", "q", true],
    [() => client.clusterStatus(), "clusterStatus", "", false],
    [() => client.peekMessages("q"), "peekMessages", "q", false],
    [() => client.peekMessages("q", { state: "finished" }), "peekMessages", "q", false],
    [() => client.explainMessage("q", "id"), "explainMessage", "q", false],
    [() => client.listQueueStats({ queues: ["q"] }), "listQueueStats", "", false],
    [() => client.queueHistory({ queue: "q" }), "getQueueHistory", "", false],
    [() => queue.cancel("id"), "cancelMessage", "q", true],
    [() => queue.reschedule("id", dueTime), "rescheduleMessage", "q", true],
    [() => queue.cancel({ key: "k" }), "cancelMessage", "q", true],
    [() => queue.reschedule({ key: "k" }, dueTime), "rescheduleMessage", "q", true],
    [() => queue.redrive("id"), "retryMessage", "q", true],
    [() => queue.complete("handle", {}), "complete", "q", true],
    [() => queue.result("id"), "getResult", "q", false],
    [() => queue.putSchedule("s", schedule), "putSchedule", "q", true],
    [() => queue.listSchedules(), "listSchedules", "q", false],
    [() => queue.deleteSchedule("s"), "deleteSchedule", "q", true],
    [() => queue.pauseSchedule("s"), "pauseSchedule", "q", true],
    [() => queue.resumeSchedule("s"), "resumeSchedule", "q", true],
    [() => queue.runSchedule("s"), "runSchedule", "q", true],
  ];
  const intercepted = new KQueueyError("CANCELLED", "the test intercepted the call");
  const spy = vi.spyOn(RpcClient.prototype, "call").mockRejectedValue(intercepted);
  onTestFinished(() => spy.mockRestore());
  for (const [call, method, routedBy, mutates] of rows) {
    await expect(call()).rejects.toBe(intercepted);
    const made = spy.mock.lastCall?.[0];
    const actual = made && [methodName(made.method), made.queue, made.mutates];
    expect(actual).toEqual([method, routedBy, mutates]);
  }
});
