/**
 * A complete single-node server that runs in the fuzzer's process on a temporary directory. It holds a sentinel message
 * that must survive every input. Any internal error that the node logs counts as a failure.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createLogger, loadConfig, type RunningServer, startServer } from "@kqueuey/server";
import { freePorts } from "../../system/harness/ports.ts";
import { at, call, listAt, textAt } from "../../system/harness/rpc.ts";
import type { ParentPlace, Selection } from "./rpc-samples.ts";
import { ensure } from "./target.ts";

/** The queue that fuzz inputs address. The sentinel message is in a different queue. */
export const QUEUE = "orders";
const SENTINEL_QUEUE = "sentinel";
const SENTINEL = "a sentinel message that must not be lost";
/** Matches the log events that report an internal error. */
const FAULT_EVENTS = /"event":"(rpc\.fault|sqs\.fault|http\.fault|engine\.\w+|storage\.damaged)"/;

/** A running server for the targets that fuzz its network ports. */
export class RealNode {
  readonly url: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly #server: RunningServer;
  readonly #folder: string;
  readonly #faults: string[];

  private constructor(
    server: RunningServer,
    state: { readonly folder: string; readonly peerPort: number; readonly faults: string[] },
  ) {
    this.#server = server;
    this.#folder = state.folder;
    this.#faults = state.faults;
    this.peerPort = state.peerPort;
    this.url = server.clientUrl;
    this.clientPort = Number(new URL(server.clientUrl).port);
  }

  static async start(): Promise<RealNode> {
    const folder = mkdtempSync(join(tmpdir(), "kqueuey-fuzz-"));
    const [peerPort = 0] = await freePorts(1);
    const { config } = loadConfig({
      flags: {
        clientListen: "127.0.0.1:0",
        peerListen: `127.0.0.1:${peerPort}`,
        storageDirectory: join(folder, "node"),
        walSegmentBytes: "16MiB",
        recentBodiesBytesMax: "1MiB",
        logLevel: "warn",
      },
      env: {},
      readFile: () => "",
    });
    const faults: string[] = [];
    const write = (line: string): void => {
      if (FAULT_EVENTS.test(line)) faults.push(line);
    };
    const logger = createLogger({ level: "warn", format: "json", fields: {}, write });
    const server = await startServer({ config, logger });
    const node = new RealNode(server, { folder, peerPort, faults });
    await node.#createQueuesAndSentinel();
    return node;
  }

  /** Throws if the node has logged an internal error since the last call. */
  checkFaults(): void {
    const [first] = this.#faults.splice(0);
    ensure(first === undefined, `the node logged an internal error: ${first ?? ""}`);
  }

  /** Calls a method of the native API, and throws unless it succeeds. */
  async rpc(method: string, body: unknown): Promise<unknown> {
    return await call(this.url, `QueueService/${method}`, body);
  }

  /** Sends and receives `count` messages in `QUEUE` and returns their receipt handles. */
  async lease(count: number): Promise<readonly string[]> {
    const messages = Array.from({ length: count }, (_, i) => ({ text: `message ${i}` }));
    await this.rpc("Send", { queue: QUEUE, messages });
    const response = await this.rpc("Receive", { queue: QUEUE, maxMessages: count });
    return listAt(response, "messages").map((message) => textAt(message, "receiptHandle"));
  }

  /** Sends a parent that waits for many children, in a queue that no sample purges, and returns its first place. */
  async sendParent(): Promise<ParentPlace> {
    const queue = "parents";
    await this.rpc("CreateQueue", { queue });
    const messages = [{ text: "parent", job: { children: 2_000 } }];
    const [sent] = listAt(await this.rpc("Send", { queue, messages }), "results");
    return { queue, id: textAt(sent, "messageId"), index: 0 };
  }

  /** Dead-letters three messages, and returns their selection. */
  async selectDeadLetters(): Promise<Selection> {
    const queue = "fragile";
    await this.rpc("CreateQueue", { queue, attributes: { jobs: { attempts: 1 } } });
    await this.rpc("Send", { queue, messages: ["a", "b", "c"].map((text) => ({ text })) });
    await this.rpc("Receive", { queue, maxMessages: 3, visibilityTimeoutMs: 0 });
    const described = await call(this.url, "InspectService/DescribeDeadLetters", { queue });
    ensure(at(described, "count") === 3, "the three messages have not become dead letters");
    const selection = at(described, "selection");
    return { store: textAt(selection, "store"), token: textAt(selection, "token") };
  }

  /** Checks that the sentinel message is intact and can be acknowledged, then shuts the node down. */
  async close(): Promise<void> {
    try {
      const response = await this.rpc("Receive", { queue: SENTINEL_QUEUE, maxMessages: 10 });
      const messages = listAt(response, "messages");
      ensure(
        messages.length === 1,
        `expected exactly one sentinel message, received ${messages.length}`,
      );
      ensure(textAt(messages[0], "text") === SENTINEL, "the body of the sentinel message changed");
      const receiptHandles = [textAt(messages[0], "receiptHandle")];
      const acknowledged = await this.rpc("Tombstone", { queue: SENTINEL_QUEUE, receiptHandles });
      const [result] = listAt(acknowledged, "results");
      ensure(
        at(result, "outcome") === "effective",
        "the sentinel message could not be acknowledged",
      );
      this.checkFaults();
    } finally {
      await this.#server.stop();
      rmSync(this.#folder, { recursive: true, force: true });
    }
  }

  async #createQueuesAndSentinel(): Promise<void> {
    for (const queue of [QUEUE, SENTINEL_QUEUE]) {
      await this.rpc("CreateQueue", { queue, attributes: { visibilityTimeoutMs: 30_000 } });
    }
    await this.rpc("Send", { queue: SENTINEL_QUEUE, messages: [{ text: SENTINEL }] });
  }
}
