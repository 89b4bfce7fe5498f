/** Logs peer connection events, with one line per change of state however often the event repeats. */
import type { PeerRejection } from "../transport/transport.ts";
import type { Logger } from "./log.ts";

/**
 * The number of distinct rejections remembered per peer. There can be several, because a peer's DNS name may resolve to
 * a different node each time.
 */
const REJECTIONS_MAX = 64;

/** Deduplicates and logs the events of the peer transport. */
export class PeerLog {
  readonly #logger: Logger;
  readonly #addressOf: (peer: number) => string | undefined;
  readonly #up = new Set<number>();
  /** The rejections, in either direction, that were logged for each peer since it was last connected. */
  readonly #rejections = new Map<number, Set<string>>();

  /** `addressOf` returns the configured address of a node. */
  constructor(logger: Logger, addressOf: (peer: number) => string | undefined) {
    this.#logger = logger;
    this.#addressOf = addressOf;
  }

  up(peer: number): void {
    this.#up.add(peer);
    this.#rejections.delete(peer);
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

  rejected(rejection: PeerRejection): void {
    const { peer, verdict, by, found, meant } = rejection;
    const logged = this.#rejections.get(peer) ?? new Set();
    const name = `${by} ${verdict} ${found} ${meant}`;
    if (logged.has(name)) return;
    if (logged.size >= REJECTIONS_MAX) logged.clear();
    this.#rejections.set(peer, logged.add(name));
    const address = this.#addressOf(by === "them" ? peer : found);
    const why = explainRejection(rejection, address);
    this.#logger.warn("peer.refused", { peer, address, verdict, by, found, why });
  }
}

/**
 * Explains a rejected handshake. It states the facts, because only the operator can tell which node is misconfigured.
 */
function explainRejection(
  { peer, verdict, by, found, meant }: PeerRejection,
  address = "?",
): string {
  const dialler = by === "us" ? `node ${peer}` : "this node";
  switch (verdict) {
    case "wrong-node":
      return `${address} belongs to node ${found}, but ${dialler} expects node ${meant} there: correct --peers, or the --node-id of one of them`;
    case "duplicate-id":
      return `node ${found} at ${address} is already connected to another process with the id of ${dialler}: give one of them its own --node-id and directory`;
    case "unknown-node":
      return `node ${found} at ${address} does not know ${dialler} as a cluster member: correct --peers, or join it with kqueuey cluster invite`;
    case "removed-node":
      return `${dialler} was permanently removed from the cluster: to reuse its machine, empty its data directory and join it with kqueuey cluster invite`;
    case "wrong-cluster":
      return `${address} belongs to a different cluster than ${dialler}: correct --peers or --cluster-id`;
    case "wrong-protocol":
      return `node ${found} at ${address} does not support the peer protocol version of ${dialler}: upgrade the node that runs the older version`;
    case "welcome":
      return "";
  }
}
