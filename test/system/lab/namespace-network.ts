/**
 * Gives each node its own network namespace and address, attached to a bridge that acts as the switch. The test process
 * is also on the bridge and reaches every node, whichever links between nodes are cut. Faults are applied on the bridge
 * side, so to a node they look like real network faults.
 */

import { netemUnavailable } from "./capabilities.ts";
import { run, runSync, succeeds } from "./command.ts";
import { ownerName, removeLeftovers } from "./leftovers.ts";
import type { Direction, LinkFault, Links, Slowdown } from "./links.ts";
import { packetFilter } from "./packet-filter.ts";

const NETWORKS_MAX = 250;
const open = new Set<NamespaceNetwork>();
process.on("exit", () => {
  for (const network of open) network.closeSync();
});

/** A network of Linux namespaces with fault injection through `tc`. It requires root. */
export class NamespaceNetwork implements Links {
  readonly kind = "namespaces";
  readonly unsupported: readonly string[];
  readonly #number: number;
  readonly #ids: readonly number[];
  readonly #faults = new Map<number, Map<number, LinkFault>>();

  private constructor(number: number, ids: readonly number[]) {
    this.#number = number;
    this.#ids = ids;
    const reason = netemUnavailable();
    this.unsupported =
      reason === undefined ? [] : [`fixed delays (a bandwidth limit is used instead): ${reason}`];
    open.add(this);
  }

  /** Removes the leftovers of earlier runs, then creates a namespace for each node in `ids`. */
  static async create(ids: readonly number[]): Promise<NamespaceNetwork> {
    removeLeftovers();
    const network = new NamespaceNetwork(claimNumber(), ids);
    try {
      await network.#build();
      return network;
    } catch (error) {
      await network.close();
      throw error;
    }
  }

  hostOf(id: number): string {
    return `10.77.${this.#number}.${id}`;
  }

  enter(id: number): readonly string[] {
    return ["nsenter", `--net=/run/netns/${this.#namespace(id)}`, "--"];
  }

  peerAddress(direction: Direction, port: number): string {
    return `${this.hostOf(direction.to)}:${port}`;
  }

  async setLink({ from, to }: Direction, fault: LinkFault): Promise<void> {
    const faults = this.#faults.get(from) ?? new Map<number, LinkFault>();
    faults.set(to, fault);
    this.#faults.set(from, faults);
    const rules = [...faults].map(([id, { cut, lossRate }]) => ({
      to: this.hostOf(id),
      lossRate: cut === true ? 1 : (lossRate ?? 0),
    }));
    const where = ["dev", this.#port(from), "ingress", "prio", "1", "handle", "1"];
    await run("tc", "filter", "replace", ...where, "bpf", "da", "bytecode", packetFilter(rules));
  }

  async setSlowdown(id: number, slowdown: Slowdown | undefined): Promise<void> {
    const root = ["dev", this.#port(id), "root"];
    if (slowdown === undefined) {
      // The command fails if there is no qdisc to remove, which is harmless.
      await run("tc", "qdisc", "del", ...root).catch(() => undefined);
      return;
    }
    const rate = `${slowdown.kilobitsPerSecond}kbit`;
    const delay = `${slowdown.delayMs}ms`;
    const discipline =
      netemUnavailable() === undefined
        ? ["netem", "delay", delay, "rate", rate]
        : ["tbf", "rate", rate, "burst", "8kb", "latency", delay];
    await run("tc", "qdisc", "replace", ...root, ...discipline);
  }

  async heal(): Promise<void> {
    for (const [from, faults] of this.#faults) {
      for (const to of faults.keys()) await this.setLink({ from, to }, {});
    }
    for (const id of this.#ids) await this.setSlowdown(id, undefined);
  }

  async close(): Promise<void> {
    this.closeSync();
    await Promise.resolve();
  }

  /**
   * Removes the network synchronously. Each veth pair is deleted first, because deleting a namespace removes it only
   * later.
   */
  closeSync(): void {
    if (!open.delete(this)) return;
    for (const id of this.#ids) {
      succeeds("ip", "link", "del", this.#port(id));
      succeeds("ip", "netns", "del", this.#namespace(id));
    }
    succeeds("ip", "link", "del", bridgeName(this.#number));
  }

  async #build(): Promise<void> {
    const bridge = bridgeName(this.#number);
    await run("ip", "addr", "add", `10.77.${this.#number}.254/24`, "dev", bridge);
    await run("ip", "link", "set", bridge, "up");
    for (const id of this.#ids) await this.#attach(id, bridge);
  }

  async #attach(id: number, bridge: string): Promise<void> {
    const namespace = this.#namespace(id);
    const port = this.#port(id);
    const inside = ["netns", "exec", namespace, "ip"];
    await run("ip", "netns", "add", namespace);
    await run(
      "ip",
      "link",
      "add",
      port,
      "type",
      "veth",
      "peer",
      "name",
      "eth0",
      "netns",
      namespace,
    );
    await run("ip", "link", "set", port, "master", bridge, "up");
    await run("tc", "qdisc", "add", "dev", port, "clsact");
    await run("ip", ...inside, "addr", "add", `${this.hostOf(id)}/24`, "dev", "eth0");
    await run("ip", ...inside, "link", "set", "lo", "up");
    await run("ip", ...inside, "link", "set", "eth0", "up");
  }

  #namespace(id: number): string {
    return `kqueuey-${this.#number}-${id}`;
  }

  /** Returns the name of the bridge's end of a node's veth pair. */
  #port(id: number): string {
    return `kqp${this.#number}-${id}`;
  }
}

/**
 * Claims a free subnet number by creating its bridge. Interface names are unique, so this is atomic across processes.
 */
function claimNumber(): number {
  for (let number = 0; number < NETWORKS_MAX; number += 1) {
    const bridge = bridgeName(number);
    if (!succeeds("ip", "link", "add", bridge, "type", "bridge")) continue;
    runSync("ip", "link", "set", bridge, "alias", ownerName());
    return number;
  }
  throw new Error("no free 10.77.*.0/24 network: check `ip link` for bridges left by other runs");
}

function bridgeName(number: number): string {
  return `kqbridge${number}`;
}
