/**
 * The front end that the AWS services share. It selects the service of a request, authenticates the caller, and writes
 * errors in the request's protocol. Without an authenticator, signatures are not verified, but the access key id in a
 * request is still recorded as the sender.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { AwsServiceName } from "../../auth/policy/policy-document.ts";
import type { Authenticate, Signer } from "../../auth/sigv4/authenticator.ts";
import type { CallContext } from "../../broker/broker.ts";
import { CALL_ID_HEADER, callIdOf } from "../../broker/call-id.ts";
import { IdentifiedSignal } from "../../broker/call-signal.ts";
import type {
  BodyRejection,
  PlainHandler,
  PlainRequest,
  PlainResponse,
  RequestHead,
} from "../../http/exchange.ts";
import { OVERLOADED } from "../../http/request-scheduler.ts";
import { AwsError } from "./aws-error.ts";
import type { Protocol } from "./protocol.ts";
import { peekParameter } from "./query-parameters.ts";
import { awsRequestKind } from "./request-kind.ts";

/** The description of an AWS service. */
export interface AwsService {
  /** The name for which requests are signed. */
  readonly name: AwsServiceName;
  /** The `Version` parameter of the Query protocol. */
  readonly version: string;
  readonly actions: ReadonlySet<string>;
  protocolOf(head: RequestHead): Protocol;
  /** Parses an authenticated request, runs its action and writes the response. */
  run(exchange: AwsExchange): Promise<PlainResponse>;
  /** Converts any thrown value into the error that a client of this service receives. */
  errorOf(error: unknown): AwsError;
}

/** An authenticated request. */
export interface AwsExchange {
  readonly request: PlainRequest;
  readonly protocol: Protocol;
  readonly requestId: string;
  readonly context: CallContext;
}

/** The first service gets every request that does not identify another one. */
type Services = readonly [AwsService, ...AwsService[]];

/** The dependencies of the front end. */
export interface FrontEndDeps {
  /** Generates a UUID. */
  readonly newRequestId: () => string;
  /**
   * Verifies the signature and returns the sender. It is undefined while authentication is off. Authentication can be
   * turned on at run time, so the handler reads this property for each request.
   */
  readonly authenticate: Authenticate | undefined;
  /** Called for an internal error, which the client sees as InternalFailure. The callback should log it. */
  readonly onFault: (error: KQueueyError, requestId: string) => void;
}

/**
 * Tells an AWS SDK how many milliseconds to wait before its next attempt. By default, an SDK spends its three attempts
 * within 150 ms, and with this hint they span six seconds. Other refusals have no hint, because they pass sooner.
 */
const RETRY_HINT = { "x-amz-retry-after": "3000" };

/** Creates the handler for the requests of `services`. */
export function createFrontEnd(deps: FrontEndDeps, services: Services): PlainHandler {
  const [first] = services;
  return {
    async handle(request) {
      const requestId = callIdOf(request.header(CALL_ID_HEADER), deps.newRequestId);
      const usual = first.protocolOf(request);
      const service = usual.name === "json" ? first : serviceOfQuery(request, services);
      const protocol = service === first ? usual : service.protocolOf(request);
      try {
        const { authenticate } = deps;
        const signer =
          authenticate && (await authenticate(request, service.name, isLeaseCall(request)));
        const context = contextOf(request, signer, requestId);
        return await service.run({ request, protocol, requestId, context });
      } catch (error) {
        const awsError = service.errorOf(error);
        if (awsError.kind === "InternalFailure") {
          deps.onFault(KQueueyError.from(error), requestId);
        }
        const response = protocol.writeError(awsError, requestId, request);
        const lacksQuorum = KQueueyError.is(error) && error.details["resource"] === "quorum";
        if (!lacksQuorum) return response;
        return { ...response, headers: { ...response.headers, ...RETRY_HINT } };
      }
    },
    kindOf: awsRequestKind,
    formatRejection(head, rejection) {
      const service = signedService(head, services);
      const error = service.errorOf(rejectionError(rejection));
      return service.protocolOf(head).writeError(error, deps.newRequestId(), head);
    },
  };
}

/**
 * Selects the service of a Query protocol request. An action that only one service has is enough, because hand-written
 * requests and unsubscribe links have no version. The version decides for the others, such as `AddPermission`.
 */
function serviceOfQuery(request: PlainRequest, services: Services): AwsService {
  const action = peekParameter(request, "Action") ?? "";
  const [owner, other] = services.filter(({ actions }) => actions.has(action));
  if (owner !== undefined && other === undefined) return owner;
  const given = peekParameter(request, "Version");
  return services.find(({ version }) => version === given) ?? signedService(request, services);
}

function signedService(head: RequestHead, services: Services): AwsService {
  const authorization = head.header("authorization") ?? "";
  return (
    services.find(({ name }) => authorization.includes(`/${name}/aws4_request`)) ?? services[0]
  );
}

/** A send that completes a job does not qualify, because any body can look like one. */
function isLeaseCall(request: PlainRequest): boolean {
  return awsRequestKind(request, request.body) === "lease";
}

function contextOf(request: PlainRequest, signer: Signer | undefined, callId: string): CallContext {
  // The SDKs for PHP and Android use the second name.
  const invocation =
    request.header("amz-sdk-invocation-id") ?? request.header("aws-sdk-invocation-id");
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

const THROTTLED = new AwsError("RequestThrottled", OVERLOADED.message);

function rejectionError(rejection: BodyRejection): AwsError {
  switch (rejection.reason) {
    case "too-large":
      return new AwsError(
        "RequestTooLarge",
        `The request body must not be longer than ${rejection.bytesMax} bytes.`,
      );
    case "overloaded":
      return THROTTLED;
    case "busy":
      return new AwsError(
        "ServiceUnavailable",
        rejection.message ?? "The server is reading too many requests. Retry the request.",
      );
  }
}
