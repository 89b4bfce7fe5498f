/** Follows docs/operate/disaster-recovery.md through the command line, after a data group has lost two of its nodes. */
import { createAdminClient, createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { run } from "../harness/commands.ts";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";

const QUEUES = ["a", "b", "c", "d", "e"];
const WAIT_MS = 120_000;

test("a group that lost two of its three nodes is recovered while the other queues keep serving", {
  timeout: 3 * WAIT_MS,
}, async () => {
  const cluster = await startCluster({ nodes: 5 });
  const admin = createAdminClient({ endpoints: cluster.endpoints });
  const awaitReplicasOn = (nodes: readonly number[]) =>
    until(
      async () => {
        const { groups } = await cluster.status(nodes[0] ?? 0);
        const plan = await admin.getPlan?.();
        const isPlaced = ({ leader, replicas }: (typeof groups)[number]): boolean =>
          leader > 0 && replicas.length === 3 && replicas.every((id) => nodes.includes(id));
        const isIdle = plan?.running.length === 0 && plan.next.length === 0;
        return isIdle && groups.length === 6 && groups.slice(1).every(isPlaced)
          ? groups.slice(1)
          : undefined;
      },
      { what: `three replicas of every group on nodes ${nodes.join(", ")}`, timeoutMs: WAIT_MS },
    );
  await admin.changePlan?.({ replicas: 3 });
  const groups = await awaitReplicasOn(cluster.running);
  await using client = createClient({ endpoints: cluster.endpoints });
  const groupOf = new Map<string, number>();
  for (const name of QUEUES) {
    await client.createQueue(name);
    await client.queue(name).send("before");
    groupOf.set(name, await cluster.groupOf(name));
  }
  // A group's leader has every confirmed message, so nothing is lost in the group that keeps it.
  const first = groups.find(({ id }) => id === groupOf.get("a"));
  const survivor = await cluster.leader({ queue: "a" });
  const dead = first?.replicas.filter((id) => id !== survivor) ?? [];
  const lost = groups.filter(({ replicas }) => dead.every((id) => replicas.includes(id)));
  const unaffected = QUEUES.filter((name) => lost.every(({ id }) => id !== groupOf.get(name)));
  expect(unaffected).not.toEqual([]);
  const early = await run(
    ["recover", "--group", String(first?.id), "-e", cluster.url(survivor)],
    "",
    5,
  );
  expect(early.output).toContain("has a leader");

  await Promise.all(dead.map((id) => cluster.kill(id)));
  const leader = await until(
    async () => {
      const status = await cluster.status(survivor);
      // Recovery is refused until a surviving leader has noticed the loss of its quorum.
      const led = status.groups.filter((group) => group.leader > 0).map(({ id }) => id);
      if (lost.some(({ id }) => led.includes(id))) return undefined;
      return cluster.running.find((id) => id === status.leader);
    },
    { what: "a leader of group 0, and none of the groups that lost their quorum" },
  );
  const at = ["--endpoint", cluster.url(cluster.otherThan(leader))];
  for (const name of unaffected) await client.queue(name).send("during");
  expect((await run(["cluster", "remove", String(dead[0]), ...at], "", 5)).output).toContain(
    "kqueuey recover --group",
  );

  for (const { id } of lost) {
    const { stdout } = await run(["recover", "--group", String(id), ...at]);
    const [, command = ""] = /To accept that: kqueuey (.*)/.exec(stdout) ?? [];
    expect((await run([...command.split(" "), ...at])).stdout).toContain(`recovered group ${id}`);
  }
  for (const id of dead)
    await until(() => admin.removeMember(id), { what: `the removal of node ${id}` });
  await awaitReplicasOn(cluster.running);

  // The recovered group no longer depends on its survivor.
  await cluster.kill(survivor);
  for (const name of ["a", ...unaffected]) {
    await client.queue(name).send("after");
    const texts = (await client.queue(name).receive({ maxMessages: 10, waitMs: 20_000 })).map(
      ({ text }) => text,
    );
    expect(texts).toEqual(name === "a" ? ["before", "after"] : ["before", "during", "after"]);
  }
});
