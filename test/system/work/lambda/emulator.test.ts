/** Tests `kqueuey work --lambda --post` against a server that responds as Lambda's runtime interface emulator does. */
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../../harness/fixture.ts";
import { listAt, numberAt, textAt } from "../../harness/rpc.ts";
import { prepareWork } from "../work-fixture.ts";

function respondTo(records: readonly unknown[]): object {
  const withBody = (body: string) => records.filter((record) => textAt(record, "body") === body);
  if (withBody("throws").length > 0) return { errorType: "KeyError", errorMessage: "'id'" };
  const ids = withBody("listed").map((record) => textAt(record, "messageId"));
  return { batchItemFailures: ids.map((itemIdentifier) => ({ itemIdentifier })) };
}

test("an exception with status 200 fails its message, and an init error with status 502 fails none", async () => {
  const { queue, work, deadLetters } = await prepareWork(await startCluster({ nodes: 1 }));
  let initErrors = 3;
  const server = createServer((request, response) => {
    void json(request).then((event) => {
      if (initErrors-- > 0) response.writeHead(502).end('{"errorType":"Runtime.HandlerNotFound"}');
      else response.end(JSON.stringify(respondTo(listAt(event, "Records"))));
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  await queue.sendBatch(["a", "throws", "b", "listed"].map((body) => ({ body })));
  await work(["--lambda", "--post", `http://127.0.0.1:${numberAt(server.address(), "port")}/`]);
  expect(await deadLetters()).toEqual({
    throws: "KeyError: 'id'",
    listed: "the handler listed the message in batchItemFailures",
  });
});
