/** The SNS and SQS clients of one application, with the steps that the SNS tests share. */
import { SNS, type SNSClientConfig } from "@aws-sdk/client-sns";
import { type Message, SQS, type SQSClientConfig } from "@aws-sdk/client-sqs";
import { onTestFinished } from "vitest";

type Attributes = Record<string, string>;
type Config = Required<Pick<SNSClientConfig & SQSClientConfig, "region" | "credentials">> & {
  readonly endpoint: string;
};

/** The ARN of a queue under the default settings. */
export function queueArn(name: string): string {
  return `arn:aws:sqs:us-east-1:000000000000:${name}`;
}

/** The ARN of a topic under the default settings. */
export function topicArn(name: string): string {
  return `arn:aws:sns:us-east-1:000000000000:${name}`;
}

/** Both clients. The end of the current test closes them. */
export class AwsClients {
  readonly sns: SNS;
  readonly sqs: SQS;

  constructor(config: Config, sqsConfig: Config = config) {
    this.sns = new SNS(config);
    this.sqs = new SQS({ useQueueUrlAsEndpoint: false, ...sqsConfig });
    onTestFinished(() => {
      this.sns.destroy();
      this.sqs.destroy();
    });
  }

  /** Subscribes a queue, and returns the ARN of the subscription. */
  async subscribe(
    topic: string,
    queue: string,
    Attributes: Attributes = {},
  ): Promise<string | undefined> {
    const input = {
      TopicArn: topicArn(topic),
      Protocol: "sqs",
      Endpoint: queueArn(queue),
      Attributes,
    };
    return (await this.sns.subscribe(input)).SubscriptionArn;
  }

  /** Receives without waiting, because the copies of a confirmed publish have arrived. */
  async receive(queue: string): Promise<readonly Message[]> {
    const { Messages = [] } = await this.sqs.receiveMessage({
      QueueUrl: queue,
      MaxNumberOfMessages: 10,
      VisibilityTimeout: 600,
      MessageAttributeNames: ["All"],
      MessageSystemAttributeNames: ["All"],
    });
    return Messages;
  }

  async bodies(queue: string): Promise<readonly string[]> {
    return (await this.receive(queue)).map(({ Body = "" }) => Body);
  }
}
