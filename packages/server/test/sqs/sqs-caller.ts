/** A test client that calls the SQS handler directly, on an in-memory cluster. */
import { encodeUtf8, must } from "@kqueuey/base";
import type { KQueueyError } from "@kqueuey/contract";
import { type AwsDeps, createAwsApi } from "../../src/api/aws-api.ts";
import type { SqsSettings } from "../../src/api/sqs/call.ts";
import type { Broker } from "../../src/broker/broker.ts";
import { nodeDigests } from "../../src/host/digests.ts";
import type { PlainHandler, PlainRequest, PlainResponse } from "../../src/http/exchange.ts";
import { MemoryCluster } from "../../src/testing/memory-cluster.ts";
import type { MemoryNode } from "../../src/testing/memory-node.ts";
import { frontEndDefaults } from "../default-deps.ts";

/** A response with its parsed body. */
export interface SqsReply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly text: string;
  /** The members of a JSON body. Empty for any other body. */
  readonly output: Readonly<Record<string, unknown>>;
  readonly response: PlainResponse;
}

export const QUEUES_URL = "http://sqs.test:9324/000000000000";

interface CallerOptions extends Partial<Pick<AwsDeps, "authenticate">> {
  /** Defaults to a new single-node cluster. */
  readonly cluster?: MemoryCluster;
  /** The nodes to which calls go, in round-robin order. Defaults to all. */
  readonly through?: readonly MemoryNode[];
  /** Replaces each node's broker. */
  readonly wrap?: (broker: Broker, node: MemoryNode) => Broker;
}

export class SqsCaller {
  /** The cluster, through which the test advances time. */
  readonly clock: MemoryCluster;
  readonly faults: KQueueyError[] = [];
  readonly #apis: readonly PlainHandler[];
  #calls = 0;

  constructor(options: CallerOptions = {}, settings: Partial<SqsSettings> = {}) {
    const { cluster = new MemoryCluster(), through = cluster.nodes, wrap, ...deps } = options;
    this.clock = cluster;
    this.#apis = through.map((node) =>
      createAwsApi(
        {
          ...frontEndDefaults(),
          broker: wrap?.(node.broker, node) ?? node.broker,
          digests: nodeDigests,
          newRequestId: () => "00000000-0000-4000-8000-0000000000aa",
          onFault: (error) => this.faults.push(error),
          ...deps,
        },
        settings,
      ),
    );
  }

  /** The first node. */
  get node(): MemoryNode {
    return this.clock.node;
  }

  /** The handler of the next node in round-robin order. */
  get api(): PlainHandler {
    const api = this.#apis[this.#calls % this.#apis.length];
    this.#calls += 1;
    return must(api, "there is a node");
  }

  /** Sends a JSON protocol request as the SDKs do. */
  async call(
    action: string,
    input: unknown,
    headers: Readonly<Record<string, string>> = {},
    signal: AbortSignal = new AbortController().signal,
  ): Promise<SqsReply> {
    return this.send(
      encodeUtf8(typeof input === "string" ? input : JSON.stringify(input)),
      {
        "content-type": "application/x-amz-json-1.0",
        "x-amz-target": `AmazonSQS.${action}`,
        "x-amzn-query-mode": "true",
        host: "sqs.test:9324",
        ...headers,
      },
      signal,
    );
  }

  /** Sends a Query protocol request. `parameters` go in the query string of a GET, and otherwise in a form body. */
  async query(
    parameters: Readonly<Record<string, string>> | string,
    line: { readonly method?: string; readonly path?: string; readonly query?: string } = {},
    headers: Readonly<Record<string, string>> = {},
  ): Promise<SqsReply> {
    const text =
      typeof parameters === "string" ? parameters : new URLSearchParams(parameters).toString();
    const isGet = line.method === "GET";
    return this.request({
      method: "POST",
      path: "/",
      query: isGet ? text : "",
      ...line,
      ...headersOf({
        host: "sqs.test:9324",
        ...(isGet ? {} : { "content-type": "application/x-www-form-urlencoded; charset=utf-8" }),
        ...headers,
      }),
      body: encodeUtf8(isGet ? "" : text),
      signal: new AbortController().signal,
    });
  }

  /** Posts a raw body to "/". */
  async send(
    body: Uint8Array,
    headers: Readonly<Record<string, string>>,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<SqsReply> {
    const head = { method: "POST", path: "/", query: "", ...headersOf(headers) };
    return this.request({ ...head, body, signal });
  }

  /** Sends an arbitrary request. */
  async request(
    request: Omit<PlainRequest, "origin"> & Partial<Pick<PlainRequest, "origin">>,
  ): Promise<SqsReply> {
    const origin = `http://${request.header("host") ?? request.header(":authority")}`;
    const response = await this.api.handle({ origin, ...request });
    const text = String(response.body);
    const isJson = response.headers["Content-Type"] === "application/x-amz-json-1.0";
    const output = isJson && text !== "" ? JSON.parse(text) : {};
    return { status: response.status, headers: response.headers, text, output, response };
  }

  /** Creates a queue and returns its URL. */
  async createQueue(name: string, attributes: Record<string, string> = {}): Promise<string> {
    const reply = await this.call("CreateQueue", { QueueName: name, Attributes: attributes });
    if (reply.status !== 200) throw new Error(reply.text);
    return String(reply.output["QueueUrl"]);
  }

  /** Sends one message with the given body. */
  async sendMessage(url: string, body: string): Promise<SqsReply> {
    return this.call("SendMessage", { QueueUrl: url, MessageBody: body });
  }

  /** Receives one message and returns its receipt handle. */
  async receiveHandle(url: string, input: Record<string, unknown> = {}): Promise<string> {
    const reply = await this.call("ReceiveMessage", { QueueUrl: url, ...input });
    const messages: unknown = reply.output["Messages"];
    const first: unknown = Array.isArray(messages) ? messages[0] : undefined;
    if (typeof first !== "object" || first === null || !("ReceiptHandle" in first)) {
      throw new Error(`nothing received: ${reply.text}`);
    }
    return String(first.ReceiptHandle);
  }
}

function headersOf(
  headers: Readonly<Record<string, string>>,
): Pick<PlainRequest, "header" | "headers"> {
  return { headers, header: (name) => headers[name] };
}

/** The JSON protocol's error body for `type` and `message`. */
export function errorOutput(type: string, message: string): Record<string, string> {
  return { __type: type, message };
}
