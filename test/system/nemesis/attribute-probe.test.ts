/** Tests the probe of attributes against a server that stores one value. */
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { at, numberAt } from "../harness/rpc.ts";
import { probeAttributes } from "./attribute-probe.ts";

test.for([
  { reads: "current", violations: 0 },
  { reads: "stale", violations: 1 },
])("the probe reports a violation only for stale reads: $reads", async ({ reads, violations }) => {
  const ending = new AbortController();
  const values: unknown[] = [{ retentionMs: 4_294_967_295 }];
  let lateReads = 0;
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      const written = at(body, "attributes");
      if (written !== undefined) values.push(written);
      else if (values.length > 2) lateReads += 1;
      // The second read after the second write has certainly begun after the first write was confirmed.
      if (lateReads === 2) ending.abort();
      response.end(JSON.stringify({ attributes: values.at(reads === "stale" ? 0 : -1) }));
    });
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${numberAt(server.address(), "port")}`;
  expect(await probeAttributes([url], "work", ending.signal)).toHaveLength(violations);
});
