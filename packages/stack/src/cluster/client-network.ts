/**
 * The network between application processes and nodes. Its connections behave like TCP: each direction keeps its order,
 * and each side learns of the end only after the data that was sent to it. Until then, its writes seem to succeed.
 */
import { createHash } from "node:crypto";
import type { Prng } from "@kqueuey/base";
import { FRAME_PREFIX, type SimCluster } from "@kqueuey/sim";
import type { EventLoop } from "./event-loop.ts";
import { CLIENTS, Link, Links } from "./links.ts";
import type { Listener, NodeServer } from "./node-server.ts";
import type { LateFrame, LostResponse } from "./stack-fault.ts";

/** The application process that opens a connection. */
export interface Dialer {
  readonly name: string;
  readonly loop: EventLoop;
  readonly random: Prng;
  onFrame(bytes: Uint8Array, method: string | undefined): void;
  onRequest(bytes: Uint8Array): void;
}

/** A frame or an HTTP message, as the faults and the trace see it. */
export interface Packet {
  readonly direction: LateFrame["direction"];
  /** The native method or AWS action. Undefined for the other frames of the protocol, which no fault matches. */
  readonly method: string | undefined;
  readonly hasMessages: boolean;
  /** The description for the trace. */
  readonly text: string;
  readonly bytes: Uint8Array | string;
}

/** Called once on each side, when that side learns of the end of the connection. */
export interface CloseEvents {
  client(reason: string): void;
  server(): void;
}

