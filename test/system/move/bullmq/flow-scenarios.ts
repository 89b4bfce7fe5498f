/** The scenarios for jobs that wait for other jobs. */
import type { ClusterClient, QueueHandle } from "@kqueuey/client";
import { FlowProducer, type Job, type Queue, WaitingChildrenError, Worker } from "bullmq";
import { expect, onTestFinished } from "vitest";
import { fail, type ScenarioTable, settle, waitForRuns } from "./scenario.ts";

/** The scenarios for the rows about flows. */
export const FLOW_SCENARIOS: ScenarioTable = {
  flows: [
    {
      title: "the second job of a chain runs once, after the first has succeeded",
      attributes: { attempts: 2 },
      runs: ["child", "child", "parent"],
      async run(system) {
        const failOnce = () => system.runs.length === 1 && fail();
        await system.either({
          async bullmq({ name: queueName, opts: { connection } }) {
            const flows = new FlowProducer({ connection });
            onTestFinished(() => flows.close());
            const children = [{ name: "child", queueName, opts: { attempts: 2 } }];
            await flows.add({ name: "parent", queueName, children });
            system.work(failOnce);
          },
          async kqueuey(queue) {
            await queue.send("child");
            queue.work(
              ({ text }, { send }) => {
                system.runs.push(text);
                if (text === "child") send(queue, "parent");
                failOnce();
              },
              { onError: () => undefined },
            );
          },
        });
        await waitForRuns(system, 3);
        await settle(system);
      },
    },
  ],
  "`moveToWaitingChildren`, `getDependencies`": [
    {
      title:
        "a parent also waits for the job that its child adds, and that job is listed as unfinished",
      runs: ["file", "chunk", "text", "collection"],
      async run(system) {
        const listed: string[] = [];
        await system.either({
          bullmq: (queue) => startGrowingFlowInBullMq(queue, system.runs, listed),
          kqueuey: (queue, client) => startGrowingFlowInKQueuey(queue, client, system.runs, listed),
        });
        await waitForRuns(system, 4);
        await settle(system);
        expect(listed).toEqual(["the running chunk"]);
      },
    },
  ],
};

/** The job `file` adds a child and waits for it. Its second run is the step `text`. */
async function startGrowingFlowInBullMq(
  queue: Queue,
  runs: string[],
  listed: string[],
): Promise<void> {
  const {
    name: queueName,
    qualifiedName,
    opts: { connection },
  } = queue;
  const flows = new FlowProducer({ connection });
  onTestFinished(() => flows.close());
  await flows.add({
    name: "collection",
    queueName,
    children: [{ name: "file", queueName, data: {} }],
  });
  const run = async (job: Job<{ step?: string }>, token = ""): Promise<void> => {
    const step = job.data.step ?? job.name;
    runs.push(step);
    if (step === "file") {
      await queue.add("chunk", {}, { parent: { id: job.id ?? "", queue: qualifiedName } });
      await job.updateData({ step: "text" });
      if (await job.moveToWaitingChildren(token)) throw new WaitingChildrenError();
    }
    if (step !== "chunk") return;
    const parent = await queue.getJob(job.parent?.id ?? "");
    for (const key of (await parent?.getDependencies())?.unprocessed ?? [])
      listed.push(key === `${qualifiedName}:${job.id}` ? "the running chunk" : key);
  };
  const worker = new Worker(queueName, run, { connection });
  onTestFinished(() => worker.close(true));
}

/** The job `file` sends the parent `text` with one child. */
async function startGrowingFlowInKQueuey(
  queue: QueueHandle,
  client: ClusterClient,
  runs: string[],
  listed: string[],
): Promise<void> {
  const fanOut = (parent: string, child: string) =>
    client.fanOut({
      parent: { queue: queue.name, body: parent, key: parent },
      children: [{ queue: queue.name, body: child }],
    });
  await fanOut("collection", "file");
  let textId = "";
  queue.work(
    async ({ text: step, id }) => {
      runs.push(step);
      if (step === "file") textId = (await fanOut("text", "chunk")).messageId;
      if (step !== "chunk") return;
      for await (const child of queue.children(textId))
        listed.push(child.messageId === id ? "the running chunk" : child.messageId);
    },
    { concurrency: 1 },
  );
}
