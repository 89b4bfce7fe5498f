/**
 * The JavaScript processes of flow.test.ts: `send COLLECTION DOCUMENTS [STOP_AT]` is the producer, and
 * `work [HELD_COLLECTION]` runs the chunks, the documents and the collections.
 */
import { writeSync } from "node:fs";
import { createClient, Postpone } from "@kqueuey/client";

const [id, secret] = process.env.KQUEUEY_ACCESS_KEY.split(":");
const endpoints = process.env.KQUEUEY_ENDPOINT.split(",");
const client = createClient({ endpoints, accessKey: { id, secret } });
const [role, collection, documents, stopAt] = process.argv.slice(2);

if (role === "send") {
  // A child is validated a second time when it is sent. The producer then hangs, so that it can be killed halfway.
  let validations = 0;
  const validate = (value) =>
    value.doc === Number(stopAt) && ++validations > 1 ? new Promise(() => undefined) : { value };
  const schema = { "~standard": { version: 1, vendor: "test", validate } };
  const queue = client.queue("parse", { schema });
  const { messageId } = await client.fanOut({
    parent: { queue: "collections", data: { collection }, key: collection },
    children: Array.from({ length: Number(documents) }, (_, doc) => ({
      queue,
      data: { collection, doc },
    })),
  });
  console.log(messageId);
  await client.close();
} else {
  // A buffered line could be lost in a kill, although its job has been acknowledged.
  const print = (line) => void writeSync(process.stdout.fd, `${line}\n`);
  const options = { concurrency: 100, onError: () => undefined };
  client.queue("chunks").work(({ data }) => {
    if (data.collection === collection && data.chunk === 0) throw new Postpone({ delayMs: 3_000 });
    print(`chunk ${data.collection} ${data.doc} ${data.chunk}`);
  }, options);
  client.queue("documents").work(({ data, children }) => {
    print(`document ${data.collection} ${data.doc} has ${children.done} of ${children.total}`);
  }, options);
  client.queue("collections").work(({ data, children }) => {
    print(`collection ${data.collection} has ${children.done} of ${children.total}`);
  }, options);
}
