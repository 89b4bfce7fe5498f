/** The connection to a queue in Amazon SQS or a compatible server. It is loaded on demand, because the SDK is large. */
import {
  GetQueueAttributesCommand,
  type GetQueueAttributesResult,
  type QueueAttributeName,
  SQSClient,
  SQSServiceException,
} from "@aws-sdk/client-sqs";
import {
  type ErrorCode,
  errorMessage,
  isRecord,
  KQueueyError,
  PARTITIONS_ATTRIBUTE,
  STRICT_LIMITS,
} from "@kqueuey/contract";
import { describeCounts, type QueueTraits, type Remainder, type SideDeps } from "./sides.ts";

/** The settings and approximate counts of a queue. */
export type Attributes = NonNullable<GetQueueAttributesResult["Attributes"]>;

/** A queue as it was at the start of the move. */
export interface SqsQueue {
  readonly url: string;
  readonly name: string;
  readonly client: SQSClient;
  readonly identity: string;
  readonly traits: QueueTraits;
  readonly visibilitySeconds: number;
}

/** The maximum number of attempts of a call, or of an entry of a batch call. */
export const ATTEMPTS_MAX = 6;
/** The maximum number of concurrent calls, which is the size of the SDK's connection pool. */
export const CALLS_MAX = 50;

const REGION_IN_HOST =
  /(?:^|\.)([a-z]{2,4}(?:-[a-z]+)+-\d+)\.(?:[\w-]+\.)?(?:amazonaws\.|api\.aws$)/;

/** Connects with the credentials that the AWS SDK finds. The URL decides the endpoint, and at AWS also the region. */
export async function openSqsQueue(url: string, deps: SideDeps): Promise<SqsQueue> {
  // The SDK's warning about old Node.js versions is not meant for users of the command.
  process.env["AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED"] ??= "true";
  const client = await connect(url, deps);
  const attributes = await readAttributes({ url, client });
  return {
    url,
    name: url.slice(url.lastIndexOf("/") + 1),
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

/**
 * Whatever precedes /ACCOUNT/QUEUE in the URL is normally the path prefix of a proxy. Some servers have longer queue
 * paths instead, and serve their API only at the root. The root comes second, because it may belong to another server.
 */
async function connect(url: string, deps: SideDeps): Promise<SQSClient> {
  const { origin, pathname } = new URL(url);
  const prefix = pathname.replace(/\/$/, "").split("/").slice(0, -2).join("/");
  const client = await createSqsClient(`${origin}${prefix}/`, deps);
  if (prefix === "") return client;
  const probe = new GetQueueAttributesCommand({ QueueUrl: url, AttributeNames: ["All"] });
  return client.send(probe).then(
    () => client,
    (error: unknown) =>
      isUnknownPath(error) ? createSqsClient(origin, deps) : explainFor(url)(error),
  );
}

async function createSqsClient(endpoint: string, deps: SideDeps): Promise<SQSClient> {
  const client = new SQSClient({
    endpoint,
    region:
      REGION_IN_HOST.exec(new URL(endpoint).hostname)?.[1] ??
      (await new SQSClient({}).config.region().catch(() => "us-east-1")),
    // The SDK refuses an explicit endpoint if the profile or the environment sets one of these options.
    useFipsEndpoint: false,
    useDualstackEndpoint: false,
    maxAttempts: ATTEMPTS_MAX,
    requestHandler: { connectionTimeout: 5_000, socketTimeout: 30_000 },
  });
  deps.onClose(() => client.destroy());
  return client;
}

/** The SDK also attaches the status to the error for a response that it cannot parse, such as an HTML page. */
function isUnknownPath(error: unknown): boolean {
  if (!isRecord(error) || !isRecord(error["$metadata"]) || /Queue/.test(String(error["name"])))
    return false;
  const status = error["$metadata"]["httpStatusCode"];
  return status === 404 || status === 405;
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

/** Asks for an attribute that every queue of KQueuey has. Other servers refuse its name or ignore it. */
export async function isServedByKQueuey({ url, client }: SqsQueue): Promise<boolean> {
  // The SDK's type has only Amazon's names.
  const name = PARTITIONS_ATTRIBUTE.sqs as QueueAttributeName;
  const command = new GetQueueAttributesCommand({ QueueUrl: url, AttributeNames: [name] });
  return client.send(command).then(
    ({ Attributes }) => Attributes?.[name] !== undefined,
    (error: unknown) => (codeOf(error) === "INVALID_ARGUMENT" ? false : explainFor(url)(error)),
  );
}

/** Returns the approximate number of messages in a queue, in total and by state. */
export function countsOf(attributes: Attributes): Pick<Remainder, "messages" | "parts"> {
  const counts = {
    available: Number(attributes.ApproximateNumberOfMessages ?? 0),
    "in flight": Number(attributes.ApproximateNumberOfMessagesNotVisible ?? 0),
    delayed: Number(attributes.ApproximateNumberOfMessagesDelayed ?? 0),
  };
  const messages = Object.values(counts).reduce((sum, count) => sum + count);
  return { messages, parts: describeCounts(counts) };
}

/** Whether an error code of SQS asks the caller to slow down. */
export function isThrottling(code: string): boolean {
  return /Throttl|OverLimit/.test(code);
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
  const isTransient = status >= 500 || status === 429 || isThrottling(error.name);
  return isTransient ? "UNAVAILABLE" : "INVALID_ARGUMENT";
}
