/**
 * A minimal HTTP/1.1 client without an agent, streams or header objects. It costs a few µs per request, so the
 * bottleneck is the server and not the load generator.
 */
import { connect, type Socket } from "node:net";

const HEAD_END = "\r\n\r\n";

/** A keep-alive connection with at most one request in flight. */
export class RawConnection {
  readonly #socket: Socket;
  readonly #host: string;
  #received: Buffer = Buffer.alloc(0);
  #pending:
    | { readonly resolve: (body: string) => void; readonly reject: (error: Error) => void }
    | undefined;

  private constructor(socket: Socket, host: string) {
    this.#socket = socket;
    this.#host = host;
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => this.#onData(chunk));
    socket.on("error", (error) => this.#fail(error));
    socket.on("close", () => this.#fail(new Error("the server closed the connection")));
  }

  static async open(url: string): Promise<RawConnection> {
    const { hostname, port, host } = new URL(url);
    const socket = connect({ host: hostname, port: Number(port) });
    await new Promise<void>((resolve, reject) => {
      socket.once("connect", resolve);
      socket.once("error", reject);
    });
    return new RawConnection(socket, host);
  }

  /** The value of the `Host` header. */
  get host(): string {
    return this.#host;
  }

  get isOpen(): boolean {
    return this.#socket.writable;
  }

  /** Posts an ASCII `body` with all its header lines, and returns the response body. Rejects any status but 200. */
  post(headers: string, body: string): Promise<string> {
    return new Promise((resolve, reject) => {
      if (this.#socket.destroyed)
        throw new Error("cannot send the request: the connection is closed");
      this.#pending = { resolve, reject };
      this.#socket.write(`POST / HTTP/1.1\r\n${headers}\r\n${body}`, "latin1");
    });
  }

  close(): void {
    this.#pending = undefined;
    this.#socket.destroy();
  }

  #onData(chunk: Buffer): void {
    this.#received = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]);
    const headEnd = this.#received.indexOf(HEAD_END);
    if (headEnd < 0) return;
    const head = this.#received.toString("latin1", 0, headEnd);
    const length = Number(/\r\ncontent-length: (\d+)/i.exec(head)?.[1] ?? 0);
    const bodyStart = headEnd + HEAD_END.length;
    if (this.#received.length < bodyStart + length) return;
    const body = this.#received.toString("latin1", bodyStart, bodyStart + length);
    this.#received = Buffer.alloc(0);
    const pending = this.#pending;
    this.#pending = undefined;
    if (head.startsWith("HTTP/1.1 200 ")) pending?.resolve(body);
    else pending?.reject(new Error(`${head}\n${body}`));
  }

  #fail(error: Error): void {
    this.#pending?.reject(error);
    this.#pending = undefined;
  }
}
