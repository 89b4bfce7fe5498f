/** Lets nobody through who does not show that he may: for routes that do not ask themselves. */
import { STATUS_CODES } from "node:http";
import { ERRORS, KQueueyError } from "@kqueuey/contract";
import type { Connection, PlainRequest, PlainResponse } from "./exchange.ts";
import type { NodeRequest } from "./node-types.ts";
import type { Origins } from "./origin.ts";
import { refuseUpgrade } from "./respond.ts";
import type { PlainRoute, RawRoute, UpgradeRoute } from "./router.ts";

/** Who is at the door, as far as he says. */
export interface Knock {
  readonly authorization: string | undefined;
  readonly from: string | undefined;
  /** The method and path that he asks for. */
  readonly what: string;
  readonly isEncrypted?: boolean;
  /** Absent: it was counted for him already. */
  readonly connection?: Connection | undefined;
}

/** Throws a KQueueyError that says why he may not pass. */
export type Guard = (knock: Knock) => void;

export function knockOf(request: NodeRequest, origins: Origins): Knock {
  const { headers, method, url } = request;
  return {
    authorization: headers.authorization,
    from: origins.callerOf(request),
    what: `${method} ${url?.split("?", 1)[0]}`,
    isEncrypted: origins.isEncrypted(request),
    connection: connectionOf(request),
  };
}

/** Of HTTP/2 the session: each of its requests has a stand-in for a socket of its own. */
export function connectionOf(request: NodeRequest): Connection {
  return ("stream" in request ? request.stream.session : undefined) ?? request.socket;
}

/** Without the connection, which is counted once, at the door. */
export function plainKnockOf(request: PlainRequest): Knock {
  const { from, method, path } = request;
  return { authorization: request.header("authorization"), from, what: `${method} ${path}` };
}

/** What a refusal with status 401 asks for. */
export const CHALLENGE = 'Basic realm="KQueuey", charset="UTF-8"';
const TYPE = { "content-type": "text/plain; charset=utf-8" };

function refusalFor(error: unknown): PlainResponse {
  const { code, message } = KQueueyError.from(error);
  const headers = code === "UNAUTHENTICATED" ? { ...TYPE, "www-authenticate": CHALLENGE } : TYPE;
  return { status: ERRORS[code].http, headers, body: `${message}\n` };
}

export function guardPlain(route: PlainRoute, guard: Guard): PlainRoute {
  const { handler } = route;
  return {
    ...route,
    handler: {
      ...handler,
      async handle(request) {
        try {
          guard({ ...plainKnockOf(request), connection: request.connection });
        } catch (error) {
          return refusalFor(error);
        }
        return handler.handle(request);
      },
    },
  };
}

export function guardRaw(route: RawRoute, guard: (request: NodeRequest) => void): RawRoute {
  return {
    ...route,
    handle: (request, response) => {
      try {
        guard(request);
      } catch (error) {
        const { status, headers, body } = refusalFor(error);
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

/** Hands on who it is, as `identify` tells; what that throws is the answer. */
export function guardUpgrade<Who>(
  path: string,
  identify: (request: Upgrade[0]) => Who,
  handle: (who: Who, ...upgrade: Upgrade) => void,
): UpgradeRoute {
  return {
    path,
    handle: (request, socket, head) => {
      let who: Who;
      try {
        who = identify(request);
      } catch (error) {
        const { status, headers, body } = refusalFor(error);
        const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
        const first = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n`;
        const last = `connection: close\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n`;
        refuseUpgrade(socket, `${first}${lines.join("")}${last}${String(body)}`);
        return;
      }
      handle(who, request, socket, head);
    },
  };
}
