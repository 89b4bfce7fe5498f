/**
 * Tests the dead-letter calls and commands of each release against a node of the other release, and the current ones
 * against a current node whose cluster has not been upgraded yet.
 */
import { type ClusterClient, createClient, type DeadLetterSelection } from "@kqueuey/client";
import { expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { buildRelease } from "./earlier-program.ts";
import { PREVIOUS_RELEASE } from "./releases.ts";
import { startWith, stopNode } from "./rolling-restart.ts";

test("on a node of the previous release, an unambiguous redrive works and the other calls are refused", async ({
  skip,
}) => {
  const earlier = await buildRelease(PREVIOUS_RELEASE, skip);
  const cluster = await prepareCluster({ nodes: 1 });
  cluster.install(1, earlier.program);
  cluster.startAll();
  await cluster.leader();
  await using client = createClient({ endpoints: cluster.endpoints });
  const kqueuey = commandLineOf(cluster);
  await createQueues(client);
  await client.queue("failed").send("live");

  await client.redrive("alpha");
  await expectRedriven(client, "alpha");
  await client.redrive("own");
  await expectRedriven(client, "own");
  await client.redrive("plain");
  await expectRedriven(client, "gamma");
  expect(await client.listRedrives("alpha")).toMatchObject([{ status: "completed", moved: 1 }]);

  await expect(client.redrive("failed")).rejects.toThrow("the name failed is ambiguous");
  for (const call of [
    () => client.describeDeadLetters("beta"),
    () => client.purgeDeadLetters("beta"),
    () => client.redrive({ store: "failed" }, { destination: "own" }),
  ])
    await expect(call()).rejects.toMatchObject({ code: "UNSUPPORTED" });
  for (const line of ["dlq list beta", "dlq purge beta"])
    expect(await kqueuey(line)).toMatch(/use the kqueuey command of release 2\.0\.0.*exit 5$/s);
  expect(await kqueuey("dlq redrive failed")).toMatch(/--source failed.*--store failed.*exit 2$/s);
  for (const line of ["dlq list", "queue list"])
    expect(await kqueuey(line)).toMatch(/^beta .* up to 2 in failed/m);
  expect(await kqueuey("dlq redrive beta --follow")).toMatch(/moved 1 message\s+exit 0$/);
  await expectRedriven(client, "beta");
  expect(await textsIn(client, "failed")).toEqual(["live"]);
});

test("the client and the command line of the previous release list, redrive and delete dead letters", async ({
  skip,
}) => {
  const earlier = await buildRelease(PREVIOUS_RELEASE, skip);
  const cluster = await startCluster({ nodes: 1 });
  await using client = (await earlier.loadClient()).createClient({ endpoints: cluster.endpoints });
  const kqueuey = async (line: string): Promise<string> =>
    (await earlier.run([...line.split(" "), "--endpoint", cluster.url(1)])).stdout;
  await createQueues(client);
  await client.queue("failed").send("live");

  expect(await kqueuey("dlq list alpha")).toMatch(/^1 dead letter of alpha\n/);
  expect(await kqueuey("dlq redrive alpha --follow")).toContain("moved 1 message\n");
  await expectRedriven(client, "alpha");
  await client.redrive("plain");
  await expectRedriven(client, "gamma");
  expect(await client.purgeDeadLetters("beta")).toEqual({ deleted: 1 });
  const [{ messageId }] = JSON.parse(await kqueuey("dlq list own --json")).messages;
  expect(await kqueuey(`dlq show own ${messageId}`)).toContain("of own");
  expect(await kqueuey(`dlq delete own ${messageId}`)).toContain("was deleted");
  expect(await textsIn(client, "failed")).toEqual(["live"]);
});

test("until the cluster is upgraded, a redrive keeps to its selection, is refused or reports its failure", async ({
  skip,
}) => {
  const earlier = await buildRelease(PREVIOUS_RELEASE, skip);
  const cluster = await prepareCluster({ nodes: 1 });
  cluster.install(1, earlier.program);
  cluster.startAll();
  await cluster.leader();
  await using client = createClient({ endpoints: cluster.endpoints });
  const kqueuey = commandLineOf(cluster);
  await createQueues(client);
  await client.queue("failed").send("live");
  await client.queue("own.dead").send("sent");
  await stopNode(cluster, 1);
  startWith(cluster, 1, undefined);
  await cluster.leader();

  const counted = await selectionOf(client, "beta");
  await addLetter(client, "beta", "failed", "later");
  await expect(client.redrive(counted)).rejects.toMatchObject({ code: "UNSAFE" });
  expect(await client.purgeDeadLetters(counted)).toEqual({ deleted: 1 });
  await client.redrive("plain");
  await expectRedriven(client, "gamma");

  // The node refuses the selection of a store that has a live message, so only its name can start a task.
  const whole = await selectionOf(client, "failed");
  await expect(client.redrive(whole)).rejects.toMatchObject({ code: "UNSUPPORTED" });
  expect(await kqueuey("dlq redrive failed --to own")).toMatch(/cluster upgrade.*exit 5$/s);
  expect(await kqueuey("dlq redrive failed --follow")).toMatch(
    /moved 1 message; .*no-source.*exit 5$/s,
  );
  expect(await textsIn(client, "alpha")).toEqual(["of alpha"]);
  expect(await textsIn(client, "failed")).toEqual(["live", "later"]);
  expect(await kqueuey("dlq redrive beta --follow")).toMatch(/moved 1 message\s+exit 0$/);
  expect(await kqueuey("dlq redrive own --follow")).toMatch(/letters of own remain.*exit 5$/s);
  expect(await textsIn(client, "own.dead")).toEqual(["sent"]);

  expect(await kqueuey("cluster upgrade")).toMatch(/exit 0$/);
  expect(await kqueuey("dlq redrive own --follow")).toMatch(/moved 1 message\s+exit 0$/);
  expect(await textsIn(client, "own")).toEqual(["of own", "sent"]);
  expect(await textsIn(client, "failed")).toEqual(["live"]);
});

async function selectionOf(client: ClusterClient, name: string): Promise<DeadLetterSelection> {
  const { selection } = await client.describeDeadLetters(name);
  if (selection === undefined) throw new Error(`queue ${name} has no dead-letter queue`);
  return selection;
}

/** Returns a function that runs a current command, and returns its output followed by its exit code. */
function commandLineOf(cluster: Cluster): (line: string) => Promise<string> {
  return async (line) => {
    const program = new Program([...line.split(" "), "--endpoint", cluster.url(1)]);
    const { code } = await program.ended();
    return `${program.output}\nexit ${code}`;
  };
}

/** Creates the sources `alpha` and `beta` of `failed`, `gamma` of `plain`, and `own`, each with one dead letter. */
async function createQueues(client: ClusterClient): Promise<void> {
  await client.createQueue("failed");
  await client.createQueue("plain", { attributes: { attempts: 0 } });
  const stores = { alpha: "failed", beta: "failed", gamma: "plain", own: undefined };
  for (const [name, store] of Object.entries(stores)) {
    const named = store === undefined ? {} : { deadLetter: { queue: store } };
    await client.createQueue(name, { attributes: { attempts: 1, ...named } });
    await addLetter(client, name, store ?? `${name}.dead`, `of ${name}`);
  }
}

/** Lets a message fail in an empty queue that allows one attempt, and waits until `store` has it. */
async function addLetter(
  client: ClusterClient,
  name: string,
  store: string,
  text: string,
): Promise<void> {
  const queue = client.queue(name);
  await queue.send(text);
  await queue.release(await queue.receive({ waitMs: 10_000 }));
  await until(
    async () => {
      await queue.receive();
      return (await textsIn(client, store)).includes(text);
    },
    { what: `the dead letter of ${name}` },
  );
}

/** Waits until the dead letter of a queue has returned to it, and its redrive has ended. */
async function expectRedriven(client: ClusterClient, name: string): Promise<void> {
  await expect.poll(() => textsIn(client, name)).toEqual([`of ${name}`]);
  await expect.poll(async () => (await client.listRedrives(name))[0]?.status).toBe("completed");
}

async function textsIn(client: ClusterClient, name: string): Promise<unknown[]> {
  const { messages } = await client.peekMessages(name, { state: "all" });
  return messages.map(({ text }) => text);
}
