/** Tests how a backup is retried when its repository fails or when it is damaged. */
import { readFileSync } from "node:fs";
import { createClient } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { ClientSpy } from "../testing/client-spy.ts";
import { cliContext } from "../testing/command-line.ts";
import { startAdminNode } from "../testing/http-node.ts";
import { BackupSource } from "./backup-source.ts";

test("after a repository failure the stream is closed, so that the only node can serve the retry at once", async () => {
  let isBusy = false;
  const node = await startAdminNode((_request, response) => {
    response.statusCode = isBusy ? 429 : 200;
    if (isBusy) return response.end("another backup is being read from this node");
    isBusy = true;
    response.once("close", () => {
      isBusy = false;
    });
    // The body exceeds the socket buffers, so the response stays open until the client reads or closes it.
    return response.end(Buffer.alloc(64 * 1_048_576));
  });
  onTestFinished(node.close);
  const warnings: string[] = [];
  const context = cliContext({
    env: { KQUEUEY_ENDPOINT: node.url },
    err: (text) => warnings.push(text),
  });
  const options = { endpoint: undefined, context: undefined, timeout: undefined, json: undefined };
  let attempts = 0;
  await new BackupSource(context, options).withStream(async ({ source }) => {
    await source[Symbol.asyncIterator]().next();
    attempts += 1;
    if (attempts === 1) throw new KQueueyError("UNAVAILABLE", "the store can't be used now");
  });
  expect(warnings).toEqual(["kqueuey: the store can't be used now; trying again\n"]);
});

test("a damaged backup from the only follower is taken again from the leader, which has all bodies", async () => {
  const file = new URL("../../../server/testdata/backup-version-1.kq", import.meta.url);
  const stub = await startAdminNode((_request, response) => response.end(readFileSync(file)), 2);
  onTestFinished(stub.close);
  const spy = new ClientSpy();
  spy.stubStatus([{}, {}]);
  const context = cliContext({
    env: { KQUEUEY_ENDPOINT: stub.url },
    connect: (endpoints) => spy.wrap(createClient({ endpoints })),
  });
  const options = { endpoint: undefined, context: undefined, timeout: undefined, json: true };
  const used: number[] = [];
  const best = await new BackupSource(context, options).withBestStream(async ({ node }) => {
    used.push(node);
    return { node, damage: { lostMessages: node === 1 ? 0 : 3 } };
  });
  expect([used, best.node]).toEqual([[2, 1], 1]);
});

test("a backup is not retried if a group has stopped", async () => {
  const text = "the backup could not be taken: group 2 has stopped after an internal error";
  let requests = 0;
  const node = await startAdminNode((_request, response) => {
    requests += 1;
    response.writeHead(503).end(text);
  });
  onTestFinished(node.close);
  const context = cliContext({ env: { KQUEUEY_ENDPOINT: node.url } });
  const options = { endpoint: undefined, context: undefined, timeout: undefined, json: true };
  await expect(new BackupSource(context, options).withStream(async () => 0)).rejects.toThrow(text);
  expect(requests).toBe(1);
});
