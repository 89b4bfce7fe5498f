/** The connection to a queue in Amazon SQS or a compatible server. It is loaded on demand, because the SDK is large. */
import {
  GetQueueAttributesCommand,
  type GetQueueAttributesResult,
  SQSClient,
  SQSServiceException,
} from "@aws-sdk/client-sqs";
import { type ErrorCode, errorMessage, KQueueyError, STRICT_LIMITS } from "@kqueuey/contract";
import type { QueueTraits, SideDeps } from "./sides.ts";

type Attributes = NonNullable<GetQueueAttributesResult["Attributes"]>;

/** A queue as it was at the start of the move. */
export interface SqsQueue {
  readonly url: string;
  readonly client: SQSClient;
  readonly identity: string;
  readonly traits: QueueTraits;
  readonly visibilitySeconds: number;
}

const REGION_IN_HOST =
  /(?:^|\.)([a-z]{2,4}(?:-[a-z]+)+-\d+)\.(?:[\w-]+\.)?(?:amazonaws\.|api\.aws$)/;

/** Connects with the credentials that the AWS SDK finds. The URL decides the endpoint, and at AWS also the region. */
export async function openSqsQueue(url: string, deps: SideDeps): Promise<SqsQueue> {
  // The SDK's warning about old Node.js versions is not meant for users of the command.
  process.env["AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED"] ??= "true";
  const { origin, hostname } = new URL(url);
  const client = new SQSClient({
    endpoint: origin,
    region:
      REGION_IN_HOST.exec(hostname)?.[1] ??
      (await new SQSClient({}).config.region().catch(() => "us-east-1")),
    maxAttempts: 6,
    requestHandler: { connectionTimeout: 5_000, socketTimeout: 30_000 },
  });
  deps.onClose(() => client.destroy());
  const attributes = await readAttributes({ url, client });
  return {
    url,
    client,
    identity: new URL(url).href,
    traits: {
      isFifo: attributes.FifoQueue === "true",
      messageBytesMax: Number(
        attributes.MaximumMessageSize ?? STRICT_LIMITS.maximumMessageBytes.max,
      ),
      delayMs: Number(attributes.DelaySeconds ?? 0) * 1_000,
    },
    visibilitySeconds: Number(attributes.VisibilityTimeout ?? 30),
  };
}

/** Returns the current attributes and counts of a queue. */
export async function readAttributes({
  url,
  client,
}: Pick<SqsQueue, "url" | "client">): Promise<Attributes> {
  const command = new GetQueueAttributesCommand({ QueueUrl: url, AttributeNames: ["All"] });
  const { Attributes } = await client.send(command).catch(explainFor(url));
  if (Attributes !== undefined) return Attributes;
  throw new KQueueyError("INVALID_ARGUMENT", `${url} is not the URL of an SQS queue`);
}

/** Returns a `catch` handler that converts an error of the SDK. */
export function explainFor(url: string): (error: unknown) => never {
  return (error) => {
    if (error instanceof Error && error.name === "CredentialsProviderError") {
      const text = `${url} needs AWS credentials: set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (${error.message})`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    throw new KQueueyError(codeOf(error), `the request to ${url} failed: ${errorMessage(error)}`);
  };
}

/** The codes for missing queues and rights are not used, because their hints concern KQueuey's queues and keys. */
function codeOf(error: unknown): ErrorCode {
  if (!(error instanceof SQSServiceException)) return "UNAVAILABLE";
  const status = error.$metadata.httpStatusCode ?? 500;
  const isTransient = status >= 500 || status === 429 || /Throttl|OverLimit/.test(error.name);
  return isTransient ? "UNAVAILABLE" : "INVALID_ARGUMENT";
}
