/** An SQS queue on loopback with habits of Amazon's service: lagging counts, failed batch entries and redrive. */
import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { PARTITIONS_ATTRIBUTE } from "@kqueuey/contract";
import { onTestFinished } from "vitest";

interface Entry {
  readonly Id: string;
  readonly MessageBody?: string;
  readonly ReceiptHandle?: string;
  readonly VisibilityTimeout?: number;
}

interface Input {
  readonly QueueUrl: string;
  readonly MaxNumberOfMessages?: number;
  readonly WaitTimeSeconds?: number;
  readonly Entries?: readonly Entry[];
}

/** The virtual duration of an empty long poll. */
const EMPTY_POLL_MS = 20_000;

/** The queue. All its messages are in one group, and a received message stays hidden until it is released. */
export class SqsMock {
  url = "";
  /** The virtual time, which only empty long polls advance. */
  nowMs = 0;
  /** The counts are 0 before this time. */
  countsFromMs = 0;
  /** The only path at which the server responds. */
  apiPath = "/";
  attributes: Record<string, string> = {};
  /** Whether a request fails if it asks for KQueuey's own attributes. */
  refusesUnknownNames = false;
  /** The length of the queue `failed`, which does not exist if this is undefined. */
  deadLetters: number | undefined;
  /** The largest number of messages that have been in flight at one time. */
  inFlightMax = 0;
  beforeCall: (action: string) => unknown = () => undefined;
  /** Returns the error code for a batch entry that must fail. */
  failEntry: (body: string | undefined) => string | undefined = () => undefined;
  readonly #messages = new Map<string, { readonly body: string; readonly dueAtMs: number }>();
  readonly #inFlight = new Set<string>();

  /** Starts a server, which stops with the current test. */
  static async start(path = "123456789012/orders"): Promise<SqsMock> {
    const mock = new SqsMock();
    const server = createServer((request, response) => {
      const action = String(request.headers["x-amz-target"]).replace("AmazonSQS.", "");
      void text(request).then(async (body) => {
        await mock.beforeCall(action);
        if (mock.refusesUnknownNames && body.includes(PARTITIONS_ATTRIBUTE.sqs)) {
          response.writeHead(400).end('{"__type":"com.amazonaws.sqs#InvalidAttributeName"}');
          return;
        }
        const result =
          request.url === mock.apiPath ? mock.#respond(action, JSON.parse(body)) : undefined;
        if (result === undefined) response.writeHead(404).end("<h1>Not found</h1>");
        else response.end(JSON.stringify(result));
      });
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    const address = server.address();
    if (typeof address === "object") mock.url = `http://127.0.0.1:${address?.port}/${path}`;
    return mock;
  }

  get bodies(): string[] {
    return [...this.#messages.values()].map(({ body }) => body);
  }

  get inFlight(): number {
    return this.#inFlight.size;
  }

  /** Stores a message and returns its id. */
  add(body: string, dueAtMs = 0): string {
    const id = randomUUID();
    this.#messages.set(id, { body, dueAtMs });
    return id;
  }

  #respond(action: string, input: Input): object | undefined {
    if (action === "GetQueueAttributes") return this.#describe(input.QueueUrl);
    if (action === "ReceiveMessage") return { Messages: this.#receive(input) };
    const [Successful, Failed]: [object[], object[]] = [[], []];
    for (const entry of input.Entries ?? []) {
      const { Id, MessageBody, ReceiptHandle = "" } = entry;
      const Code = this.failEntry(MessageBody ?? this.#messages.get(ReceiptHandle)?.body);
      if (Code === undefined) Successful.push({ Id, ...this.#apply(entry) });
      else Failed.push({ Id, Code, SenderFault: Code !== "InternalError" });
    }
    return { Successful, Failed };
  }

  #describe(url: string): object | undefined {
    const ownCount = this.nowMs < this.countsFromMs ? 0 : this.#messages.size;
    const count = url.endsWith("/failed") ? this.deadLetters : ownCount;
    if (count === undefined) return undefined;
    const FifoQueue = `${url.endsWith(".fifo")}`;
    return {
      Attributes: { FifoQueue, ApproximateNumberOfMessages: `${count}`, ...this.attributes },
    };
  }

  #receive({ MaxNumberOfMessages = 1, WaitTimeSeconds = 0 }: Input): object[] {
    const taken = [...this.#messages]
      .filter(([id, { dueAtMs }]) => dueAtMs <= this.nowMs && !this.#inFlight.has(id))
      .slice(0, MaxNumberOfMessages);
    for (const [id] of taken) this.#inFlight.add(id);
    this.inFlightMax = Math.max(this.inFlightMax, this.inFlight);
    if (taken.length === 0 && WaitTimeSeconds > 0) this.nowMs += EMPTY_POLL_MS;
    return taken.map(([id, { body }]) => ({
      MessageId: id,
      ReceiptHandle: id,
      Body: body,
      MD5OfBody: md5(body),
      Attributes: { MessageGroupId: "group" },
    }));
  }

  /** Carries out an entry of a send, a deletion or a change of visibility. */
  #apply({ MessageBody, ReceiptHandle = "", VisibilityTimeout }: Entry): object {
    if (MessageBody !== undefined)
      return { MessageId: this.add(MessageBody), MD5OfMessageBody: md5(MessageBody) };
    if (VisibilityTimeout === undefined) this.#messages.delete(ReceiptHandle);
    if ((VisibilityTimeout ?? 0) === 0) this.#inFlight.delete(ReceiptHandle);
    return {};
  }
}

function md5(body: string): string {
  return createHash("md5").update(body).digest("hex");
}
