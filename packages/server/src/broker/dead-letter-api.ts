/** The part of `Broker` that counts and deletes dead letters. Its types mirror the protobuf messages. */
import type { CallContext } from "./call-context.ts";

/** The dead letters that `describeDeadLetters` has counted. Other calls then cover only these. */
export interface DeadLetterSelection {
  readonly store: string;
  /** Absent if the letters may have several sources, or a deleted one. */
  readonly source?: string | undefined;
  readonly token: string;
}

/** Says what the queue that `describeDeadLetters` is given stands for. */
export type DeadLetterQuery = {
  readonly isForPurge?: boolean;
} /** The server decides whether the queue's own letters are meant, or those that it holds. */ & (
  | { readonly as: "name" }
  /** The queue's own letters, by default in its current store. */
  | { readonly as: "source"; readonly store?: string | undefined }
  | { readonly as: "store"; readonly onlyDeletedSources: boolean }
);

/** What a caller with restricted rights may learn about the other queues that a description involves. */
export interface DeadLetterAccess {
  readonly sees: (queue: string) => boolean;
  /** Throws unless the caller may describe the store. */
  readonly checkStore: (store: string) => void;
}

/** The dead letters of one source in one store. The kinds `deleted` and `hidden` combine all such sources. */
export interface DeadLetterCount {
  readonly store: string;
  readonly kind: "queue" | "deleted" | "hidden";
  readonly source?: string;
  readonly count: number;
}

/** A selection and its exact counts. */
export interface DeadLetterDescription {
  /** Absent if the queue has no store. */
  readonly selection?: DeadLetterSelection;
  readonly count: number;
  /** Largest first. */
  readonly sources: readonly DeadLetterCount[];
  /** The store's messages that are not selected. */
  readonly otherMessages: number;
  /** The letters of the selection's source in other stores. */
  readonly elsewhere: readonly DeadLetterCount[];
}

/** The messages that a redrive or a deletion has left for one reason. */
export interface LeftMessages {
  readonly reason:
    | "in_flight"
    | "moving"
    | "slot"
    | "source_deleted"
    | "not_allowed"
    | "refused"
    | "not_ready";
  readonly count: number;
}

/** The result of one call of `deleteDeadLetters`. */
export interface DeletedLetters {
  readonly deleted: number;
  readonly left: readonly LeftMessages[];
  /** Undefined once the whole selection has been passed. */
  readonly nextAfter: number | undefined;
}

/** The broker's calls for whole selections of dead letters. */
export interface DeadLetterApi {
  /** Resolves a name to a selection, and counts its letters. */
  describeDeadLetters(
    context: CallContext,
    queue: string,
    query: DeadLetterQuery,
    access?: DeadLetterAccess,
  ): Promise<DeadLetterDescription>;
  /** Deletes a bounded number of the selected letters whose sequence number is above `after`. */
  deleteDeadLetters(
    context: CallContext,
    store: string,
    range: { readonly selection: DeadLetterSelection; readonly after: number },
  ): Promise<DeletedLetters>;
}
