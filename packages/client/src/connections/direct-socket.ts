/** A TCP socket for a WebSocket, which reads each large response directly into the buffer that the application gets. */
import { connect, type Socket } from "node:net";
import { PayloadAssembler } from "@kqueuey/contract";

/** Dials the socket of one WebSocket. */
export class DirectSocket {
  #socket: Socket | undefined;
  readonly #assembler = new PayloadAssembler({
    // Node's shared pool is not used, because the application may transfer or overwrite the buffer of a response.
    allocate: (bytes) => Buffer.allocUnsafeSlow(bytes),
    mayReserve: () => true,
    emit: (chunk) => this.#socket?.push(chunk),
  });

  /** Returns whether the URL is unencrypted and the runtime is Node, whose `onread` option others may not emulate. */
  static supports(url: string): boolean {
    return url.startsWith("ws:") && !("deno" in process.versions || "bun" in process.versions);
  }

  connect(url: string): Socket {
    const { hostname, port } = new URL(url);
    this.#socket = connect({
      host: hostname.replace(/^\[|\]$/g, ""),
      port: Number(port || 80),
      onread: {
        buffer: () => this.#assembler.nextBuffer(),
        callback: (count) => {
          this.#assembler.onRead(count);
          return true;
        },
      },
    });
    return this.#socket;
  }

  /** Ends the handshake. If bytes have followed it, the frame boundaries are unknown and nothing is assembled. */
  opened(): void {
    if (this.#socket?.readableLength === 0) this.#assembler.beginFrames();
  }
}
