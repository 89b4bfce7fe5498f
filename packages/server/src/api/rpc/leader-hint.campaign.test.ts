/** Tests what the stream tells a client about the partitions of a queue, and what it passes on to the broker. */
import { must } from "@kqueuey/base";
import {
  decodeReceiveResponse,
  encodeSendRequest,
  encodeTombstoneRequest,
  METHOD,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import { PARTITIONS_MAX } from "@kqueuey/queue";
import { expect, test, vi } from "vitest";
import { context, PartitionBench } from "../../../test/partition-bench.ts";
import { startRpcServer } from "../../../test/rpc/rpc-server.ts";
import { TestClient } from "../../../test/rpc/stream-client.ts";
import { leaderOfQueue, openPartitionsOf } from "./leader-hint.ts";

test("the API allows as many partitions as the engine", () => {
  expect(RELAXED_LIMITS.partitions.max).toBe(PARTITIONS_MAX);
});

test("a response names the leader of the partition that stored the message or issued the receipt", async () => {
  const bench = new PartitionBench();
  await bench.create("q", { partitions: 2 });
  await bench.sendEach("q", ["so that a generation is draining"]);
  await bench.drain("q");
  await bench.set("q", { partitions: 3 });
  bench.cluster.advance(200);
  const { engine, broker } = bench.cluster.node;
  await using server = await startRpcServer(broker, {
    leaderUrl: (queue, key) => `http://node-${leaderOfQueue(engine, queue, key)}`,
    partitionsOf: (queue) => openPartitionsOf(engine, queue),
  });
  const client = new TestClient(server);
  await client.hello();
  const leaders = new Set<string>();
  for (let turn = 0; turn < 12; turn++) {
    const head = { queue: "q", omitSuccesses: true, requestId: `call ${turn}` };
    client.request(1, METHOD.send, (w) =>
      encodeSendRequest(w, { ...head, messages: [{ body: "a" }] }),
    );
    const sent = await bench.finish(client.next());
    const holder = (await bench.describe("q")).partitions?.find(({ available }) => available > 0);
    const { groups } = await bench.run((each) => each.clusterStatus(context()));
    const leaderUrl = `http://node-${groups.find(({ id }) => id === holder?.raftGroup)?.leader}`;
    leaders.add(leaderUrl);
    client.receive(2, { requestId: head.requestId });
    const received = await bench.finish(client.next());
    const [message] = decodeReceiveResponse(received.bytes, received.payloadStart).messages;
    const receiptHandles = [must(message, "a message").receiptHandle];
    client.request(3, METHOD.tombstone, (w) =>
      encodeTombstoneRequest(w, { ...head, requestId: "", receiptHandles, runs: [] }),
    );
    const hint = { leaderUrl, partitions: 3 };
    expect([sent, received, await bench.finish(client.next())]).toMatchObject([hint, hint, hint]);
  }
  expect(leaders.size).toBeGreaterThan(1);
});

test("only a receive that is marked as a first attempt reaches the broker as one", async () => {
  const bench = new PartitionBench({ nodes: 1 });
  await bench.create("q", { partitions: 2 });
  const { broker } = bench.cluster.node;
  const receive = vi.spyOn(broker, "receive");
  await using server = await startRpcServer(broker);
  const client = new TestClient(server);
  await client.hello();
  for (const firstAttempt of [true, false]) {
    client.receive(1, { requestId: "r", firstAttempt });
    await bench.finish(client.next());
  }
  expect(receive.mock.calls.map(([{ isFirstReceive }]) => isFirstReceive)).toEqual([true, false]);
});
