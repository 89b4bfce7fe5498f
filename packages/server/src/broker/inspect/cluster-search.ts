/**
 * Searches all queues that a caller may read. A search consists of ordinary peeks, so it needs no index that a send
 * would have to maintain, and writes nothing to a Raft log.
 *
 * - The queues take turns, one page at a time, so a large backlog does not hide the other queues.
 * - A call stops at a bound on its work and its duration, and returns a cursor.
 * - All searches of a node share one rate of work, which leaves the leaders free for sends and receives.
 */

import { type ErrorCode, KQueueyError } from "@kqueuey/contract";
import { sleep } from "../../host/host-port.ts";
import { forEachInBatches } from "../batches.ts";
import type { Broker, CallContext } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { cancelled } from "../calls/engine-call.ts";
import { holdersOf } from "../calls/holders.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { type FindApi, type FindQuery, type FoundPage, SEARCH_QUEUES_MAX } from "../find-api.ts";
import { decodeCursor, encodeCursor, newScan, type Scan } from "./search-cursor.ts";
import { SearchRate } from "./search-rate.ts";
import { SearchResults } from "./search-results.ts";
import { type ScanStep, SearchScanner } from "./search-scanner.ts";

/** The work of one call, in units of one small message. */
const CALL_WORK_MAX = 10_000;
const CALL_MS_MAX = 2_000;
/** A queue that does not respond within this time counts as unavailable. It outlasts an election. */
const STEP_MS_MAX = 3_000;
const RUNNING_MAX = 8;
/** The number of queue names that one call takes from the catalogue. */
const NAMES_MAX = 1_000;
/** The errors of a queue that was deleted, or whose history was turned off, during the search. */
const REMOVED: readonly ErrorCode[] = ["QUEUE_NOT_FOUND", "INVALID_ARGUMENT"];
const NOTHING: ScanStep = { next: [], work: 0 };

/** The clock and the timers of searches. */
export interface ClusterSearchDeps {
  /** True if time passes only when a test advances it. A search then must not pause. */
  readonly hasSimulatedTime: boolean;
}

type MayRead = (queue: string) => boolean;

/** Serves the searches of one node. */
export class ClusterSearch implements FindApi {
  readonly #calls: QueueCalls;
  readonly #broker: () => Broker;
  readonly #deps: ClusterSearchDeps;
  #running = 0;
  readonly #rate = new SearchRate();

  constructor(calls: QueueCalls, broker: () => Broker, deps: ClusterSearchDeps) {
    this.#calls = calls;
    this.#broker = broker;
    this.#deps = deps;
  }

  async findMessages(
    context: CallContext,
    query: FindQuery,
    mayRead: MayRead = () => true,
  ): Promise<FoundPage> {
    if (this.#running >= RUNNING_MAX)
      throw new KQueueyError(
        "THROTTLED",
        `this node is running ${RUNNING_MAX} searches: retry shortly`,
      );
    this.#running += 1;
    try {
      return await this.#search(context, query, mayRead);
    } finally {
      this.#running -= 1;
    }
  }

  async #search(context: CallContext, query: FindQuery, mayRead: MayRead): Promise<FoundPage> {
    const position = decodeCursor(query.cursor ?? "");
    const { scans } = position;
    const names = await this.#namesAfter(context, query, position.lastQueue, mayRead);
    const results = new SearchResults(this.#calls.host, query, mayRead);
    const scanner = new SearchScanner(query, {
      calls: this.#calls,
      broker: this.#broker(),
      results,
      mayRead,
    });
    const startMs = this.#calls.host.monotonicMs();
    let hasFailed = false;
    for (let work = 0, started = 0; ;) {
      for (const name of names.splice(0, SEARCH_QUEUES_MAX - scans.length)) {
        scans.push(newScan(name, "description"));
        position.lastQueue = name;
        started += 1;
      }
      const endMs: number = startMs + CALL_MS_MAX + (hasFailed ? STEP_MS_MAX : 0);
      const isOver =
        scans.length === 0 || work >= CALL_WORK_MAX || started >= NAMES_MAX || results.isFull;
      const scan = isOver || !(await this.#awaitTurn(endMs)) ? undefined : scans.shift();
      if (scan === undefined) break;
      if (!mayRead(scan.queue)) continue;
      // The call waits for an election only once.
      const isSkipped: boolean = hasFailed && !this.#hasLeaders(scan.queue);
      const step = isSkipped ? undefined : await this.#step(context, scanner, scan);
      if (step === undefined) {
        results.addGap("unavailable", scan.queue);
        hasFailed = true;
        continue;
      }
      scans.push(...step.next.filter(({ queue }) => mayRead(queue)));
      work += step.work;
      this.#charge(step.work);
    }
    for (const { queue } of scans) results.addGap("unfinished", queue);
    return results.toPage(scans.length === 0 ? "" : encodeCursor(position), names.length > 0);
  }

  /** Returns the next queues to search in byte order: either all of them, or more than `NAMES_MAX`. */
  async #namesAfter(
    context: CallContext,
    { queues }: FindQuery,
    last: string,
    mayRead: MayRead,
  ): Promise<string[]> {
    if (queues.length > 0) {
      const named = [...new Set(queues)].filter((name) => name > last).sort();
      await Promise.all(
        named.map((name) => this.#calls.directory.findAtLeader(name, context.signal)),
      );
      return named;
    }
    const names: string[] = [];
    for (let after: string | undefined = last; after !== undefined && names.length <= NAMES_MAX;) {
      const page = await this.#broker().listQueues(context, {
        prefix: "",
        after,
        limit: NAMES_MAX,
      });
      await forEachInBatches(this.#calls.host, page, (name) => {
        if (mayRead(name)) names.push(name);
      });
      after = page[NAMES_MAX - 1];
    }
    return names;
  }

  /** Performs one step of a scan. Returns undefined if its queue is unavailable. */
  async #step(
    context: CallContext,
    scanner: SearchScanner,
    scan: Scan,
  ): Promise<ScanStep | undefined> {
    if (context.signal.aborted) throw cancelled();
    const signal = new CallAborter();
    this.#calls.host.after(STEP_MS_MAX, () => signal.abort());
    try {
      return await scanner.step({ ...context, signal }, scan);
    } catch (error) {
      if (!KQueueyError.is(error) || error.code === "INTERNAL") throw error;
      return REMOVED.includes(error.code) ? NOTHING : undefined;
    }
  }

  /** Waits until the rate allows a step. Returns false if the call's time ends first. */
  async #awaitTurn(endMs: number): Promise<boolean> {
    const nowMs = this.#calls.host.monotonicMs();
    const turnMs = nowMs + (this.#deps.hasSimulatedTime ? 0 : this.#rate.waitMs(nowMs));
    const waitMs = Math.min(turnMs, endMs) - nowMs;
    if (waitMs > 0) await sleep(this.#calls.host, waitMs);
    return turnMs <= endMs;
  }

  #charge(work: number): void {
    let entries = 0;
    for (const { machine } of this.#calls.engine.replicas()) entries += machine.appliedIndex;
    this.#rate.charge(work, this.#calls.host.monotonicMs(), entries);
  }

  #hasLeaders(queue: string): boolean {
    const { directory, engine } = this.#calls;
    const location = directory.findLocal(queue);
    return (
      location === undefined ||
      holdersOf(location).every(({ group }) => engine.leaderOf(group) !== 0)
    );
  }
}
