/** Tests how a backup is retried when its repository fails. */
import { createServer } from "node:http";
import { KQueueyError } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { cliContext, setUp } from "../testing/command-line.ts";
import { BackupSource } from "./backup-source.ts";

test("after a repository failure the stream is closed, so that the only node can serve the retry at once", async () => {
  let isBusy = false;
  const node = createServer((_request, response) => {
    response.statusCode = isBusy ? 429 : 200;
    if (isBusy) return response.end("another backup is being read from this node");
    isBusy = true;
    response.once("close", () => {
      isBusy = false;
    });
    // The body exceeds the socket buffers, so the response stays open until the client reads or closes it.
    return response.end(Buffer.alloc(64 * 1_048_576));
  });
  await new Promise<void>((resolve) => node.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    node.closeAllConnections();
    node.close();
  });
  const address = node.address();
  const clientUrl = `http://127.0.0.1:${typeof address === "object" ? address?.port : ""}`;
  const t = setUp();
  const cluster = await t.cluster();
  t.spy.stubStatus([{ clientUrl }]);
  const warnings: string[] = [];
  const context = cliContext({
    connect: () => t.spy.wrap(cluster.client()),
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
