/**
 * The lean NATS JetStream driver, which implements just enough of the protocol. It uses one socket, publishes a batch
 * in one write with numbered reply subjects, pulls thousands of messages per request and acknowledges a batch in one
 * write. It shows what the server can do when the client's cost is negligible.
 */
import { connect, type Socket } from "node:net";
import { DeliveryBuffer } from "./delivery-buffer.ts";
import type { Batch, Driver } from "./driver.ts";
import { NO_MESSAGES } from "./driver.ts";

const CRLF = Buffer.from("\r\n");
const PULL = 5_000;
const PULL_EXPIRES_NS = 30_000_000_000;

let inboxCount = 0;

interface Delivery {
  readonly body: Uint8Array;
  readonly reply: string;
}

interface Frame {
  readonly subject: string;
  /**
   * Whether the frame came on the pull subscription. The subject cannot show this, because pulled messages carry the
   * stream's subject.
   */
  readonly pulled: boolean;
  readonly reply: string;
  readonly status: number;
  readonly payload: Buffer;
}

/** A `Driver` for one JetStream stream that speaks the NATS protocol directly. */
export class NatsLeanDriver implements Driver {
  readonly #servers: readonly string[];
  readonly #replicas: number;
  readonly #deliveries = new DeliveryBuffer<Delivery>();
  readonly #pending = new Map<string, (payload: Buffer) => void>();
  /** Keeps the reply subjects of several drivers apart. */
  readonly #inbox = (inboxCount++).toString(36);
  #socket: Socket | undefined;
  #unparsed: Buffer = Buffer.alloc(0);
  #queue = "";
  #serial = 0;
  /** The number of messages that were requested but have not arrived. */
  #credit = 0;
  #pulling = false;
  #pullTimer: NodeJS.Timeout | undefined;

  constructor(servers: readonly string[], replicas: number) {
    this.#servers = servers;
    this.#replicas = replicas;
  }

  /** Creates the stream and connects to its leader, which saves one hop per publish. */
  async open(queue: string): Promise<void> {
    this.#queue = queue;
    await this.#connect(this.#servers[0] ?? "127.0.0.1:4222");
    const created = await this.#create(queue);
    const leader = leaderOf(created);
    const leaderIndex = Number(leader?.slice(1) ?? 0);
    if (leaderIndex === 0) return;
    this.#socket?.destroy();
    await this.#connect(this.#servers[leaderIndex] ?? "127.0.0.1:4222");
  }

