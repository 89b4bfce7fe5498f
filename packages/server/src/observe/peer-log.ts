/** Logs peer connection events, with one line per change of state however often the event repeats. */
import type { PeerRefusal } from "../transport/transport.ts";
import type { Logger } from "./log.ts";

/** The number of distinct rejections remembered per peer. A DNS name may resolve to each of the nodes in turn. */
const REFUSALS_MAX = 64;

/** Deduplicates and logs the events of the peer transport. */
export class PeerLog {
  readonly #logger: Logger;
  readonly #addressOf: (peer: number) => string | undefined;
  readonly #up = new Set<number>();
  /** The rejections, in either direction, that were logged for each peer since it was last connected. */
  readonly #refusals = new Map<number, Set<string>>();

  /** `addressOf` returns the configured address of a node. */
  constructor(logger: Logger, addressOf: (peer: number) => string | undefined) {
    this.#logger = logger;
    this.#addressOf = addressOf;
  }

  up(peer: number): void {
    this.#up.add(peer);
    this.#refusals.delete(peer);
    this.#logger.info("peer.up", { peer, address: this.#addressOf(peer) });
  }

  /** The connection broke, because the peer's process ended or the network failed. */
  down(peer: number): void {
    if (!this.#up.delete(peer)) return;
    this.#logger.warn("peer.down", { peer, address: this.#addressOf(peer) });
  }

  /** The peer has been silent for too long, and its connection is about to be dropped. */
  silent(peer: number): void {
    this.#up.delete(peer);
    this.#logger.warn("peer.silent", { peer, address: this.#addressOf(peer) });
  }

  refused(refusal: PeerRefusal): void {
    const { peer, verdict, by, found, meant } = refusal;
    const told = this.#refusals.get(peer) ?? new Set();
    const name = `${by} ${verdict} ${found} ${meant}`;
    if (told.has(name)) return;
    if (told.size >= REFUSALS_MAX) told.clear();
    this.#refusals.set(peer, told.add(name));
    const address = this.#addressOf(by === "them" ? peer : found);
    const why = whyRefused(refusal, address);
    this.#logger.warn("peer.refused", { peer, address, verdict, by, found, why });
  }
}

/**
 * Explains a rejected handshake. It states the facts, because only the operator can tell which node is misconfigured.
 */
function whyRefused({ peer, verdict, by, found, meant }: PeerRefusal, address = "?"): string {
  const dialler = by === "us" ? `node ${peer}` : "this node";
  switch (verdict) {
    case "wrong-node":
      return `${address} belongs to node ${found}, but ${dialler} looks for node ${meant} there: correct --peers, or the --node-id of one of them`;
    case "duplicate-id":
      return `${address} is node ${found}'s, which knows another process with the id of ${dialler}: give one of them its own --node-id and directory`;
    case "unknown-node":
      return `${address} is node ${found}'s, which knows no ${dialler} in this cluster: correct --peers, or have it join with kqueuey cluster invite`;
    case "removed-node":
      return `${dialler} was removed from the cluster for good: to bring its machine back, empty its directory and have it join with kqueuey cluster invite`;
    case "wrong-cluster":
      return `${address} belongs to a node of another cluster than ${dialler}: correct --peers or --cluster-id`;
    case "wrong-protocol":
      return `${address} is node ${found}'s, and ${dialler} has a version that it does not understand`;
    case "welcome":
      return "";
  }
}
