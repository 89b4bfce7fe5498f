/** A loopback HTTP server that plays all customers. It records every request, and fails some in scripted ways. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { text } from "node:stream/consumers";
import type { Webhook } from "./webhooks.ts";

/** One request and the status with which it was answered. */
export interface Delivery extends Webhook {
  readonly customer: string;
  readonly status: number;
  /** The time of `performance.now()` at which the request arrived. */
  readonly atMs: number;
}

/** The status of a failure, and its `Retry-After` header in seconds. */
export interface Failure {
  readonly status: number;
  readonly retryAfter?: number;
  /** Whether later attempts fail too. By default only the first attempt fails. */
  readonly isPermanent?: boolean;
}

/** The customers' endpoints, each under the path of the customer's name. */
export class Receiver {
  readonly deliveries: Delivery[] = [];
  readonly #failures: Map<string, Failure>;
  readonly #server: Server;

  /** `failures` lists the webhooks to fail, by id. */
  constructor(failures: Readonly<Record<string, Failure>>) {
    this.#failures = new Map(Object.entries(failures));
    this.#server = createServer((request, response) => {
      this.#respond(request, response).catch(() => response.destroy());
    });
  }

  /** Listens on a free port and returns the base URL. */
  async start(): Promise<string> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    const address = this.#server.address();
    if (address === null || typeof address === "string")
      throw new Error("the receiver has no port");
    return `http://127.0.0.1:${address.port}`;
  }

  /** Returns the ids of the webhooks that were accepted. */
  accepted(): Set<string> {
    return new Set(this.deliveries.filter(({ status }) => status === 204).map(({ id }) => id));
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { id }: Webhook = JSON.parse(await text(request));
    const { status = 204, retryAfter, isPermanent = false } = this.#failures.get(id) ?? {};
    if (!isPermanent) this.#failures.delete(id);
    const customer = request.url?.slice(1) ?? "";
    this.deliveries.push({ id, customer, status, atMs: performance.now() });
    if (retryAfter !== undefined) response.setHeader("retry-after", retryAfter);
    response.writeHead(status).end();
  }
}