  async #create(queue: string): Promise<Record<string, unknown>> {
    const created = await this.#api(`STREAM.CREATE.${queue}`, {
      name: queue,
      subjects: [queue],
      retention: "workqueue",
      storage: "file",
      num_replicas: this.#replicas,
      max_age: 0,
    });
    await this.#api(`CONSUMER.DURABLE.CREATE.${queue}.workers`, {
      stream_name: queue,
      config: {
        durable_name: "workers",
        ack_policy: "explicit",
        deliver_policy: "all",
        replay_policy: "instant",
        max_ack_pending: 50_000,
        max_waiting: 512,
      },
    });
    return created;
  }

  async #connect(server: string): Promise<void> {
    const [host = "127.0.0.1", port = "4222"] = server.split(":");
    const socket = connect({ host, port: Number(port), noDelay: true });
    await new Promise<void>((resolve, reject) => {
      socket.once("connect", () => resolve());
      socket.once("error", reject);
    });
    socket.on("error", () => undefined);
    this.#socket = socket;
    socket.on("data", (chunk: Buffer) => this.#onData(chunk));
    const id = this.#inbox;
    const hello = { verbose: false, pedantic: false, headers: true, no_responders: true };
    socket.write(`CONNECT ${JSON.stringify(hello)}\r\nSUB _A${id}.* 1\r\nSUB _M${id} 2\r\n`);
  }

  async #api(subject: string, request: object): Promise<Record<string, unknown>> {
    const payload = Buffer.from(JSON.stringify(request));
    const response = await this.#publish(`$JS.API.${subject}`, [payload]);
    const parsed: Record<string, unknown> = JSON.parse(response.toString());
    if ("error" in parsed) throw new Error(`${subject}: ${JSON.stringify(parsed["error"])}`);
    return parsed;
  }

  async #publish(subject: string, payloads: readonly Uint8Array[]): Promise<Buffer> {
    let last: Buffer = Buffer.alloc(0);
    let left = payloads.length;
    await new Promise<void>((resolve) => {
      const parts: Uint8Array[] = [];
      for (const payload of payloads) {
        this.#serial += 1;
        const reply = `_A${this.#inbox}.${this.#serial.toString(36)}`;
        parts.push(Buffer.from(`PUB ${subject} ${reply} ${payload.length}\r\n`), payload, CRLF);
        this.#pending.set(reply, (response) => {
          last = response;
          left -= 1;
          if (left === 0) resolve();
        });
      }
      this.#socket?.write(Buffer.concat(parts));
    });
    return last;
  }

  async send(bodies: readonly Uint8Array[]): Promise<void> {
    await this.#publish(this.#queue, bodies);
  }

  async receive(max: number, waitMs: number): Promise<Batch> {
    this.#pulling = true;
    if (this.#credit < PULL / 2) this.#pull();
    const messages = await this.#deliveries.take(max, waitMs);
    if (messages.length === 0) return NO_MESSAGES;
    return {
      bodies: messages.map((message) => message.body),
      acknowledge: () => {
        this.#socket?.write(messages.map(({ reply }) => `PUB ${reply} 4\r\n+ACK\r\n`).join(""));
        return Promise.resolve();
      },
    };
  }

  #pull(): void {
    this.#credit += PULL;
    const request = JSON.stringify({ batch: PULL, expires: PULL_EXPIRES_NS });
    const subject = `$JS.API.CONSUMER.MSG.NEXT.${this.#queue}.workers`;
    this.#socket?.write(`PUB ${subject} _M${this.#inbox} ${request.length}\r\n${request}\r\n`);
    clearTimeout(this.#pullTimer);
    // When a pull request expires, its remaining credit is void.
    this.#pullTimer = setTimeout(() => {
      this.#credit = 0;
      if (this.#pulling) this.#pull();
    }, PULL_EXPIRES_NS / 1e6).unref();
  }

  #pullAgain(): void {
    if (this.#pulling && this.#credit < PULL / 2) this.#pull();
  }

  #onData(chunk: Buffer): void {
    let data = this.#unparsed.length === 0 ? chunk : Buffer.concat([this.#unparsed, chunk]);
    for (;;) {
      const end = data.indexOf(CRLF);
      if (end < 0) break;
      const line = data.toString("latin1", 0, end);
      if (!line.startsWith("MSG") && !line.startsWith("HMSG")) {
        if (line.startsWith("PING")) this.#socket?.write("PONG\r\n");
        data = data.subarray(end + 2);
        continue;
      }
      const tokens = line.split(" ");
      const total = Number(tokens.at(-1));
      if (data.length < end + 2 + total + 2) break;
      this.#onFrame(parseFrame(tokens, data.subarray(end + 2, end + 2 + total)));
      data = data.subarray(end + 2 + total + 2);
    }
    this.#unparsed = data;
  }

  #onFrame({ subject, pulled, reply, status, payload }: Frame): void {
    if (pulled) {
      if (status !== 0) {
        this.#credit = 0;
        // Status 503 means that the consumer has no leader yet.
        setTimeout(() => this.#pullAgain(), status === 503 ? 50 : 0);
        return;
      }
      this.#credit -= 1;
      this.#deliveries.push({ body: payload, reply });
      this.#pullAgain();
      return;
    }
    // A confirmation has a JSON payload and no status. Status 503 means that no server accepts the stream's messages
    // yet.
    if (status !== 0)
      throw new Error(
        `the NATS request with reply subject ${subject} failed with status ${status}`,
      );
    const done = this.#pending.get(subject);
    this.#pending.delete(subject);
    done?.(payload);
  }

  close(): Promise<void> {
    clearTimeout(this.#pullTimer);
    this.#pulling = false;
    this.#socket?.destroy();
    return Promise.resolve();
  }
}

/** Extracts the name of the stream's leader from a stream info response. */
function leaderOf(info: Record<string, unknown>): string | undefined {
  const cluster = info["cluster"];
  if (typeof cluster !== "object" || cluster === null || !("leader" in cluster)) return undefined;
  return typeof cluster.leader === "string" ? cluster.leader : undefined;
}

/** Parses `MSG subject sid [reply] bytes` or `HMSG subject sid [reply] headerBytes bytes`. */
function parseFrame(tokens: readonly string[], data: Buffer): Frame {
  const hasHeaders = tokens[0] === "HMSG";
  const hasReply = tokens.length === (hasHeaders ? 6 : 5);
  const headerBytes = hasHeaders ? Number(tokens.at(-2)) : 0;
  const header = hasHeaders ? data.toString("latin1", 0, headerBytes) : "";
  const status = Number(/^NATS\/1\.0 (\d+)/.exec(header)?.[1] ?? 0);
  return {
    subject: tokens[1] ?? "",
    pulled: tokens[2] === "2",
    reply: hasReply ? (tokens[3] ?? "") : "",
    status,
    payload: data.subarray(headerBytes),
  };
}
