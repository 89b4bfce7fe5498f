/** A deployment on which a program runs: a simulated cluster with its real clients. */

import type { GroupId } from "@kqueuey/base";
import { type AppProcess, StackCluster } from "@kqueuey/stack";
import type { ClusterClient } from "../../../../packages/client/src/index.ts";
import type { Broker } from "../../../../packages/server/src/broker/broker.ts";
import { FailureCounts } from "./failures/failure-counts.ts";
import { FailureTrigger } from "./failures/failure-trigger.ts";
import { type Layout, REFERENCE } from "./layouts.ts";
import { HOP_MS, ROUND_MS, STALL_MS, START_MS } from "./timing.ts";

/** The scheme and host of SQS requests. */
export const SQS_ORIGIN = "http://sqs.test";
/** The name under which the clients receive. */
export const CLIENT_NAME = "program";

/** The interval of the engine's timers. */
export const TICK_MS = 10;
/** The number of attempts that the AWS SDKs make by default. */
const AWS_ATTEMPTS = 3;
const AWS_RETRY_DELAY_MS = 50;
/** The number of hops by which the frames for the slow node are late. */
const SLOW_HOPS = 40;
/** The virtual time at which a program starts. The cluster has founded its groups by then. */
const STARTUP_MS = 8_000;
const INSTANT = { from: 0, to: 0 };
const MIB = 1_048_576;
/** Where nodes fail, checkpoints are frequent, so that a node which restarts during a program loads one. */
const FREQUENT_CHECKPOINTS = { checkpointEveryBytes: 4_096 };
const SIZES = {
  walSegmentBytes: 16 * MIB,
  checkpointEveryBytes: 64 * MIB,
  retainedBytesMax: 64 * MIB,
  cacheBytesMax: 16 * MIB,
  reserveBytes: MIB,
};

/** Runs the cluster for as long as a program waits. */
export class Deployment {
  readonly layout: Layout;
  /** The broker operations and SQS actions that have been called since the start of the line. */
  readonly called: Set<string> = new Set();
  readonly failures: FailureTrigger;
  /** Whether a killed node has started again. */
  hasRestarted = false;
  /** Whether the program has begun to use parents. Until then, no step has to wait for reports. */
  hasParents = false;
  readonly #stack: StackCluster;
  readonly #app: AppProcess;
  readonly #counts: FailureCounts;
  readonly #clients = new Map<number, ClusterClient>();
  /** The clients that moved to another node while theirs was down. They may still have calls in flight. */
  readonly #movedClients: ClusterClient[] = [];
  /** The term of each Raft group's leader at the first receive during which the group had one. */
  readonly #receiveTerms = new Map<GroupId, number>();
  #awsRequests = 0;
  #callsInFlight = 0;
  /** The time from which the program has waited for calls, or undefined while it sleeps. */
  #waitsSinceMs: number | undefined;
  /** The time for which the program has waited for calls in the current round. */
  #roundDelayMs = 0;
  #delayMsMax = 0;

