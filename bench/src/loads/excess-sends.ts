/**
 * Generates SQS sends at a rate that does not depend on the responses, and never repeats one. Every body starts with a
 * number, so that the outcome of each send can be compared with the contents of the queue afterwards.
 */
import { setTimeout as pause } from "node:timers/promises";
import { connectKqueuey } from "../drivers/kqueuey.ts";
import {
  BODY_BYTES,
  type Measurements,
  QUEUE,
  type SendOutcome,
  type Target,
} from "../load-protocol.ts";
import { RawSqsDriver } from "../sqs/raw-driver.ts";

/** A node with a CPU quota responds slowly, so it takes many callers to keep it busy. */
const CAPACITY_CALLERS = 300;
const TIMEOUT_MS = 3_000;
const TICK_MS = 5;
/** This many connections fit into a listener's accept queue. */
const CONNECTING_MAX = 100;

/** A pool of keep-alive connections to all nodes, each with at most one send in flight. */
export class ExcessSends {
  readonly #target: Target;
  /** The connections without a request in flight, for each node. */
  readonly #idle: RawSqsDriver[][];
  readonly #outcomes = new Map<number, SendOutcome>();
  #nextNumber = 0;

  constructor(target: Target) {
    this.#target = target;
    this.#idle = target.addresses.map(() => []);
  }

  /** Adds connections to the pool. Each makes one send, which shows that its node has accepted it. */
  async connect(connections: number): Promise<Measurements> {
    let opened = 0;
    const connectInTurn = async (): Promise<void> => {
      while (opened < connections) {
        const node = opened++ % this.#idle.length;
        const driver = await this.#open(node);
        await driver.send(bodyOf(this.#nextNumber++));
        this.#idle[node]?.push(driver);
      }
    };
    await Promise.all(Array.from({ length: CONNECTING_MAX }, connectInTurn));
    return {};
  }

  /** Measures the rate of callers that each wait for a response, and that use the nodes in turn as `offer` does. */
  async measureCapacity(ms: number): Promise<Measurements> {
    const startedMs = performance.now();
    let confirmed = 0;
    const sendInTurn = async (): Promise<void> => {
      while (performance.now() < startedMs + ms) {
        const outcome = await (this.#send() ?? pause(TICK_MS));
        if (outcome === "confirmed") confirmed += 1;
      }
    };
    await Promise.all(Array.from({ length: CAPACITY_CALLERS }, sendInTurn));
    return { capacity: (confirmed * 1_000) / (performance.now() - startedMs) };
  }

  /** Starts `rate` sends per second. A send is not offered if all connections to its node are busy when it is due. */
  async offer(rate: number, ms: number): Promise<Measurements> {
    const counts: Record<SendOutcome, number> = {
      confirmed: 0,
      refused: 0,
      timedOut: 0,
      failed: 0,
    };
    const count = (outcome: SendOutcome): void => {
      counts[outcome] += 1;
    };
    const sends: Promise<void>[] = [];
    const [startedMs, loop] = [performance.now(), performance.eventLoopUtilization()];
    let due = 0;
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs = performance.now() - startedMs) {
      for (; due < (rate * elapsedMs) / 1_000; due++) {
        const send = this.#send();
        if (send !== undefined) sends.push(send.then(count));
      }
      await pause(TICK_MS);
    }
    const seconds = (performance.now() - startedMs) / 1_000;
    // Later confirmations do not count towards the rate, because the nodes are then no longer overloaded.
    const rates = {
      offeredPerSecond: sends.length / seconds,
      confirmedPerSecond: counts.confirmed / seconds,
      loadPercent: 100 * performance.eventLoopUtilization(loop).utilization,
    };
    await Promise.all(sends);
    return { ...rates, ...counts };
  }

  /** Empties the queue, and counts its messages by the outcome of their sends. Throws if a confirmed one is missing. */
  async countStored(): Promise<Measurements> {
    const client = connectKqueuey(this.#target);
    const queue = client.queue(QUEUE);
    const stored = new Set<number>();
    const ids = new Set<string>();
    for (;;) {
      const messages = await queue.receive({ maxMessages: 1_000, waitMs: TIMEOUT_MS });
      if (messages.length === 0) break;
      for (const { text } of messages) stored.add(Number.parseInt(text, 10));
      for (const { id } of messages) ids.add(id);
      await queue.tombstone(messages);
    }
    await client.close();
    const count = (wanted: SendOutcome, isStored: boolean): number =>
      [...this.#outcomes].filter(
        ([number, outcome]) => outcome === wanted && stored.has(number) === isStored,
      ).length;
    const lost = count("confirmed", false);
    if (ids.size > stored.size)
      throw new Error(`${ids.size - stored.size} messages are duplicates`);
    if (lost > 0) throw new Error(`${lost} confirmed messages are not in the queue`);
    return { refusedButStored: count("refused", true), timedOutButStored: count("timedOut", true) };
  }

  /** Starts a send at the next node, or returns undefined if that node has no idle connection. */
  #send(): Promise<SendOutcome> | undefined {
    const number = this.#nextNumber++;
    const node = number % this.#idle.length;
    const driver = this.#idle[node]?.pop();
    if (driver === undefined) return undefined;
    if (!driver.isOpen) {
      void this.#reconnect(node);
      return undefined;
    }
    return sendWithTimeout(driver, bodyOf(number)).then((outcome) => {
      this.#outcomes.set(number, outcome);
      if (driver.isOpen) this.#idle[node]?.push(driver);
      else void this.#reconnect(node);
      return outcome;
    });
  }

  /** If the node refuses the connection, the pool shrinks, which shows in the offered rate. */
  async #reconnect(node: number): Promise<void> {
    const driver = await this.#open(node).catch(() => undefined);
    if (driver !== undefined) this.#idle[node]?.unshift(driver);
  }

  #open(node: number): Promise<RawSqsDriver> {
    const url = this.#target.addresses[node] ?? "";
    return RawSqsDriver.open(url, `${url}/000000000000/${QUEUE}`);
  }
}

function bodyOf(number: number): string {
  return String(number).padEnd(BODY_BYTES, "-");
}

/** Like an SDK, the sender closes the connection of a request that has timed out. */
function sendWithTimeout(driver: RawSqsDriver, body: string): Promise<SendOutcome> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => {
      driver.close();
      resolve("timedOut");
    }, TIMEOUT_MS);
    void driver
      .send(body)
      .then(
        () => resolve("confirmed"),
        (error: unknown) =>
          resolve(String(error).includes("RequestThrottled") ? "refused" : "failed"),
      )
      .finally(() => clearTimeout(timer));
  });
}
