/** Lets the job workload use the AWS SDK. An SDK client has one endpoint, so a failed call selects the next node. */
import type { SNS } from "@aws-sdk/client-sns";
import type { SQS } from "@aws-sdk/client-sqs";
import type { AwsPorts } from "@kqueuey/stack/workload";

const ACCOUNT = "000000000000";
const SETTINGS = {
  region: "us-east-1",
  credentials: { accessKeyId: "test", secretAccessKey: "test" },
  maxAttempts: 2,
};
const CALL_MS = 5_000;

/** Returns the SQS and SNS calls of one application, for a cluster without TLS and access keys. */
export function awsPorts(endpoints: readonly string[]): AwsPorts {
  const nodes = endpoints.map((endpoint): { endpoint: string; sqs?: SQS; sns?: SNS } => ({
    endpoint,
  }));
  let turn = 0;
  const request = async <T>(
    send: (clients: { sqs: SQS; sns: SNS }, options: { abortSignal: AbortSignal }) => Promise<T>,
  ): Promise<T> => {
    const index = turn % nodes.length;
    const node = nodes[index];
    if (node === undefined) throw new Error("the load has no endpoints");
    // Most tests make no AWS call, and loading the SDK would slow their start.
    const [sqs, sns] = [await import("@aws-sdk/client-sqs"), await import("@aws-sdk/client-sns")];
    node.sqs ??= new sqs.SQS({ ...SETTINGS, endpoint: node.endpoint });
    node.sns ??= new sns.SNS({ ...SETTINGS, endpoint: node.endpoint });
    try {
      return await send(
        { sqs: node.sqs, sns: node.sns },
        { abortSignal: AbortSignal.timeout(CALL_MS) },
      );
    } catch (error) {
      turn = index + 1;
      throw error;
    }
  };
  return {
    queueUrl: (name) => `${endpoints[0]}/${ACCOUNT}/${name}`,
    topicArn: (name) => `arn:aws:sns:${SETTINGS.region}:${ACCOUNT}:${name}`,
    sqs: {
      sendMessageBatch: (input) => request(({ sqs }, limit) => sqs.sendMessageBatch(input, limit)),
      receiveMessage: (input) => request(({ sqs }, limit) => sqs.receiveMessage(input, limit)),
      deleteMessageBatch: (input) =>
        request(({ sqs }, limit) => sqs.deleteMessageBatch(input, limit)),
      changeMessageVisibility: (input) =>
        request(({ sqs }, limit) => sqs.changeMessageVisibility(input, limit)),
    },
    sns: { publish: (input) => request(({ sns }, limit) => sns.publish(input, limit)) },
  };
}
