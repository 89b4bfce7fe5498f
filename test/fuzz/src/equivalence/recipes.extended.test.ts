/** Runs the code of docs/guides/recipes.md through the crash of a worker and of the nodes, in virtual time. */
import { readFileSync } from "node:fs";
import type { StackCluster } from "@kqueuey/stack";
import ts from "typescript";
import { expect, test } from "vitest";
import type {
  ClusterClient,
  MessageHandler,
  QueueHandle,
} from "../../../../packages/client/src/index.ts";
import { simulate } from "../../../../packages/stack/src/cluster/stack-cluster.ts";

interface Recipes {
  workOnTypes(client: ClusterClient, handlers: Map<string, MessageHandler>): Promise<unknown>;
  resumable(queue: QueueHandle, steps: number, run: (step: number) => unknown): MessageHandler;
}

const PLAN = { nodes: 3 };
const QUIET = { onError: () => undefined };
const recipes = await loadRecipes();

test("a slow job type keeps its limit and delays no other type, also after a crash", () =>
  simulate(PLAN, async (stack) => {
    const done = { video: new Set<string>(), mail: new Set<string>() };
    let [videos, videosMax] = [0, 0];
    const work = async (name: string) => {
      const app = stack.spawn(name);
      const video: MessageHandler = async ({ id }) => {
        videosMax = Math.max(videosMax, ++videos);
        await app.sleep(60_000);
        videos -= 1;
        done.video.add(id);
      };
      const mail: MessageHandler = ({ id }) => void done.mail.add(id);
      await recipes.workOnTypes(app.client(), new Map(Object.entries({ video, mail })));
      return app;
    };
    const first = await work("first");
    const jobs = stack.spawn("sender").client().queue("jobs");
    const send = (groupId: string, length: number) =>
      jobs.sendBatch(Array.from({ length }, (_, data) => ({ data, groupId })));
    await send("video", 30);
    await send("mail", 50);
    await stack.sleep(10_000);
    expect([done.video.size, done.mail.size]).toEqual([0, 50]);
    first.kill();
    videos = 0;
    await crashNodes(stack);
    await work("second");
    await send("mail", 50);
    await stack.sleep(10_000);
    expect([done.video.size, done.mail.size]).toEqual([0, 100]);
    await stack.sleep(1_500_000);
    expect([done.video.size, videosMax]).toEqual([30, 2]);
  }));

test.each(["crash", "error"])("a long job resumes near the step of its %s", (fault) =>
  simulate(PLAN, async (stack) => {
    const client = stack.spawn("sender").client();
    await client.createQueue("imports", { attributes: { attempts: 5 } });
    const steps: number[] = [];
    const work = (name: string) => {
      const app = stack.spawn(name);
      const queue = app.client().queue("imports");
      const run = async (step: number): Promise<void> => {
        await app.sleep(1_000);
        if (steps.push(step) === 300 && fault === "error") throw new Error("bad");
      };
      queue.work(recipes.resumable(queue, 400, run), QUIET);
      return app;
    };
    const first = work("first");
    await client.queue("imports").send("import");
    await stack.sleep(300_500);
    first.kill();
    await crashNodes(stack);
    work("second");
    await stack.sleep(600_000);
    expect(new Set(steps).size).toBe(400);
    expect(steps.length).toBeLessThanOrEqual(410);
  }),
);

test("a job whose attempts fail within milliseconds continues at the failed step", () =>
  simulate({}, async (stack) => {
    const client = stack.spawn("worker").client();
    await client.createQueue("imports", { attributes: { attempts: 5 } });
    const queue = client.queue("imports");
    const [steps, failing]: [number[], Set<number>] = [[], new Set([2, 4])];
    const run = (step: number): void => {
      steps.push(step);
      if (failing.delete(step)) throw new Error("bad");
    };
    queue.work(recipes.resumable(queue, 6, run), QUIET);
    await queue.send("import");
    await stack.sleep(60_000);
    expect(steps).toEqual([0, 1, 2, 2, 3, 4, 4, 5]);
  }));

async function crashNodes(stack: StackCluster): Promise<void> {
  for (const id of stack.sim.ids) stack.sim.crashAtEffect(id, 1, "power");
  await stack.sleep(1_000);
  await stack.heal();
}

async function loadRecipes(): Promise<Recipes> {
  const page = readFileSync(new URL("../../../../docs/guides/recipes.md", import.meta.url), "utf8");
  const client = new URL("../../../../packages/client/src/index.ts", import.meta.url);
  const source = (page.match(/(?<=^```ts\n).*?(?=^```$)/gms) ?? []).join("");
  const options = { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ES2022 };
  const code = ts.transpile(source, options).replace("@kqueuey/client", client.href);
  return await import(`data:text/javascript,${encodeURIComponent(code)}`);
}
