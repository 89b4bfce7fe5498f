/** Tests that a misconfigured node refuses to start or to join, and explains why. */
import { describe, expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { prepareCluster, shareCluster } from "../harness/fixture.ts";
import { HttpQueue } from "../harness/http-queue.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";

const shared = shareCluster();

/** Returns the flags of node `id` with some values replaced. */
function flagsWith(
  cluster: Cluster,
  id: number,
  changes: Readonly<Record<string, string>>,
): string[] {
  const flags = cluster.flagsOf(id);
  return flags.map((word, index) => changes[flags[index - 1] ?? ""] ?? word);
}

async function failedStartOutput(args: readonly string[]): Promise<string> {
  const program = new Program(["serve", ...args]);
  const { code } = await program.ended();
  expect(code).not.toBe(0);
  expect(code).not.toBe(null);
  return program.output;
}

describe("startup checks", () => {
  test("a node refuses to start on a data directory that another process is using", async () => {
    const cluster = await shared();
    const ports = await freePorts(2);
    const [clientPort = 0, peerPort = 0] = ports;
    const output = await failedStartOutput(
      flagsWith(cluster, 1, {
        "--client-listen": `127.0.0.1:${clientPort}`,
        "--peer-listen": `127.0.0.1:${peerPort}`,
        "--peers": `1@127.0.0.1:${peerPort}`,
      }),
    );
    expect(output).toMatch(/in use/);
    expect(output).toContain(cluster.node(1).directory);
    await cluster.leader();
  });

  test("a node refuses to start on the data directory of another cluster", async () => {
    const cluster = await shared();
    cluster.program(1).signal("SIGTERM");
    await cluster.program(1).ended();
    const output = await failedStartOutput(flagsWith(cluster, 1, { "--cluster-id": "another" }));
    expect(output).toContain(cluster.node(1).directory);
    expect(output).toMatch(/belongs to a cluster other than "another"/);
    expect(output).toContain("--cluster-id");
    // The failed start changed nothing, so the node still starts with the right cluster id.
    cluster.start(1);
    await cluster.leader();
  });

  test("a node refuses to start on the data directory of another node", async () => {
    const cluster = await shared();
    cluster.program(2).signal("SIGTERM");
    await cluster.program(2).ended();
    const output = await failedStartOutput(
      flagsWith(cluster, 2, {
        "--storage-directory": cluster.node(2).directory,
        "--node-id": "4",
      }).map((word) => word.replace("2@127", "4@127")),
    );
    expect(output).toMatch(/node/);
    cluster.start(2);
    await cluster.leader();
  });

  test("a node whose port is in use names the port and the flag that changes it", async () => {
    const cluster = await shared();
    const [free = 0] = await freePorts(1);
    const output = await failedStartOutput(
      flagsWith(cluster, 1, {
        "--peer-listen": `127.0.0.1:${free}`,
        "--peers": `1@127.0.0.1:${free}`,
        "--storage-directory": `${cluster.node(1).directory}-other`,
      }),
    );
    expect(output).toContain(String(cluster.node(1).clientPort));
    expect(output).toContain("--client-listen");
  });
});

describe("peer identity checks", () => {
  test("a node with a different cluster id cannot join, and the right node can take its place", async () => {
    const cluster = await prepareCluster();
    cluster.start(1);
    cluster.start(2);
    const foreignNode = new Program([
      "serve",
      ...flagsWith(cluster, 3, {
        "--cluster-id": "other",
        "--storage-directory": `${cluster.node(3).directory}-other`,
      }),
    ]);
    try {
      await until(() => /cluster/i.test(foreignNode.output) && /other/.test(foreignNode.output), {
        what: "the foreign node to log that it was rejected",
      });
      // Nodes with empty directories bootstrap a cluster only when every listed peer reports that it is empty too.
      expect(await cluster.ready(1)).toBe(false);
    } finally {
      await foreignNode.kill();
    }
    cluster.start(3);
    await cluster.leader();
    const queue = await HttpQueue.create(cluster.url(1), "work");
    await queue.send(10);
    expect((await queue.depth()).available).toBe(10);
  });

  test("a second node with the same node id does not replace the first", async () => {
    const cluster = await shared();
    const queue = await HttpQueue.create(cluster.url(1), "work");
    const [clientPort = 0, peerPort = 0] = await freePorts(2);
    const duplicate = new Program([
      "serve",
      ...flagsWith(cluster, 3, {
        "--client-listen": `127.0.0.1:${clientPort}`,
        "--peer-listen": `127.0.0.1:${peerPort}`,
        "--storage-directory": `${cluster.node(3).directory}-twin`,
      }).map((word) =>
        word.replace(
          `127.0.0.1:${cluster.node(3).peerPort}=${cluster.url(3)}`,
          `127.0.0.1:${peerPort}=http://127.0.0.1:${clientPort}`,
        ),
      ),
    ]);
    try {
      await queue.send(100);
      await until(
        () =>
          !duplicate.running || /refus|same id|another|already|probation/i.test(duplicate.output),
        {
          what: "the duplicate node to be rejected",
        },
      );
      await queue.send(100);
      const status = await cluster.status(await cluster.leader());
      expect(status.nodes).toHaveLength(3);
    } finally {
      await duplicate.kill();
    }
    expect((await queue.depth()).available).toBe(200);
    await cluster.leader();
  });
});
