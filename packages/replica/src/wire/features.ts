/**
 * Feature negotiation between nodes of different versions. Each node lists its features in a `features` frame when it
 * connects and again with every status, since frames may be lost. A version that predates this frame ignores it and is
 * assumed to have no features.
 *
 * Each new kind of frame or message gets a feature name here and is sent only to peers that report that feature. A new
 * format in the Raft log or in files is used only when all members support it. If a newer peer sends a message of an
 * unknown kind anyway, that is logged once per connection.
 */
import type { NodeId } from "@kqueuey/base";

/** The node reads `conditions` frames, which list the sender's problems. */
export const CONDITIONS = "conditions";

/** The node reads requests that carry a call id for log output. */
export const CALL_IDS = "call-ids";

/** The node serves repair requests. See repair-message.ts. */
export const PEER_REPAIR = "copies";

/** The node serves inspection queries. See inspect.ts. */
export const INSPECT_QUERIES = "looks";

/** As leader, the node records each restart of a member in the Raft log immediately. See voter-readiness.ts. */
export const LOGGED_BOOTS = "named-starts";

/** The node serves archived deduplication records. See dedup-message.ts. */
export const DEDUP_SYNC = "request-ages";

/** The node follows membership changes in the log and learns the members' addresses. See address-book.ts. */
export const MEMBERS = "members";

/** The node reads the formats of feature level 2. See docs/internals/levels.md. */
export const LEVEL_2 = "level-2";

/** The node reads the formats of feature level 3, and hosts and reaches data groups. */
export const LEVEL_3 = "level-3";

/** The node reads the formats of feature level 4, and hosts and reaches the partitions of queues. */
export const LEVEL_4 = "level-4";

/** The node reads the formats of feature level 5, and serves job control. */
const LEVEL_5 = "level-5";

/** The node reads the formats of feature level 6. */
export const LEVEL_6 = "level-6";

/** The features of the levels from 2 up, in order. */
const LEVELS: readonly string[] = [LEVEL_2, LEVEL_3, LEVEL_4, LEVEL_5, LEVEL_6];

/** The node honours an entry's `FLAG_WIDE_WINDOW` when it remembers request ids. */
export const WIDE_WINDOW = "wide-window";

/** The node reports the lineage of its data and compares it with that of its peers. See lineage-filter.ts. */
export const LINEAGE = "lineage";

/** The node's host serves administration requests that other nodes relay to it. See the server's peer-relay.ts. */
export const ADMIN_RELAY = "admin-relay";

/**
 * The features of this version, beyond version 1 of the frames. A name is added together with the code that implements
 * it, and is never reused.
 */
export const FEATURES: readonly string[] = [
  ADMIN_RELAY,
  CALL_IDS,
  CONDITIONS,
  PEER_REPAIR,
  LEVEL_2,
  MEMBERS,
  INSPECT_QUERIES,
  LOGGED_BOOTS,
  DEDUP_SYNC,
  WIDE_WINDOW,
  LINEAGE,
  LEVEL_3,
  LEVEL_4,
  LEVEL_5,
  LEVEL_6,
];

/** The features below level 3. Tests use them to found a cluster that keeps all its queues in group 0. */
export const FEATURES_WITHOUT_GROUPS: readonly string[] = FEATURES.filter(
  (name) => name === LEVEL_2 || !LEVELS.includes(name),
);

/** Returns the features that a node advertises, without the levels above `pinnedLevel` if that is set. */
export function advertisedFeatures(pinnedLevel: number | undefined): readonly string[] {
  if (pinnedLevel === undefined) return FEATURES;
  const higher = LEVELS.slice(pinnedLevel - 1);
  return FEATURES.filter((name) => !higher.includes(name));
}

/** Returns the highest feature level for which `supports` accepts the feature name. */
export function highestLevel(supports: (feature: string) => boolean): number {
  const missing = LEVELS.findIndex((name) => !supports(name));
  return 1 + (missing < 0 ? LEVELS.length : missing);
}

/** The maximum number of names in a frame. A frame with more is malformed. */
export const FEATURES_MAX = 1_000;

/** The features that each connected peer has reported. */
export class PeerFeatures {
  readonly #features = new Map<NodeId, ReadonlySet<string>>();
  readonly #warned = new Set<string>();
  readonly #warn: (peer: NodeId, what: string) => void;

  /** `warn` is called for the first message of each unknown kind from a peer. */
  constructor(warn: (peer: NodeId, what: string) => void) {
    this.#warn = warn;
  }

  /** Records a peer's features, which may include unknown ones from a newer version. */
  record(peer: NodeId, names: readonly string[]): void {
    this.#features.set(peer, new Set(names));
  }

  /** Forgets a disconnected peer's features, because it may return as a different version, even an older one. */
  forget(peer: NodeId): void {
    this.#features.delete(peer);
    for (const key of this.#warned) if (key.startsWith(`${peer} `)) this.#warned.delete(key);
  }

  /** Returns true if the process currently running as `peer` has reported the feature. */
  understands(peer: NodeId, feature: string): boolean {
    return this.#features.get(peer)?.has(feature) === true;
  }

  /** Returns true if all `peers` support the feature, as required for formats that every node reads. */
  allUnderstand(peers: readonly NodeId[], feature: string): boolean {
    return peers.every((peer) => this.understands(peer, feature));
  }

  /** Warns, once per connection and kind, that a peer sent a message of an unknown kind. */
  reportUnknown(peer: NodeId, what: string): void {
    const key = `${peer} ${what}`;
    if (this.#warned.has(key)) return;
    this.#warned.add(key);
    this.#warn(peer, what);
  }
}
