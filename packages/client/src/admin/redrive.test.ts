/** Tests redriving a queue's dead letters by its own name. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, onTestFinished, test, vi } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { Admin } from "./admin.ts";

test("a queue without a dead-letter queue has nothing to redrive", async () => {
  const { client } = await startJobCluster();
  await expect(client.startMoveTask("q", { deadLetters: true })).rejects.toThrow(
    "neither attempts nor",
  );
});

test("a cluster that cannot select by source redrives only a dead-letter queue that is not shared", async () => {
  const { client } = await startJobCluster();
  const spy = vi.spyOn(Admin.prototype, "startMoveTask");
  onTestFinished(() => spy.mockRestore());
  const redrive = async (queue: string): Promise<unknown> => {
    await client.createQueue(queue, {
      attributes: { deadLetter: { queue: "q", maximumReceives: 1 } },
    });
    spy.mockRejectedValueOnce(new KQueueyError("UNSUPPORTED", "run kqueuey cluster upgrade"));
    return client.startMoveTask(queue, { deadLetters: true });
  };
  expect(await redrive("first")).toMatchObject({ queue: "q" });
  await expect(redrive("second")).rejects.toMatchObject({ code: "UNSUPPORTED" });
});
