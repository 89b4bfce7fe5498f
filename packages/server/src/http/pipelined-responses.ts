/**
 * Closes the responses of pipelined HTTP/1.1 requests when their connection closes. Node notifies only the response
 * that currently owns the socket. The responses queued behind it would otherwise wait, and hold their resources,
 * forever.
 */
import { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { NodeRequest, NodeResponse } from "./node-types.ts";

/** Tracks the responses that are queued behind another on their connection. */
export class PipelinedResponses {
  readonly #bySocket = new WeakMap<Socket, Set<ServerResponse>>();

  /** Call this for every incoming request. */
  watch({ socket }: NodeRequest, response: NodeResponse): void {
    if (!(response instanceof ServerResponse) || response.socket !== null) return;
    const queued = this.#bySocket.get(socket) ?? this.#track(socket);
    queued.add(response);
    response.once("close", () => queued.delete(response));
  }

  #track(socket: Socket): Set<ServerResponse> {
    const queued = new Set<ServerResponse>();
    this.#bySocket.set(socket, queued);
    socket.once("close", () => {
      for (const response of queued) {
        // Node itself notifies the response that owns the socket.
        if (response.socket !== null) continue;
        response.destroy();
        response.emit("close");
      }
    });
    return queued;
  }
}
