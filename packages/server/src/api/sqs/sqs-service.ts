/** The Amazon SQS service: parses a request, runs its action on the broker and responds in the request's protocol. */
import { KQueueyError } from "@kqueuey/contract";
import type { PlainResponse } from "../../http/exchange.ts";
import { AwsError } from "../aws/aws-error.ts";
import type { AwsExchange, AwsService } from "../aws/front-end.ts";
import { type Members, optionalString } from "../aws/input.ts";
import type { Protocol, ResponseTarget } from "../aws/protocol.ts";
import { createQueue } from "./actions/create-queue.ts";
import { ACTION_NAMES, findAction } from "./actions/registry.ts";
import { sqsErrorOf } from "./broker-errors.ts";
import type { SqsCall, SqsResult, SqsSettings } from "./call.ts";
import { isJsonProtocol, jsonProtocol, serializedJsonResponse } from "./protocol/json-protocol.ts";
import { queryProtocol } from "./protocol/query-protocol.ts";
import { isFifoQueueName, isQueueName, queueNameOf } from "./queue-url.ts";
import { usableTraceHeader } from "./validation/outgoing-message.ts";
import { findQueue } from "./validation/queue-attributes.ts";

/** Describes SQS to the front end. */
export function createSqsService(
  deps: Pick<SqsCall, "broker" | "digests">,
  settings: SqsSettings,
): AwsService {
  return {
    name: "sqs",
    version: "2012-11-05",
    actions: new Set(ACTION_NAMES),
    protocolOf: (head) => (isJsonProtocol(head) ? jsonProtocol : queryProtocol),
    errorOf: sqsErrorOf,
    run(exchange) {
      const { request, protocol, context } = exchange;
      const call: SqsCall = {
        broker: deps.broker,
        context,
        digests: deps.digests,
        identity: settings,
        limits: settings.limits,
        origin: settings.publicUrl ?? request.origin,
        traceHeader: usableTraceHeader(request.header("x-amzn-trace-id")),
        protocol: protocol.name,
      };
      return runAction(call, exchange, settings);
    },
  };
}

async function runAction(
  call: SqsCall,
  exchange: AwsExchange,
  { createsQueuesOnUse }: SqsSettings,
): Promise<PlainResponse> {
  const { protocol, requestId } = exchange;
  const read = protocol.read(exchange.request);
  const action = findAction(read.action);
  const input = read.members();
  const target = { action: read.action, requestId, head: exchange.request };
  try {
    return toResponse(protocol, target, await action(call, input));
  } catch (error) {
    if (createsQueuesOnUse && (await createIfMissing(call, read.action, { input, error }))) {
      return toResponse(protocol, target, await action(call, input));
    }
    // A missing queue takes precedence over a validation error. The lookup happens only after validation has failed.
    if (error instanceof AwsError && (await namesMissingQueue(call, input))) {
      throw new KQueueyError("QUEUE_NOT_FOUND", "the queue does not exist", { cause: error });
    }
    throw error;
  }
}

/** Serializes an action's result. A result with leased messages also gets hooks that track its delivery. */
function toResponse(protocol: Protocol, target: ResponseTarget, result: SqsResult): PlainResponse {
  const { output, json, delivery } = result;
  const response =
    json === undefined
      ? protocol.writeResponse(target, output)
      : serializedJsonResponse(target, json);
  if (delivery === undefined) return response;
  return {
    deliveryHooks: {
      stillFresh: () => delivery.stillFresh(),
      stale: protocol.writeResponse(target, {}),
      written: () => delivery.written(),
      undelivered: () => delivery.undelivered(),
    },
    ...response,
  };
}

/** The actions that can create a missing queue automatically. All others fail with QueueDoesNotExist. */
const AUTO_CREATING_ACTIONS: readonly string[] = [
  "GetQueueUrl",
  "ReceiveMessage",
  "SendMessage",
  "SendMessageBatch",
];

/** If the action failed because its queue is missing, creates the queue with default attributes and returns true. */
async function createIfMissing(
  call: SqsCall,
  action: string,
  { input, error }: { readonly input: Members; readonly error: unknown },
): Promise<boolean> {
  if (!AUTO_CREATING_ACTIONS.includes(action) || sqsErrorOf(error).kind !== "QueueDoesNotExist")
    return false;
  const name = action === "GetQueueUrl" ? optionalString(input, "QueueName") : queueNameOf(input);
  if (name === undefined) return false;
  const isFifo = isFifoQueueName(name);
  if (!isFifo && !isQueueName(name)) return false;
  await createQueue(call, { QueueName: name, Attributes: isFifo ? { FifoQueue: "true" } : {} });
  return true;
}

async function namesMissingQueue(call: SqsCall, input: Members): Promise<boolean> {
  if (typeof input["QueueUrl"] !== "string") return false;
  try {
    return (await findQueue(call, queueNameOf(input))) === undefined;
  } catch {
    return false;
  }
}
