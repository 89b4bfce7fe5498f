/** The client of default-settings.test.ts. The argument "HTTP/2" selects the SDK's handler for that protocol. */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { SQS } from "@aws-sdk/client-sqs";
import { NodeHttp2Handler } from "@smithy/node-http-handler";

const sqs = new SQS({
  endpoint: process.env.KQUEUEY_TEST_ENDPOINT,
  ...(process.argv[2] === "HTTP/2" && { requestHandler: new NodeHttp2Handler() }),
});
const { QueueUrl } = await sqs.createQueue({ QueueName: "defaults" });
let number = 0;

async function send() {
  number += 1;
  const MessageBody = String(number);
  await sqs.sendMessage({ QueueUrl, MessageBody });
  console.log(`sent ${MessageBody}`);
}

function fourTimes(task) {
  return Promise.all(Array.from({ length: 4 }, task));
}

await fourTimes(async () => {
  for (let count = 0; count < 50; count++) {
    await send();
    const receive = { QueueUrl, VisibilityTimeout: 600, WaitTimeSeconds: 20 };
    const { Messages } = await sqs.receiveMessage(receive);
    console.log(`received ${Messages[0].Body}`);
  }
});
console.log("sending");
await fourTimes(async () => {
  while (!existsSync("stop")) {
    await send();
    await sleep(100);
  }
});
sqs.destroy();
