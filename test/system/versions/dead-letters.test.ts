/** Tests the dead-letter calls and commands of each release against a node of the other release. */
import { type ClusterClient, createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { buildRelease } from "./earlier-program.ts";
import { PREVIOUS_RELEASE } from "./releases.ts";

test("on a node of the previous release, an unambiguous redrive works and the other calls are refused", async ({
  skip,
}) => {
  const earlier = await buildRelease(PREVIOUS_RELEASE, skip);
  const cluster = await prepareCluster({ nodes: 1 });
  cluster.install(1, earlier.program);
  cluster.startAll();
  await cluster.leader();
  await using client = createClient({ endpoints: cluster.endpoints });
  const kqueuey = async (line: string): Promise<string> => {
    const program = new Program([...line.split(" "), "--endpoint", cluster.url(1)]);
    const { code } = await program.ended();
    return `${program.output}\nexit ${code}`;
  };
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

/** Creates the sources `alpha` and `beta` of `failed`, `gamma` of `plain`, and `own`, each with one dead letter. */
async function createQueues(client: ClusterClient): Promise<void> {
  await client.createQueue("failed");
  await client.createQueue("plain", { attributes: { attempts: 0 } });
  const stores = { alpha: "failed", beta: "failed", gamma: "plain", own: undefined };
  for (const [name, store] of Object.entries(stores)) {
    const named = store === undefined ? {} : { deadLetter: { queue: store } };
    await client.createQueue(name, { attributes: { attempts: 1, ...named } });
    const queue = client.queue(name);
    await queue.send(`of ${name}`);
    await queue.release(await queue.receive({ waitMs: 10_000 }));
    await until(
      async () => {
        await queue.receive();
        return (await textsIn(client, store ?? `${name}.dead`)).includes(`of ${name}`);
      },
      { what: `the dead letter of ${name}` },
    );
  }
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
