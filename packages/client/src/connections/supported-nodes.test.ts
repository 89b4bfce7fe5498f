/** Tests the client against nodes that introduce themselves with a lower feature level or protocol version. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, onTestFinished, test, vi } from "vitest";
import { withWelcome } from "../../test/older-transport.ts";
import { deadLetterCallsOf } from "../admin/dead-letter-calls.ts";
import { createClient } from "../index.ts";
import { createTestCluster } from "../testing/index.ts";
import { Connection } from "./connection.ts";

const SELECTION = { store: "failed", source: "q", token: "counted" };

function start(changes: Parameters<typeof withWelcome>[1]) {
  const kq = createTestCluster({ nodes: 1, time: "manual" });
  const transport = withWelcome(kq.transport, changes);
  const client = createClient({ endpoints: kq.endpoints, transport, timeoutMs: 5_000 });
  onTestFinished(() => client.close());
  return { kq, client };
}

test("a node of release 2.0.0 at level 9 is sent the features of its protocol version", async () => {
  const { client } = start({ protocolVersion: 24, featureLevel: 9 });
  await client.createQueue("q");
  await client.setQueueAttributes("q", { retentionMs: 60_000 });
  expect((await client.listQueues({ retentionMs: 60_000 })).queues).toEqual(["q"]);
});

test("no call with a selection of dead letters is sent to a node of release 2.0.0", async () => {
  const { client } = start({ protocolVersion: 24 });
  const calls = deadLetterCallsOf(client);
  const request = vi.spyOn(Connection.prototype, "request");
  onTestFinished(() => request.mockRestore());
  for (const call of [
    () => client.describeDeadLetters("q"),
    () => client.peekMessages(SELECTION),
    () => client.redrive(SELECTION),
    () => client.purgeDeadLetters(SELECTION),
    () => calls.deleteOne(SELECTION, "id", {}),
    () => calls.redriveOne(SELECTION, "id", {}),
  ])
    await expect(call()).rejects.toMatchObject({
      code: "UNSUPPORTED",
      message: expect.stringContaining("upgrade all nodes"),
      details: { feature: "selections of dead letters" },
    });
  expect(request).not.toHaveBeenCalled();
});

test("a change whose response was lost has an unknown outcome if its retry meets a node of release 2.0.0", async () => {
  const { kq, client } = start({});
  await client.createQueue("failed");
  const request = vi.spyOn(Connection.prototype, "request");
  onTestFinished(() => request.mockRestore());
  request.mockImplementationOnce(function (this: Connection, _method, _write, call) {
    this.protocolVersion = 24;
    queueMicrotask(() =>
      call.failed(new KQueueyError("UNAVAILABLE", "the response was lost"), true),
    );
    return 1;
  });
  const failure = client.purgeDeadLetters(SELECTION).catch((error: unknown) => error);
  await kq.advance(2_000);
  expect(await failure).toMatchObject({ code: "OUTCOME_UNKNOWN" });
});