  constructor(layout: Layout, seed: number, counts: FailureCounts = new FailureCounts()) {
    this.layout = layout;
    this.#counts = counts;
    this.#stack = new StackCluster(
      {
        seed,
        nodes: layout.nodes,
        edges: layout.edges,
        // The reference keeps the production caps, so any effect of a full cache is a difference.
        ...(layout !== REFERENCE && seed % 3 === 0 && { cacheCap: 2 + (seed % 2) }),
        network: { delayMs: INSTANT, lossPer10k: 0, duplicatePer10k: 0, reorder: false },
        disk: { readLatencyMs: INSTANT, writeLatencyMs: INSTANT, syncLatencyMs: INSTANT },
        sizes: layout.hasFailures ? { ...SIZES, ...FREQUENT_CHECKPOINTS } : SIZES,
      },
      {
        config: { limits: "relaxed", sqsUrl: SQS_ORIGIN },
        wallMs: START_MS - STARTUP_MS,
        hasInstantCalls: true,
        onCall: (operation) => {
          this.called.add(operation);
          if (operation === "receive") this.#recordTerms();
          this.#callsInFlight += 1;
          return () => {
            this.#callsInFlight = Math.max(0, this.#callsInFlight - 1);
          };
        },
      },
    );
    const { links, sim } = this.#stack;
    // No frame can arrive after its connection has closed. It would make the followers wait for their dead leader.
    sim.network.relay = (from, to, deliver) => {
      const sender = sim.process(from);
      links.carry(from, to, () => {
        if (sender?.hasEnded === false) deliver();
      });
    };
    this.#app = this.#stack.spawn(CLIENT_NAME);
    this.failures = new FailureTrigger({
      stack: this.#stack,
      counts,
      knowsLeaders: () => this.#knowsLeaders(),
      hasCallsInFlight: () => this.#callsInFlight > 0,
      onRestart: (node) => {
        this.hasRestarted = true;
        const client = this.#clients.get(node);
        if (client !== undefined) this.#movedClients.push(client);
        this.#clients.delete(node);
      },
    });
  }

  /** Whether a search for a message id has reached its lowered cap. */
  get hasPartialSearch(): boolean {
    return this.#stack.reachedCaps.has("cap:scannedPositions");
  }

  /** The engines and their disks. */
  get sim(): StackCluster["sim"] {
    return this.#stack.sim;
  }

  /** The virtual time since the start of the program. */
  get elapsedMs(): number {
    return Math.max(0, this.#stack.wallMs - START_MS);
  }

  /** The longest time for which the program has waited for the calls of one round. */
  get delayMsMax(): number {
    return Math.max(this.#delayMsMax, this.#delayMs);
  }

  /** Whether a leader that may have served a receive has lost its leadership. */
  get hasNewLeader(): boolean {
    return [...this.#receiveTerms].some(
      ([group, term]) => this.sim.leadingReplica(group)?.role.term !== term,
    );
  }

  /** Returns a text that changes whenever a replica gains or loses leadership, or is elected again. */
  describeLeaders(): string {
    const { sim } = this.#stack;
    return sim.activeGroups.map((group) => sim.leadingReplica(group)?.role.term).join();
  }

  /** Returns the client that calls only `node`. The client of node 0 knows all nodes and calls the leaders. */
  client(node: number): ClusterClient {
    const key = Math.min(node, this.layout.nodes);
    const client = this.#clients.get(key) ?? this.#createClient(key);
    this.#clients.set(key, client);
    return client;
  }

  /** Returns an operation of a node's broker, for the reads that the console makes and the client does not offer. */
  operation<Name extends keyof Broker>(node: number, name: Name): Broker[Name] {
    this.called.add(name);
    return this.#stack.broker(this.#runningNode(node + 1))[name];
  }

  /** Calls an SQS action at the next node in turn. Returns the JSON of the response, and throws that of an error. */
  async sqs(action: string, input: object): Promise<string> {
    this.called.add(action);
    const headers = new Map([
      ["content-type", "application/x-amz-json-1.0"],
      ["x-amz-target", `AmazonSQS.${action}`],
    ]);
    const text = await this.#post(headers, JSON.stringify(input));
    return text === "" ? "{}" : text;
  }

  /** Calls an SNS action in the same way. Its response and its errors are XML. */
  sns(action: string, input: Readonly<Record<string, string>>): Promise<string> {
    this.called.add(`sns:${action}`);
    const headers = new Map([["content-type", "application/x-www-form-urlencoded"]]);
    const form = new URLSearchParams({ Action: action, Version: "2010-03-31", ...input });
    return this.#post(headers, form.toString());
  }

  async #post(headers: Map<string, string>, input: string): Promise<string> {
    const { status, body } = await (this.layout.hasFailures
      ? this.#requestWithRetries(headers, input)
      : this.#request(headers, input));
    const text = Buffer.from(body).toString();
    if (status !== 200) throw new SqsFailure(text);
    return text;
  }

  /** Retries after a reset connection or status 503, with the headers by which the AWS SDKs identify a retry. */
  async #requestWithRetries(headers: Map<string, string>, input: string) {
    headers.set(
      "amz-sdk-invocation-id",
      `00000000-0000-4000-8000-${String(this.#awsRequests).padStart(12, "0")}`,
    );
    for (let attempt = 1; ; attempt++) {
      headers.set("amz-sdk-request", `attempt=${attempt}; max=${AWS_ATTEMPTS}`);
      const request = this.#request(headers, input);
      if (attempt === AWS_ATTEMPTS) return request;
      const response = await request.catch(ignoreConnectionReset);
      if (response !== undefined && response.status !== 503) return response;
      await this.#wait(attempt * AWS_RETRY_DELAY_MS);
    }
  }

  #request(headers: ReadonlyMap<string, string>, input: string) {
    this.#awsRequests += 1;
    const request = {
      method: "POST",
      path: "/",
      headers: Object.fromEntries(headers),
      body: input,
    };
    return this.#app.request(this.#runningNode(this.#awsRequests), request);
  }

  /** Resolves after `ms` of virtual time. */
  async sleep(ms: number): Promise<void> {
    this.#delayMsMax = this.delayMsMax;
    this.#roundDelayMs = (this.elapsedMs % ROUND_MS) + ms >= ROUND_MS ? 0 : this.#delayMs;
    this.#waitsSinceMs = undefined;
    await this.#wait(ms);
    this.#waitsSinceMs = this.elapsedMs;
  }

  /** Cancels the failure of the current line and waits for the end of a failover, for a step that cannot be delayed. */
  async avoidFailures(): Promise<void> {
    this.failures.disarm();
    while (this.#recoveryMs > 0) await this.#wait(this.#recoveryMs);
  }

  /** Cancels the failure of the current line, and waits until every running node knows the leader of every group. */
  async awaitLeaders(): Promise<void> {
    this.failures.disarm();
    while (!this.#knowsLeaders()) await this.#wait(TICK_MS);
  }

  /** Waits until every Raft group has a serving leader that has reported each ending of a child to its parent. */
  async awaitReports(): Promise<void> {
    const { sim } = this;
    const hasReported = (group: GroupId): boolean => {
      const leader = sim.leadingReplica(group);
      return leader?.isServing === true && leader.machine.unreported.isEmpty;
    };
    const endMs = this.elapsedMs + STALL_MS;
    while (this.hasParents && !sim.activeGroups.every(hasReported)) {
      if (this.elapsedMs >= endMs) throw new Error("the endings of children were not reported");
      await this.#wait(1);
    }
  }

  /** Runs the cluster until a line has settled, and no further. Throws if a node has had an internal error. */
  async runLine<T>(slowNode: number, line: () => Promise<T>): Promise<T> {
    const stack = this.#stack;
    const { ids } = stack.sim;
    const result = await stack.run(async () => {
      if (stack.nowMs < STARTUP_MS) await stack.sleep(STARTUP_MS - stack.nowMs);
      // The timers of two lines must not have equal times, but the line must still race with the frames in flight.
      stack.links.separate(ids, ids);
      await this.sleep(1);
      for (const from of ids)
        for (const to of ids)
          stack.links.between(from, to).heal(HOP_MS * (to === slowNode ? SLOW_HOPS : 1));
      this.called.clear();
      // The calls at a killed node never end.
      this.#callsInFlight = 0;
      return line();
    });
    // A group may have elected its leader while a receive was waiting.
    if (this.called.has("receive")) this.#recordTerms();
    const [violation] = stack.result().violations;
    if (violation !== undefined) throw new Error(`${violation.promise}: ${violation.what}`);
    return result;
  }

  /** Closes the clients that have been replaced after a restart. None of their calls may be in flight. */
  async closeMovedClients(): Promise<void> {
    for (const client of this.#movedClients.splice(0)) await client.close();
  }

  /** Counts the injected failures and the reached caps. A simulated cluster holds nothing that must be closed. */
  stop(): void {
    for (const cap of this.#stack.reachedCaps) this.#counts.reachedCaps.add(cap);
    for (const kind of this.#stack.nemesis.injectedKinds)
      this.#counts[kind === "crash" ? "kills" : "pauses"] += 1;
  }

  get #recoveryMs(): number {
    return this.failures.recoveredAtMs - this.elapsedMs;
  }

  get #delayMs(): number {
    return this.#roundDelayMs + this.elapsedMs - (this.#waitsSinceMs ?? this.elapsedMs);
  }

  #wait(ms: number): Promise<void> {
    return this.#stack.sleep(ms);
  }

  #recordTerms(): void {
    for (const group of this.sim.activeGroups) {
      const term = this.#receiveTerms.get(group) ?? this.sim.leadingReplica(group)?.role.term;
      if (term !== undefined) this.#receiveTerms.set(group, term);
    }
  }

  #knowsLeaders(): boolean {
    const { sim } = this.#stack;
    const engines = sim.ids.flatMap((id) => sim.process(id)?.engine ?? []);
    return sim.activeGroups.every(
      (group) =>
        sim.leadingReplica(group)?.isServing === true &&
        engines.every(
          (engine) => engine.isMetadataCurrent && engine.leaderOf(group) === sim.leader(group),
        ),
    );
  }

  /** Returns the node with this id, or the next one while it is down, as a load balancer would. */
  #runningNode(id: number): number {
    if (this.layout.nodes === 1) return 1;
    const node = ((id - 1) % this.layout.nodes) + 1;
    return this.#stack.served(node) === undefined ? this.#runningNode(id + 1) : node;
  }

  #createClient(node: number): ClusterClient {
    if (node === 0) return this.#app.client();
    const { transport } = this.#app;
    const { urlOf } = this.#stack;
    return this.#app.client({
      endpoints: [urlOf(node)],
      discover: false,
      transport: {
        ...transport,
        connect: (_url, events) => transport.connect(urlOf(this.#runningNode(node)), events),
      },
    });
  }
}

/** An error response of the SQS or SNS API. */
export class SqsFailure extends Error {}

function ignoreConnectionReset(error: unknown): undefined {
  if (error instanceof Error && "code" in error && error.code === "ECONNRESET") return undefined;
  throw error;
}
