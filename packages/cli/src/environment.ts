/** The process environment that commands depend on. `main.ts` supplies the real one, and tests supply their own. */
import type { AccessKey, ClusterClient, KQueueyError } from "@kqueuey/client";

/** The I/O, signals, clock and cluster connection available to a command. */
export interface CliContext {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Writes to standard output. */
  readonly out: (text: string) => void;
  /** Resolves with true once all standard output is flushed, or with false if it never will be. */
  readonly outTaken?: () => Promise<boolean>;
  /** Writes to standard error. */
  readonly err: (text: string) => void;
  /** Whether standard output is a terminal rather than a pipe or a file. */
  readonly outIsTerminal: boolean;
  readonly errIsTerminal?: boolean;
  /** Whether a user typed this command in a shell, as opposed to a script running it. */
  readonly isTyped?: () => boolean;
  /** Prompts on the terminal. Resolves with a line feed if the prompt is cancelled. Undefined without a terminal. */
  readonly ask?: (question: string) => Promise<string>;
  /** Reports each key press until the returned function is called. Undefined without a terminal. */
  readonly keys?: (pressed: (key: string) => void) => () => void;
  /** The current size of the terminal. */
  readonly screen?: () => { readonly rows: number; readonly columns: number };
  /** The lines of standard input without line endings. Undefined if the input is a terminal or /dev/null. */
  readonly lines: (() => AsyncIterable<string | Uint8Array>) | undefined;
  /** The raw bytes of standard input. */
  readonly input?: () => AsyncIterable<Uint8Array>;
  /** The fraction of standard input read so far, from 0 to 1. Undefined if its length is unknown. */
  readonly inputPart?: () => number | undefined;
  /** Reads a file. Throws if it cannot be read. */
  readonly readFile: (path: string) => Uint8Array;
  readonly connect: (endpoints: readonly string[], options: ConnectOptions) => ClusterClient;
  /** Aborted by Ctrl-C or SIGTERM, with the signal's name as the reason. */
  readonly signal: AbortSignal;
  /**
   * Marks the process as a long-running service. From then on SIGHUP, SIGUSR1 and SIGUSR2 call `reload`, a closed
   * standard output no longer ends the process, and the exit of a parent npm process does.
   */
  readonly becomeService: (reload: () => void, worker?: WorkerHooks) => void;
  /** The client addresses of the `kqueuey dev` cluster that runs in the current folder or above it, if there is one. */
  readonly devCluster?: () => readonly string[] | undefined;
  /** Why `devCluster` ignores a cluster that is running there. */
  readonly devProblem?: () => string | undefined;
  /** A monotonic clock in milliseconds. */
  readonly nowMs: () => number;
  /** The entry script of this program, used to start child processes. */
  readonly mainPath: string;
  /** The name or path with which the user starts the standalone archive. Undefined in other installations. */
  readonly launcher?: string;
}

/** Connects the process to a service that holds leases, which an abrupt exit or a blocked event loop would lose. */
export interface WorkerHooks {
  /** Writes to standard error without blocking. */
  err(text: string): void;
  /** Resolves when the buffered output has been written, or its reader has stalled. */
  flushed(): Promise<unknown>;
  /** Called on a second request to stop, a few seconds before the process exits. */
  forceStop(): void;
  /** Called on Ctrl-Z, which no longer suspends the process. */
  suspendIgnored(): void;
}

/** The options with which a command creates its client. */
export interface ConnectOptions {
  /** The time limit of a call, including retries. Undefined selects the client's default. */
  readonly timeoutMs: number | undefined;
  /** The credentials for a cluster that requires authentication. */
  readonly accessKey?: AccessKey | undefined;
  /** The CA certificates to trust, in PEM format. Undefined selects Node's default ones. */
  readonly ca?: string | undefined;
  /** Called with the reason when a call has waited for the cluster for a second. */
  readonly onWaiting?: (why: KQueueyError) => void;
}
