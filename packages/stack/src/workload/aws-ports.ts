/** The workload's SQS and SNS calls as signed requests of a simulated process, with one attempt each. */
import type { AccessKey } from "@kqueuey/client";
import type { AppProcess, TextResponse } from "../cluster/app-process.ts";
import { urlOf } from "../cluster/node-server.ts";
import type { AwsPorts } from "./ports.ts";

const ACCOUNT = "000000000000";

/** Returns the URL of a queue, which every node accepts. */
export function queueUrl(name: string): string {
  return `${urlOf(1)}/${ACCOUNT}/${name}`;
}

/** Returns the ports. `watchReceive` is called when a receive starts, and its result if that receive fails. */
export function awsPortsOf(
  app: AppProcess,
  key: AccessKey | undefined,
  watchReceive: () => () => void,
): AwsPorts {
  const sqs = async <Output>(action: string, input: object): Promise<Output> =>
    // The cast decodes a response of the SQS API, whose shape the conformance tests check.
    JSON.parse(bodyOf(await app.sqs(action, input, { key })) || "{}") as Output;
  return {
    queueUrl,
    topicArn: (name) => `arn:aws:sns:us-east-1:${ACCOUNT}:${name}`,
    sqs: {
      sendMessageBatch: (input) => sqs("SendMessageBatch", input),
      deleteMessageBatch: (input) => sqs("DeleteMessageBatch", input),
      changeMessageVisibility: (input) => sqs("ChangeMessageVisibility", input),
      receiveMessage: (input) => {
        const call = sqs<object>("ReceiveMessage", input);
        call.catch(watchReceive());
        return call;
      },
    },
    sns: {
      publish: async (input) => {
        const given = Object.entries(input).flatMap(([name, value]) =>
          value ? [[name, value] as const] : [],
        );
        return bodyOf(await app.sns("Publish", Object.fromEntries(given), { key }));
      },
    },
  };
}

/** Like the AWS SDK, throws an error that is named after the code of a failed request. */
function bodyOf({ status, body }: TextResponse): string {
  if (status === 200) return body;
  throw Object.assign(new Error(body), {
    name: /(?:#|<Code>)(\w+)/.exec(body)?.[1] ?? `HTTP ${status}`,
  });
}
