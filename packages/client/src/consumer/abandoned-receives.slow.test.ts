/** Tests that a message whose receive response is lost uses no attempt, whatever its consumer does next. */
import { describe, expect, onTestFinished, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import type { Transport } from "../api/transport.ts";
import { noop } from "../async/noop.ts";
import { createClient } from "../client.ts";

const BODY = "the lost job";

describe.each([1, 3])("a lost response from a queue with %i partitions", (partitions) => {
  /** Returns a client that loses its connection with the first job, and then cannot connect for `outageMs`. */
  async function start(outageMs: number) {
    const cluster = await startJobCluster({ attempts: 1, visibilityTimeoutMs: 10_000, partitions });
    const { endpoints, transport: direct } = cluster.kq;
    const { timers } = direct;
    const loss = { atMs: Number.NEGATIVE_INFINITY, inTransit: noop };
    const connect: Transport["connect"] = (url, events) => {
      const socket = direct.connect(url, {
        ...events,
        opened: () => {
          if (timers.nowMs() < loss.atMs + outageMs) socket.terminate();
          else events.opened();
        },
        received: (bytes) => {
          if (loss.atMs >= 0 || !Buffer.from(bytes).includes(BODY)) return events.received(bytes);
          loss.atMs = timers.nowMs();
          loss.inTransit();
          socket.terminate();
        },
      });
      return socket;
    };
    const client = createClient({ endpoints, transport: { ...direct, connect } });
    onTestFinished(() => client.close());
    await cluster.queue.send(BODY);
    const lost = () => cluster.kq.until(() => loss.atMs >= 0);
    const expectUnused = async (): Promise<void> => {
      await cluster.kq.advance("15s");
      const messages = await cluster.queue.receive();
      expect(messages.map(({ attempt }) => attempt)).toEqual([1]);
    };
    return { kq: cluster.kq, client, queue: client.queue("q"), loss, lost, expectUnused };
  }

  test.each([0, 5_500, 8_900])("the job runs once after an outage of %i ms", async (outageMs) => {
    const { kq, queue } = await start(outageMs);
    const attempts: number[] = [];
    queue.work((_, { attempt }) => void attempts.push(attempt), { visibilityTimeoutMs: 10_000 });
    await kq.advance("15s");
    expect(attempts).toEqual([1]);
  });

  test.each([100, 6_000])(
    "a client that closes during an outage of %i ms returns the job",
    async (outageMs) => {
      const { client, queue, lost, expectUnused } = await start(outageMs);
      queue.work(noop);
      await lost();
      await client.close();
      await expectUnused();
    },
  );

  test("a worker that pauses while the response is on its way returns the job", async () => {
    const { queue, loss, expectUnused } = await start(0);
    const worker = queue.work(noop);
    loss.inTransit = () => worker.pause();
    await expectUnused();
  });

  test("a long poll keeps waiting if the leases of its lost response have ended", async () => {
    const { kq, queue, lost } = await start(3_000);
    const poll = queue.receive({ maxMessages: 1_000, waitMs: 20_000, visibilityTimeoutMs: 1_000 });
    await lost();
    await kq.advance("8s");
    await queue.send("the next job");
    expect((await poll).map(({ body }) => Buffer.from(body).toString())).toEqual(["the next job"]);
  });

  test("a receive that times out during the outage returns the job", async () => {
    const { queue, expectUnused } = await start(3_000);
    await expect(queue.receive({ timeoutMs: 1_000 })).rejects.toMatchObject({
      code: "DEADLINE_EXCEEDED",
    });
    await expectUnused();
  });
});
