/** A simulated application process. It uses the real client or the AWS APIs, and can be frozen and killed. */
import { nodeId, type Prng } from "@kqueuey/base";
import {
  type ClientOptions,
  type ClusterClient,
  createClient,
  type Transport,
} from "@kqueuey/client";
import type { AccessKey } from "@kqueuey/contract";
import type { PlainRequest, PlainResponse } from "@kqueuey/server/testing";
import { Pulse } from "../../../client/src/async/pulse.ts";
import { SIMULATED_PROCESS } from "../../../client/src/connections/simulated-process.ts";
import { THREAD_HOST } from "../../../client/src/leases/thread-host.ts";
import { sqsConfig } from "../../../client/src/testing/sqs-config.ts";
import { signHeader } from "../../../server/test/sqs/request-signer.ts";
import type { ClientNetwork, CloseEvents, Connection, Dialer } from "./client-network.ts";
import { EventLoop } from "./event-loop.ts";
import { type HttpRequest, requestIdentity, sendRequest } from "./http-exchange.ts";
import { nodeOf, urlOf } from "./node-server.ts";
import { SimulatedThreads } from "./simulated-threads.ts";
import { SimulatedSocket } from "./stream-socket.ts";

/** The environment of an application process. */
export interface AppProcessDeps {
  readonly network: ClientNetwork;
  readonly random: Prng;
  readonly hasRenewalThread: boolean;
  wallMs(): number;
  /** Returns the default access key, if the cluster is secured. */
  accessKey(): AccessKey | undefined;
}

/** The target and the credentials of an AWS request. The defaults are a random node and the administrator's key. */
export interface AwsOptions {
  readonly node?: number | undefined;
  readonly key?: AccessKey | undefined;
}

/** An HTTP response with its body as text. */
export type TextResponse = PlainResponse & { readonly body: string };

/** An open cluster accepts any key. */
const ANY_KEY: AccessKey = { id: "test", secret: "test" };

/** With these settings the AWS SDK neither reads files nor sleeps. Virtual time would not wait for either. */
const SDK_SETTINGS = {
  maxAttempts: 1,
  retryMode: "standard",
  defaultsMode: "standard",
  useDualstackEndpoint: false,
  useFipsEndpoint: false,
  disableClockSkewCorrection: false,
  userAgentAppId: "stack",
  defaultUserAgentProvider: () => Promise.resolve([]),
  authSchemePreference: () => Promise.resolve([]),
} as const;

/** Owns the timers and connections of one application. */
export class AppProcess {
  readonly name: string;
  readonly transport: Transport & { readonly [SIMULATED_PROCESS]: string };
  /** Called when a node writes a native frame to this process, whether or not the frame arrives. */
  onFrame: Dialer["onFrame"] | undefined;
  /** Called when this process writes a native frame. */
  onRequest: Dialer["onRequest"] | undefined;
  readonly #deps: AppProcessDeps;
  readonly #dialer: Dialer;
  readonly #threadDialer: Dialer;
  readonly #threads: SimulatedThreads;
  #frozenUntilMs = 0;
  #blockedUntilMs = 0;
  #isDead = false;

