/** The interface for injecting faults into the network between a cluster's nodes. */

/** The fault on one direction of a link. `{}` means no fault. */
export interface LinkFault {
  /** Whether all packets are dropped silently. */
  readonly cut?: boolean;
  /** The fraction of packets that are dropped, from 0 to 1. */
  readonly lossRate?: number;
}

/** One direction of a link: the traffic that `from` sends to `to`. */
export interface Direction {
  readonly from: number;
  readonly to: number;
}

/** The delay and bandwidth limit applied to all traffic towards a node. */
export interface Slowdown {
  readonly delayMs: number;
  readonly kilobitsPerSecond: number;
}

/** A network whose links can be cut, slowed down or made lossy. */
export interface Links {
  readonly kind: "namespaces" | "relays";
  /** The faults that this network cannot inject, each with the reason. */
  readonly unsupported: readonly string[];
  /** Returns the address on which node `id` listens. */
  hostOf(id: number): string;
  /** Returns the command prefix that runs a program on the host of node `id`. */
  enter(id: number): readonly string[];
  /** Returns the address at which node `from` reaches node `to`, which listens on `port`. */
  peerAddress(direction: Direction, port: number): string;
  setLink(direction: Direction, fault: LinkFault): Promise<void>;
  /** Slows down the traffic towards node `id`. Undefined removes the slowdown. */
  setSlowdown(id: number, slowdown: Slowdown | undefined): Promise<void>;
  /** Removes all faults. */
  heal(): Promise<void>;
  /** Releases all resources. Call it after every node has stopped. */
  close(): Promise<void>;
}

/** Creates the network for nodes that listen for their peers on the given ports. */
export type LinksFactory = (
  peers: readonly { readonly id: number; readonly port: number }[],
) => Promise<Links>;

/** Cuts both directions of the links between node `id` and each of `peers`. */
export async function cutLinks(links: Links, id: number, peers: readonly number[]): Promise<void> {
  for (const peer of peers) {
    await links.setLink({ from: id, to: peer }, { cut: true });
    await links.setLink({ from: peer, to: id }, { cut: true });
  }
}
