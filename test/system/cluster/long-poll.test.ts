/** Tests long polling on every node of a real cluster. */
import { randomUUID } from "node:crypto";
import { connect } from "node:net";
import { describe, expect, test } from "vitest";
import { type Cluster, STABLE_LEADERS } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { HttpQueue } from "../harness/http-queue.ts";

const shared = shareCluster({ flags: STABLE_LEADERS });

describe("long polling", () => {
  test("a long poll on any node returns as soon as a message arrives", async () => {
    const cluster = await shared();
    for (const layout of cluster.nodes) {
      const queue = await HttpQueue.create(layout.clientUrl, `soon${layout.id}`);
      const startedMs = performance.now();
      const poll = queue.receive(15_000);
      await queue.send(1);
      expect(await poll).toHaveLength(1);
      expect(performance.now() - startedMs).toBeLessThan(10_000);
    }
  });

  test("a long poll whose client has disconnected is not given messages", async () => {
    const cluster = await shared();
    for (const layout of cluster.nodes) {
      const queue = await HttpQueue.create(layout.clientUrl, `q${layout.id}`);
      for (let round = 0; round < 5; round += 1) await pollAndDisconnect(cluster, layout.id);
      await queue.send(10);
      const deliveries = await queue.receive(5_000);
      // All ten arrive with a receive count of 1, so none was leased to the disconnected client.
      expect(deliveries).toMatchObject(Array.from({ length: 10 }, () => ({ receiveCount: 1 })));
    }
  });
});

/** Starts a long poll on a new socket, waits until the node has read it, and resets the connection. */
async function pollAndDisconnect(cluster: Cluster, id: number): Promise<void> {
  const { clientPort, clientUrl } = cluster.node(id);
  const body = JSON.stringify({
    queue: `q${id}`,
    maxMessages: 10,
    waitMs: 20_000,
    requestId: randomUUID(),
  });
  const socket = connect(clientPort, "127.0.0.1");
  await new Promise<void>((resolve, reject) => {
    socket.once("connect", resolve);
    socket.once("error", reject);
  });
  socket.write(
    `POST /kqueuey.v1.QueueService/Receive HTTP/1.1\r\nhost: 127.0.0.1\r\n` +
      `content-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
  );
  await new HttpQueue(clientUrl, `q${id}`).receive(100);
  await new Promise<void>((resolve) => {
    socket.once("close", () => resolve());
    socket.resetAndDestroy();
  });
}
