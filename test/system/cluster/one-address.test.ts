/** Tests that the operator's commands need only one address, and never reach another cluster by accident. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { STABLE_LEADERS } from "../harness/cluster.ts";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { listAt, numberAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";

async function kqueuey(endpoint: string, ...words: readonly string[]): Promise<unknown> {
  const program = new Program([...words, "--endpoint", endpoint, "--json"]);
  const { code } = await program.ended();
  if (code !== 0) throw new Error(program.output);
  return JSON.parse(program.stdout);
}

async function identityAt(url: string): Promise<unknown> {
  const init = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
  const response = await fetch(`${url}/kqueuey.v1.ClusterService/Status`, init);
  return /"identity":"([^"]+)"/.exec(await response.text())?.[1];
}

test("commands sent to a follower act on its cluster, although the advertised addresses lead to another with the same id", async () => {
  const staging = await startCluster({ nodes: 1 });
  const prod = await prepareCluster({ id: staging.id, flags: STABLE_LEADERS });
  for (const { id } of prod.nodes) {
    const flags = prod.flagsOf(id).map((flag) => flag.replaceAll(/=http:[^,]+/g, ""));
    const program = new Program(["serve", ...flags, "--client-url", staging.url(1)]);
    onTestFinished(() => program.kill());
  }
  for (const { clientUrl } of prod.nodes) {
    await until(async () => (await identityAt(clientUrl)) !== undefined, { what: "an identity" });
  }
  const ids = prod.nodes.map(({ id }) => id);
  const leader = await prod.leader({ ids });
  // Draining the leader would cause a failover during the next command.
  const [follower = 0, drained = 0] = ids.filter((id) => id !== leader);
  const endpoint = prod.url(follower);

  await kqueuey(endpoint, "queue", "create", "jobs");
  await kqueuey(endpoint, "cluster", "drain", `${drained}`);
  const nodes = listAt(await kqueuey(endpoint, "cluster", "nodes"), "nodes");
  expect(nodes).toMatchObject(ids.map((id) => ({ drained: id === drained })));
  expect(numberAt(await kqueuey(endpoint, "cluster", "lost"), "count")).toBe(0);
  const backup = await kqueuey(endpoint, "backup", `${join(prod.folder, "backups")}/`);
  // The backup has the queue and its managed dead-letter queue.
  expect(numberAt(backup, "queues")).toBe(2);
  expect(JSON.stringify(await kqueuey(staging.url(1), "queue", "list"))).not.toContain("jobs");

  await kqueuey(endpoint, "key", "create", "aaa", "--allow", "all");
  await kqueuey(endpoint, "key", "create", "bbb", "--allow", "all");
  const keys = await until(
    async () => {
      const response = await fetch(`${endpoint}/access/keys?limit=1&after=aaa`);
      const page = listAt(await response.json(), "keys");
      return page.length > 0 && page;
    },
    { what: "the follower to apply the second key" },
  );
  expect(keys.map((key) => textAt(key, "id"))).toEqual(["bbb"]);
});
