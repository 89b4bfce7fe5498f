/**
 * A second listener that serves only the liveness and readiness probes, in plaintext. Node accepts one connection of a
 * listener in each event-loop iteration, so a probe on the client port waits behind every client that is connecting.
 * This listener has its own accept queue, and responds in the iteration in which it reads a request.
 */
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { Socket } from "node:net";
import { errorMessage } from "@kqueuey/contract";
import { CallAborter } from "../broker/call-signal.ts";
import { type Address, formatAddress } from "../config/parse.ts";
import { configInvalid } from "../config/startup-errors.ts";
import type { PlainHandler, PlainResponse } from "./exchange.ts";
import { readHead } from "./head.ts";
import { json } from "./json.ts";
import { HTTP_LIMITS } from "./limits.ts";
import { respond } from "./respond.ts";

/** A further connection replaces the oldest one, so that stalled connections cannot lock out a probe. */
export const PROBE_CONNECTIONS_MAX = 16;

const PROBE_PATHS: ReadonlySet<string> = new Set(["/healthz", "/readyz"]);
const NOT_FOUND = json(404, { message: "this port serves only /healthz and /readyz" });
const RESPOND_OPTIONS = { lastOnConnection: true, writeTimeoutMs: HTTP_LIMITS.writeTimeoutMs };

/** Serves the probes among the health handlers. */
export class ProbeListener {
  readonly #address: Address;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  constructor(address: Address, handlers: ReadonlyMap<string, PlainHandler>) {
    this.#address = address;
    this.#server = createServer((request, response) => {
      const head = readHead(request);
      const handler = PROBE_PATHS.has(head.path) ? handlers.get(head.path) : undefined;
      const plain = { ...head, body: new Uint8Array(0), origin: "", signal: new CallAborter() };
      const result: Promise<PlainResponse> = handler?.handle(plain) ?? Promise.resolve(NOT_FOUND);
      result
        .then((plainResponse) => respond(response, plainResponse, RESPOND_OPTIONS))
        .catch(() => response.destroy());
    });
    this.#server.on("connection", (socket: Socket) => {
      const [oldest] = this.#sockets;
      if (oldest !== undefined && this.#sockets.size >= PROBE_CONNECTIONS_MAX) {
        this.#sockets.delete(oldest);
        oldest.destroy();
      }
      this.#sockets.add(socket);
      socket.once("close", () => this.#sockets.delete(socket));
    });
  }

  /** Starts accepting connections. Throws CONFIG_INVALID if the address cannot be used. */
  async listen(onAcceptError: (error: Error) => void): Promise<void> {
    try {
      await once(this.#server.listen(this.#address), "listening");
    } catch (error) {
      throw configInvalid(
        `the probe address ${formatAddress(this.#address)} cannot be opened (${errorMessage(error)}): choose another with --probe-listen`,
      );
    }
    this.#server.on("error", onAcceptError);
  }

  /** Closes the port and its connections. */
  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
