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
  start(children: QueueHandle, parents: QueueHandle, id: string, items: unknown[]): Promise<void>;
  afterAll(children: QueueHandle, finish: (values: unknown[]) => unknown): MessageHandler;
  workOnTypes(client: ClusterClient, handlers: Map<string, MessageHandler>): Promise<unknown>;
  resumable(queue: QueueHandle, steps: number, run: (step: number) => unknown): MessageHandler;
}

const PLAN = { nodes: 3 };
const QUIET = { onError: () => undefined };
const recipes = await loadRecipes();

test("a parent runs once with all results, although its sender, the workers and the nodes crash", () =>
  simulate(PLAN, async (stack) => {
    const { children, parents } = await createFamily(stack);
    const [items, finished]: [number[], unknown[]] = [[1, 2, 3, 4, 5, 6], []];
    const work = (name: string) => {
      const app = stack.spawn(name);
      const client = app.client();
      const own = client.queue<number>("children");
      own.work(({ data }) => app.sleep(10_000).then(() => data * 2), { concurrency: 2, ...QUIET });
      const handler = recipes.afterAll(client.queue("children"), (values) => finished.push(values));
      client.queue("parents").work(handler, QUIET);
      return app;
    };
    const crashing: QueueHandle = Object.create(parents);
    crashing.send = () => Promise.reject(new Error("crash"));
    await expect(recipes.start(children, crashing, "r1", items)).rejects.toThrow("crash");
    const first = work("first");
    await stack.sleep(12_000);
    for (const _ of [1, 2]) await recipes.start(children, parents, "r1", items);
    first.kill();
    await crashNodes(stack);
    work("second");
    await stack.sleep(600_000);
    expect(finished).toEqual([[2, 4, 6, 8, 10, 12]]);
  }));

test("a parent is dead-lettered for a dead or unknown child or after its time to live, and can be redriven", () =>
  simulate({}, async (stack) => {
    const { client, children, parents } = await createFamily(stack);
    const finished: unknown[] = [];
    const errors = async () =>
      (await client.peekMessages("parents", { state: "dead" })).messages.map(
        (each) => each.lastError,
      );
    parents.work(
      recipes.afterAll(children, (values) => finished.push(values)),
      QUIET,
    );
    await recipes.start(children, parents, "purged", [1]);
    await client.purgeQueue("children");
    await stack.sleep(60_000);
    expect(await errors()).toEqual([expect.stringMatching(/^child \S+ is unknown$/)]);
    await client.purgeQueue("parents.dead");

    let isBroken = true;
    const worker = children.work(() => (isBroken ? Promise.reject(new Error("bad")) : 7), QUIET);
    await recipes.start(children, parents, "dead", [1]);
    await stack.sleep(60_000);
    expect(await errors()).toEqual([expect.stringMatching(/^child \S+ is dead$/)]);
    isBroken = false;
    for (const queue of [children, parents]) {
      const { messages } = await client.peekMessages(queue.name, { state: "dead" });
      for (const { id } of messages) await queue.redrive(id);
    }
    await stack.sleep(60_000);
    expect(finished).toEqual([[7]]);

    await worker.stop();
    const shortLived: QueueHandle = Object.create(parents);
    shortLived.send = (message) => parents.send(Object.assign({}, message, { ttlMs: 30_000 }));
    await recipes.start(children, shortLived, "unattended", [1]);
    await stack.sleep(60_000);
    expect(await errors()).toEqual(["expired"]);
  }));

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

async function createFamily(stack: StackCluster) {
  const client = stack.spawn("sender").client();
  for (const name of ["children", "parents"])
    await client.createQueue(name, { attributes: { attempts: 3, deadLetterExpired: true } });
  return { client, children: client.queue("children"), parents: client.queue("parents") };
}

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
