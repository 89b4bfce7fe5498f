/**
 * The interface through which a replica fetches corrupt data from its peers and serves their requests. It covers the
 * data of log entries and the body records inside them.
 *
 * An entry's metadata and its data are checksummed separately. A replica whose metadata is intact still knows its vote,
 * its terms and the extent of its log, and is only missing bytes that its peers have.
 */
import type { LogIndex } from "@kqueuey/base";

/** The complete data of an entry. The checksum distinguishes it from an overwritten entry with the same index. */
export interface EntryRepairTarget {
  readonly kind: "entry";
  readonly entry: LogIndex;
  readonly length: number;
  /** CRC-32 of the data. */
  readonly crc: number;
}

/** One body record of an applied entry. Applied entries are identical on every replica. */
export interface BodyRepairTarget {
  readonly kind: "body";
  readonly entry: LogIndex;
  /** Offset of the record in the entry's data. */
  readonly offset: number;
}

/** The data that a repair request asks for. */
export type RepairTarget = EntryRepairTarget | BodyRepairTarget;

/**
 * A replica's response to a repair request:
 * - the requested bytes;
 * - undefined if it never had them, or if its checkpoint covers them and it can send a snapshot instead;
 * - `lost` if its own copy is corrupt too and its checkpoint does not cover the entry.
 */
export type RepairResponse = Uint8Array | "lost" | undefined;

/** Serves a repair request from verified local data. Calls `done` once, possibly synchronously. */
export type RepairSource = (wanted: RepairTarget, done: (response: RepairResponse) => void) => void;

/** A request to the other replicas for an intact copy of corrupt data. */
export interface RepairRequest {
  readonly target: RepairTarget;
  /** Location of the corruption on the local disk, for the log output. */
  readonly where: string;
  /**
   * True if this replica cannot make progress without the data. A replica that abandons such a request loses its state
   * and must be readmitted. The request therefore waits until a quorum of the other replicas confirms that the cluster
   * can continue without this replica. Abandoning the request sooner could discard the last copy of this replica's
   * other data.
   */
  readonly isRequired: boolean;
  /** Validates the bytes that a peer returned. */
  isValid(bytes: Uint8Array): boolean;
}

/** The other replicas of a group, as a source of repairs. */
export interface RepairPeers {
  /**
   * Sends the request to the peers. Completes with undefined once all of them have replied that they lack the data or,
   * unless the request is required, after a timeout if some are unreachable. Never completes synchronously.
   */
  fetch(fetch: RepairRequest, done: (bytes: Uint8Array | undefined) => void): void;
  /** Sets the function that serves the peers' repair requests from now on. */
  serveFrom(repairSource: RepairSource): void;
}
