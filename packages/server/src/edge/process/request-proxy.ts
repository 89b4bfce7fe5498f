/** Passes the HTTP requests that an edge does not serve itself to its node. */
import type { AdminRouteHandler } from "../../api/admin/admin-service.ts";
import { consoleRoute } from "../../api/client-apis.ts";
import { PATH_PERMISSIONS } from "../../auth/required-permissions.ts";
import { CallAborter } from "../../broker/call-signal.ts";
import type { Connection, PlainHandler, PlainRequest } from "../../http/exchange.ts";
import { credentialsOf, errorResponse, type RequestCredentials } from "../../http/guard.ts";
import type { NodeRequest, NodeResponse } from "../../http/node-types.ts";
import type { Origins } from "../../http/origin.ts";
import { exactPath, type Routes } from "../../http/router.ts";
import type { EdgeCalls, NodeCalls, RemoteCredentials, RemoteRequest } from "../protocol.ts";
import type { Rpc } from "../rpc.ts";

/** Converts requests to plain data, and numbers the connections and the streaming responses that the node refers to. */
export class RequestProxy {
  readonly #rpc: Rpc<EdgeCalls, NodeCalls>;
  readonly #origins: Origins;
  readonly #numbers = new WeakMap<Connection, number>();
  /** The entries of both maps are removed when their connection closes. */
  readonly #connections = new Map<number, Connection>();
  readonly #responses = new Map<number, NodeResponse>();
  readonly #inUse = new WeakSet<Connection>();
  #lastNumber = 0;

  constructor(rpc: Rpc<EdgeCalls, NodeCalls>, origins: Origins) {
    this.#rpc = rpc;
    this.#origins = origins;
  }

  /** Whether a backup is being downloaded. */
  get isStreaming(): boolean {
    return this.#responses.size > 0;
  }

  /** The routes of the administration and health endpoints and of the console. */
  routes(): Routes["requests"] {
    const handler: PlainHandler = {
      handle: (request) => this.#rpc.call("http", this.requestOf(request), request.signal),
    };
    const routeOf = (path: string): Routes["requests"][number] => {
      if (path === "/backup") {
        const handle = (request: NodeRequest, response: NodeResponse): void =>
          void this.#backUp(request, response);
        return { kind: "raw", matches: (head) => head.path === path, onGet: "acts", handle };
      }
      if (!path.endsWith("/")) return exactPath(path, handler);
      return { kind: "plain", matches: (head) => head.path.startsWith(path), handler };
    };
    return [...Object.keys(PATH_PERMISSIONS).map(routeOf), consoleRoute(handler)];
  }

  readonly adminRoute: AdminRouteHandler = (route, request) =>
    this.#rpc.call("adminRoute", { route, request: this.requestOf(request) }, request.signal);

  requestOf(request: PlainRequest): RemoteRequest {
    const { method, path, query, headers = {}, body, origin, from } = request;
    const connection = this.#numberOf(request.connection);
    return { method, path, query, headers, body, origin, from, connection };
  }

  credentialsOf(credentials: RequestCredentials): RemoteCredentials {
    return { ...credentials, connection: this.#numberOf(credentials.connection) };
  }

  /** Records that the edge has accepted a caller on a connection, which the node does not learn. */
  keep(connection: Connection | undefined): void {
    if (connection !== undefined) this.#inUse.add(connection);
  }

  /** Closes a connection that exceeds the limit of an access key, unless another caller uses it. */
  closeConnection(number: number): void {
    const connection = this.#connections.get(number);
    if (connection !== undefined && !this.#inUse.has(connection)) connection.destroy();
  }

  writeHead({ response, status, headers }: EdgeCalls["writeHead"][0]): void {
    this.#responses.get(response)?.writeHead(status, headers);
  }

  /** Resolves when the bytes are flushed or the client has disconnected. */
  write({ response: number, bytes }: EdgeCalls["write"][0]): Promise<void> {
    const response = this.#responses.get(number);
    if (response === undefined) return Promise.resolve();
    return new Promise((resolve) => {
      const done = (): void => {
        response.off("close", done);
        resolve();
      };
      response.once("close", done);
      response.write(bytes, done);
    });
  }

  async #backUp(request: NodeRequest, response: NodeResponse): Promise<void> {
    this.#lastNumber += 1;
    const number = this.#lastNumber;
    const disconnected = new CallAborter();
    this.#responses.set(number, response);
    response.once("close", () => {
      this.#responses.delete(number);
      disconnected.abort();
    });
    request.resume();
    const credentials = this.credentialsOf(credentialsOf(request, this.#origins));
    const call = { response: number, url: request.url, method: request.method, credentials };
    try {
      const end = await this.#rpc.call("backup", call, disconnected);
      if (end === undefined) response.destroy();
      else response.end(end);
    } catch (error) {
      if (disconnected.aborted || response.headersSent) {
        response.destroy();
        return;
      }
      const { status, headers, body } = errorResponse(error);
      response.writeHead(status, headers);
      response.end(body);
    }
  }

  #numberOf(connection: Connection | undefined): number | undefined {
    if (connection === undefined || connection.destroyed) return undefined;
    const known = this.#numbers.get(connection);
    if (known !== undefined) return known;
    this.#lastNumber += 1;
    const number = this.#lastNumber;
    this.#numbers.set(connection, number);
    this.#connections.set(number, connection);
    connection.once("close", () => {
      this.#connections.delete(number);
      this.#rpc.notify("connectionClosed", number);
    });
    return number;
  }
}
