/** Wraps routes with an authorization check, for handlers that do not authenticate their callers themselves. */
import { ERRORS, KQueueyError } from "@kqueuey/contract";
import type { Connection, PlainRequest, PlainResponse } from "./exchange.ts";
import type { NodeRequest } from "./node-types.ts";
import type { Origins } from "./origin.ts";
import { rejectUpgrade } from "./respond.ts";
import type { PlainRoute, RawRoute, UpgradeRoute } from "./router.ts";

/** The unverified credentials of a request, with the context needed for auditing and limits. */
export interface RequestCredentials {
  readonly authorization: string | undefined;
  readonly from: string | undefined;
  /** The request's method and path. */
  readonly operation: string;
  readonly isEncrypted?: boolean;
  /** Omitted if the connection has already been counted against the access key's connection limit. */
  readonly connection?: Connection | undefined;
  /** Whether the call renews or ends leases, or comes from a renewal thread. It may then exceed that limit. */
  readonly isLeaseCall?: boolean;
}

/** Throws a `KQueueyError` if the caller may not proceed. */
export type Guard = (credentials: RequestCredentials) => void;

const LEASE_PATH = /^\/kqueuey\.v1\.\w+\/(Extend|Release|Tombstone|Complete|CompleteBatch)$/;
/** The renewal thread names itself, because it also probes the connection and cancels the polls of a blocked worker. */
const RENEWAL_THREAD_AGENT = "kqueuey-renewal-thread";
const RENEWAL_THREAD_PATH = /^\/kqueuey\.v1\.\w+\/(ListQueues|Receive)$/;

/** Extracts the credentials of a Node request. */
export function credentialsOf(request: NodeRequest, origins: Origins): RequestCredentials {
  const { headers, method, url } = request;
  return {
    authorization: headers.authorization,
    from: origins.callerOf(request),
    operation: `${method} ${url?.split("?", 1)[0]}`,
    isEncrypted: origins.isEncrypted(request),
    connection: connectionOf(request),
    isLeaseCall:
      LEASE_PATH.test(url ?? "") ||
      (headers["user-agent"] === RENEWAL_THREAD_AGENT && RENEWAL_THREAD_PATH.test(url ?? "")),
  };
}

/** A request's connection. For HTTP/2 this is the session, because each request has its own proxy socket. */
export function connectionOf(request: NodeRequest): Connection {
  return ("stream" in request ? request.stream.session : undefined) ?? request.socket;
}

/** Extracts the credentials of a plain request. The connection is omitted, because the route's guard counts it. */
export function plainCredentialsOf(request: PlainRequest): RequestCredentials {
  const { from, method, path } = request;
  return { authorization: request.header("authorization"), from, operation: `${method} ${path}` };
}

/** The `WWW-Authenticate` challenge of a 401 response. */
export const CHALLENGE = 'Basic realm="KQueuey", charset="UTF-8"';
const TYPE = { "content-type": "text/plain; charset=utf-8" };

/** Returns the plain-text response for an error that a guard threw. */
export function errorResponse(error: unknown): PlainResponse {
  const { code, message } = KQueueyError.from(error);
  const headers = code === "UNAUTHENTICATED" ? { ...TYPE, "www-authenticate": CHALLENGE } : TYPE;
  return { status: ERRORS[code].http, headers, body: `${message}\n` };
}

/** Wraps a plain route so that `guard` runs before its handler. */
export function guardPlain(
  route: PlainRoute,
  guard: (credentials: RequestCredentials) => Promise<void>,
): PlainRoute {
  const { handler } = route;
  return {
    ...route,
    handler: {
      ...handler,
      async handle(request) {
        try {
          await guard({ ...plainCredentialsOf(request), connection: request.connection });
        } catch (error) {
          return errorResponse(error);
        }
        return handler.handle(request);
      },
    },
  };
}

/** Wraps a raw route so that `guard` runs before its handler. */
export function guardRaw(route: RawRoute, guard: (request: NodeRequest) => void): RawRoute {
  return {
    ...route,
    handle: (request, response) => {
      try {
        guard(request);
      } catch (error) {
        const { status, headers, body } = errorResponse(error);
        request.resume();
        response.writeHead(status, headers);
        response.end(body);
        return;
      }
      route.handle(request, response);
    },
  };
}

type Upgrade = Parameters<UpgradeRoute["handle"]>;

/**
 * Creates an upgrade route that passes the result of `identify` to `handle`. If `identify` fails, the upgrade is
 * rejected with that error.
 */
export function guardUpgrade<Caller>(
  path: string,
  identify: (request: Upgrade[0]) => Caller | Promise<Caller>,
  handle: (caller: Caller, ...upgrade: Upgrade) => void,
): UpgradeRoute {
  return {
    path,
    handle: (request, socket, head) => {
      const accept = (caller: Caller): void => handle(caller, request, socket, head);
      const reject = (error: unknown): void => rejectUpgrade(socket, errorResponse(error));
      let caller: Caller | Promise<Caller>;
      try {
        caller = identify(request);
      } catch (error) {
        reject(error);
        return;
      }
      if (caller instanceof Promise) void caller.then(accept, reject);
      else accept(caller);
    },
  };
}
