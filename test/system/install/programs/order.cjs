// CommonJS: the same.
const { createClient, KQueueyError } = require("@kqueuey/client");

async function main() {
  const client = createClient({ endpoints: [process.env.KQUEUEY_TEST_ENDPOINT] });
  await client.ensureQueue("commonjs");
  const orders = client.queue("commonjs");
  await orders.send("order 1");
  const text = await new Promise((resolve) => {
    orders.work((message) => resolve(message.text));
  });
  const failure = await client
    .queue("nowhere")
    .send("lost")
    .catch((error) => error);
  await client.close();
  // One client serves both ways of loading it.
  const imported = await import("@kqueuey/client");
  const same = imported.KQueueyError === KQueueyError;
  console.log(text, failure instanceof KQueueyError, failure.constructor.name, failure.code, same);
}

main();
