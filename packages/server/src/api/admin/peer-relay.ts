/**
 * Relays administration requests between nodes, so that an operator needs to reach only one of them. It uses the peer
 * connections, because a node may be unable to resolve or trust the client URLs of the others. The node that accepted a
 * request authorizes and audits it, and the caller's credentials are not passed on.
 *
 *     request   u8 64 · u53 serial · text path · text method · text query · text content type · text caller · body
 *     response  u8 65 · u53 serial · u16 status · text content type · body
 */
import { randomInt } from "node:crypto";
import { ByteReader, ByteWriter, encodeUtf8, type NodeId } from "@kqueuey/base";
import { CallAborter } from "../../broker/call-signal.ts";
import type { PlainHandler, PlainRequest, PlainResponse } from "../../http/exchange.ts";
import { json } from "../../http/json.ts";

const REQUEST = 64;
const RESPONSE = 65;
/** The largest request or response that is relayed. Raft messages share the connection and must not be delayed. */
const RELAY_BYTES_MAX = 1_048_576;
/** The maximum number of relayed requests in flight for each path. */
const IN_FLIGHT_MAX = 16;
/** A membership change waits up to 10 s for its turn and another 10 s to commit. */
const TIMEOUT_MS = 25_000;
const CHECK_INTERVAL_MS = 100;

/** Dependencies of `PeerRelay`. */
export interface PeerRelayDeps {
  /** Whether the peer is connected and serves relayed requests. */
  isAvailable(peer: NodeId): boolean;
  /** Returns false if the frame was not accepted. */
  send(to: NodeId, frame: readonly Uint8Array[]): boolean;
  /** Called when a handler throws. */
  onFault(error: unknown, path: string): void;
}

interface Pending {
  readonly to: NodeId;
  readonly path: string;
  finish(response: PlainResponse): void;
}

/** Sends requests to the handlers of other nodes, and serves theirs. */
export class PeerRelay {
  readonly #deps: PeerRelayDeps;
  readonly #handlers = new Map<string, PlainHandler>();
  readonly #pending = new Map<number, Pending>();
  /** It starts at random, so that a response to this node's previous process matches no request. */
  #serial = randomInt(2 ** 47);

  constructor(deps: PeerRelayDeps) {
    this.#deps = deps;
  }

  /** Lets peers call `handler`. */
  serve(path: string, handler: PlainHandler): void {
    this.#handlers.set(path, handler);
  }

  /** Returns the peer's response, or undefined if the request was not sent because the peer is down. */
  async call(to: NodeId, request: PlainRequest): Promise<PlainResponse | undefined> {
    const { path, body } = request;
    if (!this.#deps.isAvailable(to)) return undefined;
    if (body.length > RELAY_BYTES_MAX) return tooLarge("request");
    if ([...this.#pending.values()].filter((each) => each.path === path).length >= IN_FLIGHT_MAX) {
      const message = `this node is already forwarding ${IN_FLIGHT_MAX} requests for ${path}: try again`;
      return json(503, { code: "UNAVAILABLE", message });
    }
    const serial = this.#serial++;
    const writer = new ByteWriter();
    writer.u8(REQUEST);
    writer.u53(serial);
    const type = request.header("content-type") ?? "";
    for (const text of [path, request.method, request.query, type, request.from ?? ""]) {
      writer.text(text);
    }
    writer.raw(body);
    return this.#deps.send(to, [writer.take()]) ? this.#awaitResponse(serial, to, path) : undefined;
  }

  /** Handles a peer's frame if it belongs to the relay, and returns whether it does. A malformed frame is ignored. */
  onFrame(from: NodeId, frame: Uint8Array): boolean {
    if (frame[0] !== REQUEST && frame[0] !== RESPONSE) return false;
    const reader = new ByteReader(frame);
    const kind = reader.u8();
    const serial = reader.u53();
    if (kind === REQUEST) {
      const request = readRequest(reader);
      if (reader.ok) void this.#respond(from, serial, request);
      return true;
    }
    const status = reader.u16();
    const headers = { "content-type": reader.text(), "cache-control": "no-store" };
    const body = new TextDecoder().decode(reader.raw(reader.remaining));
    const pending = this.#pending.get(serial);
    if (reader.ok && pending?.to === from) pending.finish({ status, headers, body });
    return true;
  }

  #awaitResponse(serial: number, to: NodeId, path: string): Promise<PlainResponse> {
    return new Promise((resolve) => {
      const untilMs = performance.now() + TIMEOUT_MS;
      const finish = (response: PlainResponse): void => {
        clearInterval(timer);
        this.#pending.delete(serial);
        resolve(response);
      };
      const timer = setInterval(() => {
        if (this.#deps.isAvailable(to) && performance.now() < untilMs) return;
        const message = `node ${to} did not respond to the forwarded request, which may have taken effect`;
        finish(json(NO_RESPONSE_STATUS, { code: "OUTCOME_UNKNOWN", message }));
      }, CHECK_INTERVAL_MS).unref();
      this.#pending.set(serial, { to, path, finish });
    });
  }

  async #respond(to: NodeId, serial: number, request: PlainRequest): Promise<void> {
    const { status, headers, body } = await this.#handle(request);
    const writer = new ByteWriter();
    writer.u8(RESPONSE);
    writer.u53(serial);
    writer.u16(status);
    writer.text(headers["content-type"] ?? "text/plain");
    this.#deps.send(to, [writer.take(), typeof body === "string" ? encodeUtf8(body) : body]);
  }

  async #handle(request: PlainRequest): Promise<PlainResponse> {
    const { path } = request;
    try {
      const response = await this.#handlers.get(path)?.handle(request);
      if (response === undefined) {
        return json(404, { code: "UNSUPPORTED", message: `${path} cannot be forwarded` });
      }
      return response.body.length > RELAY_BYTES_MAX ? tooLarge("response") : response;
    } catch (error) {
      this.#deps.onFault(error, path);
      return json(500, { code: "INTERNAL", message: "internal error: see the node's log output" });
    }
  }
}

/** The HTTP status of a relayed request whose response was lost. */
export const NO_RESPONSE_STATUS = 504;

function readRequest(reader: ByteReader): PlainRequest {
  const path = reader.text();
  const method = reader.text();
  const query = reader.text();
  const type = reader.text();
  return {
    path,
    method,
    query,
    header: (name) => (name === "content-type" ? type : undefined),
    from: reader.text() || undefined,
    body: Uint8Array.from(reader.raw(reader.remaining)),
    origin: "",
    signal: new CallAborter(),
  };
}

function tooLarge(what: "request" | "response"): PlainResponse {
  const message = `the ${what} exceeds the ${RELAY_BYTES_MAX} bytes that nodes forward: send the request to the node itself`;
  return json(413, { code: "INVALID_ARGUMENT", message });
}
