/**
 * The entry point of the Amazon SQS API: parses a request, runs its action on the broker and responds in the request's
 * protocol. Without an authenticator, signatures are not verified, but the access key id in a request is still recorded
 * as the sender.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { Authenticate, Signer } from "../../auth/sigv4/authenticator.ts";
import type { Broker, CallContext } from "../../broker/broker.ts";
import { CALL_ID_HEADER, callIdOf } from "../../broker/call-id.ts";
import { IdentifiedSignal } from "../../broker/call-signal.ts";
import type { Digests } from "../../host/digest-port.ts";
import type {
  BodyRejection,
  PlainHandler,
  PlainRequest,
  PlainResponse,
  RequestHead,
} from "../../http/exchange.ts";
import { createQueue } from "./actions/create-queue.ts";
import { findAction } from "./actions/registry.ts";
import { sqsErrorOf } from "./broker-errors.ts";
import type { SqsCall, SqsResult, SqsSettings } from "./call.ts";
import { SqsError } from "./errors.ts";
import { SQS_LIMITS } from "./limits.ts";
import { isJsonProtocol, jsonProtocol, serializedJsonResponse } from "./protocol/json-protocol.ts";
import type { Protocol, ResponseTarget } from "./protocol/protocol.ts";
import { isQueryProtocol, queryProtocol } from "./protocol/query-protocol.ts";
import { isFifoQueueName, isQueueName, queueNameOf } from "./queue-url.ts";
import { type Members, optionalString } from "./validation/input.ts";
import { usableTraceHeader } from "./validation/outgoing-message.ts";
import { findQueue } from "./validation/queue-attributes.ts";

/** The dependencies of the SQS API. */
export interface SqsDeps {
  readonly broker: Broker;
  readonly digests: Digests;
  /** Generates a UUID. */
  readonly newRequestId: () => string;
  /**
   * Verifies the signature and returns the sender. It is undefined while authentication is off. Authentication can be
   * turned on at run time, so the handler reads this property for each request.
   */
  readonly authenticate?: Authenticate | undefined;
  /** Called for an internal error, which the client sees as InternalFailure. The callback should log it. */
  readonly onFault?: (error: KQueueyError, requestId: string) => void;
}

/** The default settings. */
export const SQS_SETTINGS: SqsSettings = {
  account: "000000000000",
  region: "us-east-1",
  publicUrl: undefined,
  limits: SQS_LIMITS.aws,
  createsQueuesOnUse: false,
};

/** Whether the router should pass a request to this API. */
export function isSqsRequest(head: RequestHead): boolean {
  return isJsonProtocol(head) || isQueryProtocol(head);
}

/** Creates the handler for SQS requests. */
export function createSqsApi(deps: SqsDeps, overrides: Partial<SqsSettings> = {}): PlainHandler {
  const settings = { ...SQS_SETTINGS, ...overrides };
  return {
    async handle(request) {
      const requestId = callIdOf(request.header(CALL_ID_HEADER), deps.newRequestId);
      const protocol = protocolOf(request);
      try {
        const { authenticate } = deps;
        const signer = authenticate && (await authenticate(request));
        const call: SqsCall = {
          broker: deps.broker,
          context: contextOf(request, signer, requestId),
          digests: deps.digests,
          identity: settings,
          limits: settings.limits,
          origin: settings.publicUrl ?? request.origin,
          traceHeader: usableTraceHeader(request.header("x-amzn-trace-id")),
          protocol: protocol.name,
        };
        const { createsQueuesOnUse: creates } = settings;
        return await runAction(call, { request, protocol, requestId, creates });
      } catch (error) {
        const sqsError = sqsErrorOf(error);
        if (sqsError.kind === "InternalFailure") {
          deps.onFault?.(KQueueyError.from(error), requestId);
        }
        return protocol.writeError(sqsError, requestId, request);
      }
    },
    formatRejection(head, rejection) {
      return protocolOf(head).writeError(rejectionError(rejection), deps.newRequestId(), head);
    },
  };
}

function protocolOf(head: RequestHead): Protocol {
  return isJsonProtocol(head) ? jsonProtocol : queryProtocol;
}

async function runAction(
  call: SqsCall,
  exchange: {
    readonly request: PlainRequest;
    readonly protocol: Protocol;
    readonly requestId: string;
    readonly creates: boolean;
  },
): Promise<PlainResponse> {
  const { protocol, requestId } = exchange;
  const read = protocol.read(exchange.request);
  const action = findAction(read.action);
  const input = read.members();
  const target = { action: read.action, requestId, head: exchange.request };
  try {
    return toResponse(protocol, target, await action(call, input));
  } catch (error) {
    if (exchange.creates && (await createIfMissing(call, read.action, { input, error }))) {
      return toResponse(protocol, target, await action(call, input));
    }
    // A missing queue takes precedence over a validation error. The lookup happens only after validation has failed.
    if (error instanceof SqsError && (await namesMissingQueue(call, input))) {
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

function contextOf(request: PlainRequest, signer: Signer | undefined, callId: string): CallContext {
  const invocation = request.header("amz-sdk-invocation-id");
  const isUsable = invocation !== undefined && /^[!-~]{1,64}$/.test(invocation);
  const attempt = Number(
    /\battempt=(\d+)\b/.exec(request.header("amz-sdk-request") ?? "")?.[1] ?? 0,
  );
  return {
    principal: signer?.principal ?? senderOf(request),
    currentPrincipal: signer?.currentPrincipal,
    from: request.from,
    isEncrypted: request.origin.startsWith("https:"),
    // The SDK uses one invocation id for a call and all its retries, so it serves as the request id for deduplication.
    ...(isUsable ? { requestId: invocation } : {}),
    isFirstTry: attempt === 1,
    isRetry: isUsable && attempt > 1,
    signal: new IdentifiedSignal(request.signal, callId),
  };
}

/** The access key id in the signature's credential scope (header or query string), or "anonymous". */
function senderOf(request: PlainRequest): string {
  const authorization = request.header("authorization");
  const credential =
    authorization === undefined
      ? /\bX-Amz-Credential=(\w{1,128})(?:\/|%2F)/i.exec(request.query)
      : /\bCredential=(\w{1,128})\//.exec(authorization);
  return credential?.[1] ?? "anonymous";
}

function rejectionError(rejection: BodyRejection): SqsError {
  switch (rejection.reason) {
    case "too-large":
      return new SqsError(
        "RequestTooLarge",
        `The request body must not be longer than ${rejection.bytesMax} bytes.`,
      );
    case "busy":
      return new SqsError(
        "ServiceUnavailable",
        "The server is reading too many requests. Retry the request.",
      );
  }
}
