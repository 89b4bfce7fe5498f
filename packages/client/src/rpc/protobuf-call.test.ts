/** Pins how the client routes and retries each call that uses the generated protobuf codec. */
import { KQueueyError, methodName } from "@kqueuey/contract";
import { expect, onTestFinished, test, vi } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { RpcClient } from "./rpc-client.ts";

type Row = readonly [
  call: () => Promise<unknown>,
  method: string,
  routedBy: string,
  mutates: boolean,
  feature?: string,
];

const BY_KEY = "selecting a message by its key";
const HISTORY = "the history of finished messages";
const JOB_ATTRIBUTES = "the job control attributes of a queue";

test("each call states its queue, whether it mutates, and the feature that it needs", async () => {
  const { client, queue } = await startJobCluster();
  const attributes = { maxMessages: 1 };
  const schedule = { everyMs: 60_000, message: "x" };
  const dueTime = { delayMs: 0 };
  const rows: readonly Row[] = [
    [() => client.createQueue("q"), "createQueue", "q", true],
    [() => client.createQueue("q", { attributes }), "createQueue", "q", true, JOB_ATTRIBUTES],
    [() => client.describeQueue("q"), "describeQueue", "q", false],
    [() => client.listQueues(), "listQueues", "", false],
    [() => client.setQueueAttributes("q", { delayMs: 0 }), "setQueueAttributes", "q", true],
    [
      () => client.setQueueAttributes("q", attributes),
      "setQueueAttributes",
      "q",
      true,
      JOB_ATTRIBUTES,
    ],
    [() => client.deleteQueue("q"), "deleteQueue", "q", true],
    [() => client.purgeQueue("q"), "purgeQueue", "q", true],
    [() => client.pauseQueue("q"), "pauseQueue", "q", true],
    [() => client.resumeQueue("q"), "resumeQueue", "q", true],
    [() => client.startMoveTask("q"), "startMoveTask", "q", true],
    [() => client.listMoveTasks("q"), "listMoveTasks", "q", false],
    [() => client.cancelMoveTask("q", "id"), "cancelMoveTask", "q", true],
    [() => client.clusterStatus(), "clusterStatus", "", false],
    [() => client.peekMessages("q"), "peekMessages", "q", false],
    [() => client.peekMessages("q", { state: "finished" }), "peekMessages", "q", false, HISTORY],
    [() => client.explainMessage("q", "id"), "explainMessage", "q", false],
    [() => client.listQueueStats({ queues: ["q"] }), "listQueueFigures", "", false],
    [() => client.queueHistory({ queue: "q" }), "getQueueHistory", "", false, "queueHistory"],
    [() => queue.cancel("id"), "cancelMessage", "q", true, "cancelMessage"],
    [() => queue.reschedule("id", dueTime), "rescheduleMessage", "q", true, "rescheduleMessage"],
    [() => queue.cancel({ key: "k" }), "cancelMessage", "q", true, BY_KEY],
    [() => queue.reschedule({ key: "k" }, dueTime), "rescheduleMessage", "q", true, BY_KEY],
    [() => queue.retry("id"), "retryMessage", "q", true, "retryMessage"],
    [() => queue.complete("handle", {}), "complete", "q", true, "complete"],
    [() => queue.result("id"), "getResult", "q", false, "results"],
    [() => queue.putSchedule("s", schedule), "putSchedule", "q", true, "putSchedule"],
    [() => queue.listSchedules(), "listSchedules", "q", false, "listSchedules"],
    [() => queue.deleteSchedule("s"), "deleteSchedule", "q", true, "deleteSchedule"],
    [() => queue.pauseSchedule("s"), "pauseSchedule", "q", true, "pauseSchedule"],
    [() => queue.resumeSchedule("s"), "resumeSchedule", "q", true, "resumeSchedule"],
    [() => queue.runSchedule("s"), "runSchedule", "q", true, "runSchedule"],
  ];
  const intercepted = new KQueueyError("CANCELLED", "the test intercepted the call");
  const spy = vi.spyOn(RpcClient.prototype, "call").mockRejectedValue(intercepted);
  onTestFinished(() => spy.mockRestore());
  for (const [call, method, routedBy, mutates, feature] of rows) {
    await expect(call()).rejects.toBe(intercepted);
    const made = spy.mock.lastCall?.[0];
    const actual = made && [
      methodName(made.method),
      made.queue,
      made.mutates,
      made.requirement?.feature,
    ];
    expect(actual).toEqual([method, routedBy, mutates, feature]);
  }
});
