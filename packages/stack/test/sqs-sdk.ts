/** The real AWS SDK in a simulated application process. */
import { ListQueuesCommand, SQSClient } from "@aws-sdk/client-sqs";
import type { AppProcess } from "../src/cluster/app-process.ts";

/** Creates an SQS client that makes one attempt per call. */
export function sqsClient(app: AppProcess, node = 1): SQSClient {
  return new SQSClient(app.awsConfig(node));
}

// The SDK loads modules during its first call. Virtual time would not wait for them, so make that call now.
await new SQSClient({
  endpoint: "http://node-1.test:9324",
  region: "us-east-1",
  defaultsMode: "standard",
  credentials: { accessKeyId: "test", secretAccessKey: "test" },
  requestHandler: {
    handle: () =>
      Promise.resolve({ response: { statusCode: 200, headers: {}, body: Buffer.from("{}") } }),
  },
}).send(new ListQueuesCommand());