/** Opens connections, applies the connection faults to them, and records their traffic. */
export class ClientNetwork {
  readonly sim: SimCluster;
  readonly links: Links;
  /** The server of each node's latest process. */
  readonly servers = new Map<number, NodeServer>();
  /** The connections that have not been reset. */
  readonly connections = new Set<Connection>();
  latencyMs = { from: 1, to: 2 };
  readonly #digest = createHash("sha256");
  /** The faults that wait for a packet. */
  readonly #armed = new Set<{
    readonly fault: LostResponse | LateFrame;
    onEffect(process: string): void;
  }>();
  readonly #refusedUntilMs = new Map<string, number>();
  #delayedUntilMs = 0;

  constructor(sim: SimCluster) {
    this.sim = sim;
    this.links = new Links(sim.world);
    sim.network.relay = (from, to, deliver) => this.links.carry(from, to, deliver);
  }

  /** A digest of all packets so far. */
  get digest(): string {
    return this.#digest.copy().digest("hex");
  }

  /** Whether no process is unreachable and no late frame is in flight. */
  get isFaultFree(): boolean {
    return this.sim.world.nowMs >= Math.max(this.#delayedUntilMs, ...this.#refusedUntilMs.values());
  }

  connect(dialer: Dialer, node: number, closed: CloseEvents): Connection {
    const isRefused = this.sim.world.nowMs < (this.#refusedUntilMs.get(dialer.name) ?? 0);
    const listener = isRefused ? undefined : this.servers.get(node)?.accept(dialer.random);
    const connection = new Connection(this, { dialer, node, listener }, closed);
    this.connections.add(connection);
    if (listener === undefined) connection.reset("connection refused");
    return connection;
  }

  /** Resets the connections that `matches` selects. */
  reset(matches: (ends: Ends) => boolean): void {
    for (const each of this.connections) if (matches(each.ends)) each.reset("connection reset");
  }

  /** Makes a process unreachable for a period. */
  refuse(process: string, durationMs: number): void {
    this.sim.log(undefined, `${process} is unreachable for ${durationMs} ms`);
    const untilMs = this.sim.world.nowMs + durationMs;
    this.#refusedUntilMs.set(process, Math.max(untilMs, this.#refusedUntilMs.get(process) ?? 0));
    this.reset(({ dialer }) => dialer.name === process);
  }

  /** Applies the fault to the next packet that it matches, and then calls `onEffect` in an event of its own. */
  arm(fault: LostResponse | LateFrame, onEffect: (process: string) => void): void {
    this.#armed.add({ fault, onEffect });
  }

  heal(): void {
    this.#armed.clear();
    this.#refusedUntilMs.clear();
    this.links.heal();
  }

  /** Records a packet. Returns its additional delay, or undefined if it is lost. */
  transmit({ dialer: { name }, node }: Ends, packet: Packet): number | undefined {
    const text = `${name} ${packet.direction === "request" ? "to" : "from"} node ${node}: ${packet.text}`;
    this.#digest.update(packet.bytes);
    this.sim.log(undefined, FRAME_PREFIX + text);
    for (const armed of this.#armed) {
      const { fault } = armed;
      if (!matchesPacket(fault, name, packet)) continue;
      this.#armed.delete(armed);
      this.sim.log(undefined, `${fault.kind} of ${text}`);
      this.sim.world.schedule(0, () => armed.onEffect(name));
      if (fault.kind === "late-frame") {
        this.#delayedUntilMs = Math.max(this.#delayedUntilMs, this.sim.world.nowMs + fault.delayMs);
        return fault.delayMs;
      }
      if (fault.refuseMs > 0) this.refuse(name, fault.refuseMs);
      return undefined;
    }
    return 0;
  }
}

function matchesPacket(fault: LostResponse | LateFrame, process: string, packet: Packet): boolean {
  const direction = fault.kind === "late-frame" ? fault.direction : "response";
  if (packet.method === undefined || packet.direction !== direction) return false;
  if ((fault.process ?? process) !== process) return false;
  if (fault.match === "messages") return packet.hasMessages;
  if (fault.match === "complete" && packet.method === "completeBatch") return true;
  return fault.match === "any" || fault.match.toLowerCase() === packet.method.toLowerCase();
}

/** The two processes of a connection. A refused connection has no listener. */
export interface Ends {
  readonly dialer: Dialer;
  readonly node: number;
  readonly listener: Listener | undefined;
}

/** One connection. Its methods take the code that runs on the other side when the data arrives. */
export class Connection {
  readonly ends: Ends;
  readonly #network: ClientNetwork;
  readonly #closed: CloseEvents;
  readonly #up: Link;
  readonly #down: Link;
  #isOpenAtClient = true;
  #isOpenAtServer = true;

  constructor(network: ClientNetwork, ends: Ends, closed: CloseEvents) {
    this.#network = network;
    this.ends = ends;
    this.#closed = closed;
    this.#up = new Link(network.sim.world);
    this.#down = new Link(network.sim.world);
  }

  get isOpenAtServer(): boolean {
    return this.#isOpenAtServer;
  }

  toServer(arrive: (listener: Listener) => void, packet?: Packet): void {
    const delayMs = this.#write(this.ends.dialer.loop, packet);
    if (delayMs !== undefined) this.#carryUp(arrive, delayMs);
  }

  toClient(arrive: () => void, packet?: Packet): void {
    const delayMs = this.#write(this.ends.listener?.loop, packet);
    if (delayMs !== undefined) this.#carryDown(arrive, delayMs);
  }

  /** Ends the connection behind the data that is in flight. */
  reset(reason: string): void {
    if (!this.#network.connections.delete(this)) return;
    this.#carryDown(() => this.#closeAtClient(reason), 0);
    const closeAtServer = (): void => {
      this.#isOpenAtServer = false;
      this.#closed.server();
    };
    // A node starts the requests in its buffers before it reads the end of the connection.
    this.#carryUp(({ loop }) => loop.after(1, closeAtServer), 0);
  }

  /** Ends the connection from the client's side, which does not wait for the network. */
  terminate(reason: string): void {
    this.reset(reason);
    this.ends.dialer.loop.yield(() => this.#closeAtClient(reason));
  }

  #closeAtClient(reason: string): void {
    if (!this.#isOpenAtClient) return;
    this.#isOpenAtClient = false;
    this.#closed.client(reason);
  }

  /** Returns the additional delay of a write, or undefined if it never arrives. */
  #write(writer: EventLoop | undefined, packet: Packet | undefined): number | undefined {
    if (writer?.hasEnded !== false || !this.#network.connections.has(this)) return undefined;
    const delayMs = packet === undefined ? 0 : this.#network.transmit(this.ends, packet);
    if (delayMs === undefined) this.reset("connection reset");
    return delayMs;
  }

  #carryUp(arrive: (listener: Listener) => void, delayMs: number): void {
    const { dialer, node, listener } = this.ends;
    const enter = (): void => listener?.loop.enter(() => arrive(listener));
    this.#up.carry(
      () => this.#network.links.carry(CLIENTS, node, enter),
      delayMs + dialer.random.between(this.#network.latencyMs.from, this.#network.latencyMs.to),
    );
  }

  #carryDown(arrive: () => void, delayMs: number): void {
    const { dialer, node } = this.ends;
    const enter = (): void =>
      dialer.loop.enter(() => {
        if (this.#isOpenAtClient) arrive();
      });
    this.#down.carry(
      () => this.#network.links.carry(node, CLIENTS, enter),
      delayMs + dialer.random.between(this.#network.latencyMs.from, this.#network.latencyMs.to),
    );
  }
}
