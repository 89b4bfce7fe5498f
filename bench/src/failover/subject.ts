/** The interface between a failover trial and the system that it measures. */
import type { ElectionCounts } from "../../../test/system/harness/log-events.ts";
import type { LinksFactory } from "../../../test/system/lab/links.ts";
import type { PauseMeter } from "./pause-meter.ts";

/** The name of the queue that gets the load. */
export const QUEUE = "bench";

/** The ids of the nodes of every cluster. */
export const NODES: readonly number[] = [1, 2, 3];

/** The values of `--faults`. */
export type FaultName = "kill" | "freeze" | "freeze-engine" | "isolate" | "cut-link";

/** One system in one configuration. */
export interface Subject {
  /** The value of `--systems`. */
  readonly name: string;
  /** The faults that apply to the system. */
  readonly faults: readonly FaultName[];
  /** Whether it is another system than KQueuey. */
  readonly isPeer: boolean;
  unavailableReason(): string | undefined;
  /** Starts a cluster, creates the queue and connects the clients. */
  start(deps: SubjectDeps): Promise<Deployment>;
}

/** What a trial gives to its subject. */
export interface SubjectDeps {
  readonly fault: FaultName;
  /** Creates the network between the nodes. If it is undefined, the nodes connect directly. */
  readonly createLinks: LinksFactory | undefined;
  /** Registers a cleanup step. The steps run in reverse order, even if the trial fails. */
  readonly defer: (cleanUp: () => unknown) => void;
}

/** A running cluster with its clients. */
export interface Deployment {
  readonly applications: readonly Application[];
  /** Returns the node that leads the queue. */
  victim(): Promise<Victim>;
  /** Starts counting elections, if the system reports them. */
  watchElections?(): () => ElectionCounts;
}

/** The node at which a fault is injected. */
export interface Victim {
  readonly id: number;
  readonly pid: number;
  readonly edgePids: readonly number[];
  /** The node that leads the queue for follow-up messages and dead letters, if there is such a queue. */
  readonly targetLeader?: number | undefined;
}

/** A producer and a running worker, each with its own connection. Each application has its own rows in the results. */
export interface Application {
  readonly label: string;
  /** Sends one message, and resolves when it is confirmed. */
  readonly send: (body: Uint8Array) => Promise<unknown>;
  /** Records each call of the worker's handler. */
  readonly jobs: PauseMeter;
  /** Record the arrival of follow-up messages and of dead letters, if the worker produces them. */
  readonly transfers: readonly PauseMeter[];
}
