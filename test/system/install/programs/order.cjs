// Loads the client from CommonJS, then sends and processes one message.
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
  // Checks whether `require` and `import` load the same instance of the client.
  const imported = await import("@kqueuey/client");
  const same = imported.KQueueyError === KQueueyError;
  console.log(text, failure instanceof KQueueyError, failure.constructor.name, failure.code, same);
}

main();
