/** Network links that a scripted test can cut or slow down silently. Like TCP, they keep order and lose nothing. */
import type { World } from "@kqueuey/sim";

/** The id that stands for all application processes in `Links`. */
export const CLIENTS = 0;

/** One direction between two machines. */
export class Link {
  latencyMs = 0;
  readonly #world: World;
  readonly #held: (() => void)[] = [];
  readonly #inFlight: (() => void)[] = [];
  #isCut = false;
  #lastArrivalMs = -1;

  constructor(world: World) {
    this.#world = world;
  }

  /** Delivers a frame after the link's latency and `delayMs`, but not before any earlier frame. */
  carry(deliver: () => void, delayMs = 0): void {
    if (this.#isCut) {
      this.#held.push(deliver);
      return;
    }
    const { nowMs } = this.#world;
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, nowMs + this.latencyMs + delayMs);
    // Each event delivers the oldest frame, so the rounding of fractional times cannot swap two frames.
    this.#inFlight.push(deliver);
    this.#world.schedule(this.#lastArrivalMs - nowMs, () => this.#inFlight.shift()?.());
  }

  cut(): void {
    this.#isCut = true;
  }

  /** Ends all faults. The held frames arrive after `latencyMs`, long after their senders have retried elsewhere. */
  heal(latencyMs = 0): void {
    this.#isCut = false;
    this.latencyMs = latencyMs;
    for (const deliver of this.#held.splice(0)) this.carry(deliver);
  }
}

/** The links among the nodes, and between each node and the clients. A link costs nothing until a test asks for it. */
export class Links {
  readonly #world: World;
  readonly #links = new Map<string, Link>();

  constructor(world: World) {
    this.#world = world;
  }

  between(from: number, to: number): Link {
    const link = this.#links.get(`${from}>${to}`) ?? new Link(this.#world);
    this.#links.set(`${from}>${to}`, link);
    return link;
  }

  /** Cuts both directions between each of `some` and each of `others`. */
  separate(some: readonly number[], others: readonly number[]): void {
    for (const one of some) {
      for (const other of others) {
        this.between(one, other).cut();
        this.between(other, one).cut();
      }
    }
  }

  carry(from: number, to: number, deliver: () => void): void {
    const link = this.#links.size === 0 ? undefined : this.#links.get(`${from}>${to}`);
    if (link === undefined) deliver();
    else link.carry(deliver);
  }

  heal(): void {
    for (const link of this.#links.values()) link.heal();
  }
}
