// Loads the client as an ES module, then sends and processes one message.
import { createClient, KQueueyError } from "@kqueuey/client";

const client = createClient({ endpoints: [process.env.KQUEUEY_TEST_ENDPOINT] });
await client.ensureQueue("es-modules");
const orders = client.queue("es-modules");
await orders.send("order 1");
const text = await new Promise((resolve) => {
  orders.work((message) => resolve(message.text));
});
const failure = await client
  .queue("nowhere")
  .send("lost")
  .catch((error) => error);
await client.close();
console.log(text, failure instanceof KQueueyError, failure.constructor.name, failure.code);
