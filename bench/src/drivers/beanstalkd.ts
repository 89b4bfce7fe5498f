/**
 * The beanstalkd driver. It uses the text protocol and pipelines the puts, reserves or deletes of a batch in one write.
 */
import { connect, type Socket } from "node:net";
import type { Batch, Driver } from "../driver.ts";
import { NO_MESSAGES } from "../driver.ts";

const TTR_SECONDS = 60;

/** A pipelined connection. Responses arrive in request order. */
class Connection {
  readonly #socket: Socket;
  readonly #pending: ((response: { head: string; body: Buffer }) => void)[] = [];
  #unparsed: Buffer = Buffer.alloc(0);

  constructor(port: number) {
    this.#socket = connect({ host: "127.0.0.1", port, noDelay: true });
    this.#socket.on("error", () => undefined);
    this.#socket.on("data", (chunk: Buffer) => this.#onData(chunk));
  }

  request(requests: readonly Uint8Array[]): Promise<{ head: string; body: Buffer }[]> {
    return new Promise((resolve) => {
      const responses: { head: string; body: Buffer }[] = [];
      for (const _ of requests) {
        this.#pending.push((response) => {
          responses.push(response);
          if (responses.length === requests.length) resolve(responses);
        });
      }
      this.#socket.write(Buffer.concat(requests));
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #onData(chunk: Buffer): void {
    let data = this.#unparsed.length === 0 ? chunk : Buffer.concat([this.#unparsed, chunk]);
    for (;;) {
      const end = data.indexOf("\r\n");
      if (end < 0) break;
      const head = data.toString("latin1", 0, end);
      const bytes = /^(RESERVED \d+|OK) (\d+)$/.exec(head)?.[2];
      const length = bytes === undefined ? 0 : Number(bytes) + 2;
      if (data.length < end + 2 + length) break;
      const body = data.subarray(end + 2, end + 2 + Math.max(0, length - 2));
      data = data.subarray(end + 2 + length);
      this.#pending.shift()?.({ head, body });
    }
    this.#unparsed = data;
  }
}

/** A `Driver` for one beanstalkd tube. */
export class BeanstalkdDriver implements Driver {
  readonly #sending: Connection;
  readonly #stats: Connection;
  readonly #port: number;
  readonly #idle: Connection[] = [];
  #queue = "";

  constructor(port: number) {
    this.#port = port;
    this.#sending = new Connection(port);
    this.#stats = new Connection(port);
  }

  async open(queue: string): Promise<void> {
    this.#queue = queue;
    await this.#sending.request([Buffer.from(`use ${queue}\r\n`)]);
  }

  async send(bodies: readonly Uint8Array[]): Promise<void> {
    await this.#sending.request(
      bodies.map((body) =>
        Buffer.concat([
          Buffer.from(`put 0 0 ${TTR_SECONDS} ${body.length}\r\n`),
          body,
          Buffer.from("\r\n"),
        ]),
      ),
    );
  }

  /** A waiting reserve blocks its connection, so each concurrent receiver uses its own. */
  async receive(max: number, waitMs: number): Promise<Batch> {
    let connection = this.#idle.pop();
    if (connection === undefined) {
      connection = new Connection(this.#port);
      await connection.request([Buffer.from(`watch ${this.#queue}\r\n`)]);
    }
    const wait = Buffer.from(`reserve-with-timeout ${Math.ceil(waitMs / 1_000)}\r\n`);
    const now = Buffer.from("reserve-with-timeout 0\r\n");
    const responses = await connection.request([
      wait,
      ...Array.from({ length: max - 1 }, () => now),
    ]);
    const reserved = responses.filter(({ head }) => head.startsWith("RESERVED"));
    if (reserved.length === 0) {
      this.#idle.push(connection);
      return NO_MESSAGES;
    }
    const holder = connection;
    return {
      bodies: reserved.map(({ body }) => body),
      // Only the connection that reserved a job may delete it.
      acknowledge: async () => {
        await holder.request(
          reserved.map(({ head }) => Buffer.from(`delete ${head.split(" ")[1]}\r\n`)),
        );
        this.#idle.push(holder);
      },
    };
  }

  async depth(): Promise<number> {
    const [response] = await this.#stats.request([Buffer.from(`stats-tube ${this.#queue}\r\n`)]);
    return Number(/current-jobs-ready: (\d+)/.exec(response?.body.toString() ?? "")?.[1] ?? 0);
  }

  close(): Promise<void> {
    for (const connection of [this.#sending, this.#stats, ...this.#idle]) connection.close();
    return Promise.resolve();
  }
}