  constructor(name: string, deps: AppProcessDeps) {
    const { world } = deps.network.sim;
    const loopOf = (pausedUntilMs: () => number): EventLoop =>
      new EventLoop(world, () => {
        if (this.#isDead) return "ended";
        return world.nowMs < pausedUntilMs() ? "paused" : "running";
      });
    const loop = loopOf(() => Math.max(this.#frozenUntilMs, this.#blockedUntilMs));
    const pulse = new Pulse({
      nowMs: () => world.nowMs,
      schedule: (ms, run) => loop.after(ms, run),
    });
    this.name = name;
    this.#deps = deps;
    this.#dialer = {
      name,
      loop,
      random: deps.random.fork(),
      onFrame: (bytes, method) => this.onFrame?.(bytes, method),
      onRequest: (bytes) => this.onRequest?.(bytes),
    };
    this.#threadDialer = { ...this.#dialer, loop: loopOf(() => this.#frozenUntilMs) };
    this.#threads = new SimulatedThreads({
      mainLoop: loop,
      pulse,
      threadLoop: this.#threadDialer.loop,
      nowMs: () => world.nowMs,
      log: (text) => deps.network.sim.log(undefined, `the renewal thread of ${name} ${text}`),
      request: (node, request) => this.#send(plainRequestOf(node, request), this.#threadDialer),
    });
    this.transport = {
      ...(deps.hasRenewalThread && { [THREAD_HOST]: this.#threads }),
      [SIMULATED_PROCESS]: name,
      timers: {
        nowMs: () => world.nowMs,
        wallMs: () => deps.wallMs(),
        schedule: (ms, run) => pulse.schedule(ms, run),
        onPulse: (run) => pulse.onPulse(run),
      },
      random: () => deps.random.nextU32() / 2 ** 32,
      connect: (url, events, authorization) =>
        new SimulatedSocket(this.#dial(url), events, authorization),
      identify: (url, signal) => requestIdentity(this.#dial(url), signal),
    };
  }

  get isDead(): boolean {
    return this.#isDead;
  }

  /** Creates a client. By default it knows all nodes and has the administrator's key. */
  client(options: Partial<ClientOptions> = {}): ClusterClient {
    const { name, transport } = this;
    const endpoints = this.#deps.network.sim.ids.map(urlOf);
    const accessKey = this.#deps.accessKey();
    const client = createClient({
      endpoints,
      name,
      transport,
      ...(accessKey && { accessKey }),
      ...options,
    });
    // The client holds some handles weakly, and a run must not depend on when the garbage collector frees them.
    const retained = new Set<unknown>();
    const retaining = <Method extends (name: string) => unknown>(method: Method): Method =>
      new Proxy(method, {
        apply: (target, _this, args) => {
          const handle: unknown = Reflect.apply(target, client, args);
          retained.add(handle);
          return handle;
        },
      });
    client.queue = retaining(client.queue.bind(client));
    client.topic = retaining(client.topic.bind(client));
    return client;
  }

  /** Starts a timer of this process. Returns the function that cancels it. */
  after(delayMs: number, run: () => void): () => void {
    return this.#dialer.loop.after(delayMs, run);
  }

  sleep(durationMs: number): Promise<void> {
    return new Promise((resolve) => this.after(durationMs, resolve));
  }

  /** Holds back the timers and the input of the process, as SIGSTOP does. */
  freeze(durationMs: number): void {
    const { sim } = this.#deps.network;
    sim.log(undefined, `${this.name} is frozen for ${durationMs} ms`);
    this.#frozenUntilMs = Math.max(this.#frozenUntilMs, sim.world.nowMs + durationMs);
  }

  /** Holds back the main thread only, as a long computation does. */
  block(durationMs: number): void {
    const { sim } = this.#deps.network;
    sim.log(undefined, `${this.name} is blocked for ${durationMs} ms`);
    this.#blockedUntilMs = Math.max(this.#blockedUntilMs, sim.world.nowMs + durationMs);
  }

  /** Ends the process after its exit hooks, as `process.exit` or an uncaught exception does. */
  async exit(): Promise<void> {
    this.block(Number.POSITIVE_INFINITY);
    await this.#threads.runExitHooks();
    this.kill();
  }

  /** Ends the process. What it has already sent still arrives, but its calls and timers never complete. */
  kill(): void {
    const { network } = this.#deps;
    network.sim.log(undefined, `${this.name} is killed`);
    this.#isDead = true;
    network.reset(({ dialer }) => dialer === this.#dialer || dialer === this.#threadDialer);
  }

  /** Makes one HTTP request. Rejects if no response arrives. */
  request(node: number, request: HttpRequest): Promise<PlainResponse> {
    return this.#send(plainRequestOf(node, request));
  }

  /** Makes one signed SQS request in the JSON protocol. */
  sqs(action: string, input: object, options: AwsOptions = {}): Promise<TextResponse> {
    const headers = {
      "content-type": "application/x-amz-json-1.0",
      "x-amz-target": `AmazonSQS.${action}`,
    };
    return this.#signAndSend("sqs", headers, JSON.stringify(input), options);
  }

  /** Makes one signed SNS request in the query protocol. */
  sns(
    action: string,
    parameters: Readonly<Record<string, string>>,
    options: AwsOptions = {},
  ): Promise<TextResponse> {
    const body = `Action=${action}&Version=2010-03-31&${new URLSearchParams(parameters)}`;
    return this.#signAndSend(
      "sns",
      { "content-type": "application/x-www-form-urlencoded" },
      body,
      options,
    );
  }

  /** Returns the configuration for an SQS or SNS client of the AWS SDK, whose requests never reach a socket. */
  awsConfig(node = 1) {
    const { id, secret } = this.#deps.accessKey() ?? ANY_KEY;
    return {
      ...sqsConfig({ request: (request) => this.#send(request) }, urlOf(node), () => undefined),
      ...SDK_SETTINGS,
      credentials: { accessKeyId: id, secretAccessKey: secret },
      // The SDK signs with the real clock.
      systemClockOffset: this.#deps.network.sim.wallMs(nodeId(node)) - Date.now(),
    };
  }

  async #signAndSend(
    service: string,
    own: HttpRequest["headers"],
    body: string,
    options: AwsOptions,
  ): Promise<TextResponse> {
    const { sim } = this.#deps.network;
    const { node = this.#deps.random.pick(sim.ids), key = this.#deps.accessKey() ?? ANY_KEY } =
      options;
    // Like an SDK that has corrected its clock skew, the process signs with the node's time.
    const date = new Date(sim.wallMs(nodeId(node))).toISOString().replaceAll(/[-:]|\.\d+/g, "");
    const headers = { ...own, host: new URL(urlOf(node)).host, "x-amz-date": date };
    const request = { method: "POST", path: "/", body };
    const authorization = signHeader(
      { ...request, headers, query: [] },
      {
        accessKeyId: key.id,
        secret: key.secret,
        date,
        service,
        region: "us-east-1",
        signedHeaders: Object.keys(headers),
      },
    );
    const response = await this.request(node, {
      ...request,
      headers: { ...headers, authorization },
    });
    return { ...response, body: Buffer.from(response.body).toString() };
  }

  #send(request: PlainRequest, dialer = this.#dialer): Promise<PlainResponse> {
    return sendRequest(this.#dial(request.origin, dialer), request);
  }

  #dial(url: string, dialer = this.#dialer): (closed: CloseEvents) => Connection {
    return (closed) => this.#deps.network.connect(dialer, nodeOf(url), closed);
  }
}

function plainRequestOf(node: number, request: HttpRequest): PlainRequest {
  return {
    query: "",
    signal: new AbortController().signal,
    ...request,
    header: (name) => request.headers[name],
    body: Buffer.from(request.body),
    origin: urlOf(node),
  };
}
