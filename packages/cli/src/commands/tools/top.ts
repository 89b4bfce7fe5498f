/** `kqueuey top`: a live terminal view of the nodes and the busiest queues. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterClient, QueueStatsSort } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import { type Command, Option } from "commander";
import { parseInterval } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { readDiagnoses } from "../../cluster/queue-diagnoses.ts";
import { readOwnerPage } from "../../cluster/queue-stats.ts";
import type { CliContext } from "../../environment.ts";
import type { Diagnoses } from "../../render/diagnoses.ts";
import { groupToJson } from "../../render/groups.ts";
import { renderTop, SORT_KEYS, type TopView } from "../../render/top.ts";

interface Options extends ClusterOptions {
  readonly sort: string;
  readonly interval: number;
  readonly search?: string;
}

const INTERVAL_MS = 2_000;
const INTERVAL_MS_MIN = 200;
/** The live view diagnoses the queues at most this often, because the cluster then reads every queue. */
const DIAGNOSIS_INTERVAL_MS = 10_000;
/** How many queues the JSON output has at most. */
const QUEUES_MAX = 1_000;
/** The default call timeout of the live view, which is long enough for a failover. */
const LIVE_TIMEOUT_MS = 5_000;
/** Switches to the terminal's alternate screen, so that the previous contents return on exit. */
const ENTER = "\u001b[?1049h\u001b[?25l";
const LEAVE = "\u001b[?25h\u001b[?1049l";
const HOME = "\u001b[H";
const CLEAR_TO_LINE_END = "\u001b[K";
const CLEAR_BELOW = "\u001b[J";

const ESCAPE = "\u001b";
/** Splits input into key presses. A slow terminal delivers several at once, and special keys are escape sequences. */
const KEY_PRESS = new RegExp(`${ESCAPE}(?:[[O][\\d;]*)?[A-Za-z~]?|[^${ESCAPE}]`, "g");

/** Registers `kqueuey top`. */
export function addTop(parent: Command, context: CliContext): void {
  const names = Object.values(SORT_KEYS).map((name) => name.replace("_", "-"));
  const command = parent
    .command("top")
    .summary("show a live view of nodes and queues")
    .description(
      "Continuously shows the nodes, the message rates and the deepest queues. Letter keys change " +
        "the sort order, and q quits. With --json or redirected output, prints the current state " +
        "once.",
    )
    .addOption(
      new Option("--sort <order>", "sort order of the queues").choices(names).default("available"),
    )
    .option("--search <text>", "show only queues whose names contain this text")
    .addOption(
      new Option("--interval <time>", "refresh interval: at least 200ms")
        .argParser(parseInterval)
        .default(INTERVAL_MS, "2s"),
    );
  addClusterOptions(command, ["kqueuey top", "kqueuey top --sort oldest --json"]).action(
    (options: Options) => top(context, options),
  );
}

async function top(context: CliContext, options: Options): Promise<void> {
  const first = options.sort.replace("-", "_");
  const sort = Object.values(SORT_KEYS).find((name) => name === first) ?? "available";
  const { keys, screen } = context;
  const isLive = options.json !== true && context.outIsTerminal && keys !== undefined;
  const timeout = options.timeout ?? (isLive ? LIVE_TIMEOUT_MS : undefined);
  // The live view shows connection problems itself, so standard error is silenced.
  const quiet = isLive ? { ...context, err: () => undefined } : context;
  await withClient(quiet, { ...options, timeout }, async (client) => {
    const search = options.search ?? "";
    if (!isLive || screen === undefined) {
      const view = await fetchView(client, { sort, search, signal: context.signal }, options.json);
      print(context, options, { json: viewToJson(view), text: renderTop(view, undefined) });
      return;
    }
    const intervalMs = Math.max(INTERVAL_MS_MIN, options.interval);
    await new LiveView(context, client, { sort, search, intervalMs, keys, screen }).run();
  });
}

interface ViewQuery {
  readonly sort: QueueStatsSort;
  readonly search: string;
  readonly signal: AbortSignal;
  /** Diagnoses that are recent enough to show again. */
  readonly diagnosed?: Diagnoses | undefined;
}

/** JSON output has the rows and totals of the API, which include the managed dead-letter queues. */
async function fetchView(
  client: ClusterClient,
  { sort, search, signal, diagnosed }: ViewQuery,
  isJson = false,
): Promise<TopView> {
  const query = { sort, search, descending: sort !== "name", signal };
  const [status, stats] = await Promise.all([
    client.clusterStatus({ signal }),
    isJson ? client.listQueueStats({ limit: QUEUES_MAX, ...query }) : readOwnerPage(client, query),
  ]);
  if (diagnosed !== undefined) return { status, stats, sort, diagnosed };
  const options = { queueCount: stats.found, signal };
  return { status, stats, sort, diagnosed: await readDiagnoses(client, { search }, options) };
}

function viewToJson({ status, stats, diagnosed }: TopView): Record<string, unknown> {
  const { groups, leader, ...rest } = status;
  return {
    ...rest,
    leader: leader ?? null,
    groups: groups?.map(groupToJson),
    ...stats,
    ...diagnosed,
  };
}

interface LiveOptions {
  readonly sort: QueueStatsSort;
  readonly search: string;
  readonly intervalMs: number;
  readonly keys: NonNullable<CliContext["keys"]>;
  readonly screen: NonNullable<CliContext["screen"]>;
}

/** The interactive view: fetches, draws and sleeps in a loop until the user quits. */
class LiveView {
  readonly #context: CliContext;
  readonly #client: ClusterClient;
  readonly #options: LiveOptions;
  readonly #end = new AbortController();
  #sort: QueueStatsSort;
  #view: TopView | undefined;
  #updatedAtMs: number;
  #diagnosedAtMs = 0;
  /** Aborted to end the current sleep early, when the user changes the sort order or quits. */
  #wake = new AbortController();

  constructor(context: CliContext, client: ClusterClient, options: LiveOptions) {
    this.#context = context;
    this.#client = client;
    this.#options = options;
    this.#sort = options.sort;
    this.#updatedAtMs = context.nowMs();
  }

  async run(): Promise<void> {
    const { out, signal } = this.#context;
    const leave = this.#options.keys((typed) => {
      for (const key of typed.match(KEY_PRESS) ?? []) this.#press(key);
    });
    signal.addEventListener("abort", () => this.#stop(), { once: true });
    out(ENTER);
    try {
      while (!this.#end.signal.aborted) {
        // Created before the fetch, so that a key pressed during the fetch also skips the sleep.
        this.#wake = new AbortController();
        await this.#refresh();
        await this.#pause();
      }
    } finally {
      leave();
      out(LEAVE);
    }
  }

  #press(key: string): void {
    // In raw mode Ctrl-C arrives as a key press, not as a signal.
    if (key === "q" || key === "\u0003" || key === ESCAPE) this.#stop();
    const sort = SORT_KEYS[key];
    if (sort === undefined) return;
    this.#sort = sort;
    this.#wake.abort();
  }

  #stop(): void {
    this.#end.abort();
    this.#wake.abort();
  }

  async #refresh(): Promise<void> {
    const { search } = this.#options;
    try {
      const isRecent = this.#context.nowMs() - this.#diagnosedAtMs < DIAGNOSIS_INTERVAL_MS;
      const diagnosed = isRecent ? this.#view?.diagnosed : undefined;
      const query = { sort: this.#sort, search, diagnosed, signal: this.#end.signal };
      this.#view = await fetchView(this.#client, query);
      this.#updatedAtMs = this.#context.nowMs();
      if (diagnosed === undefined) this.#diagnosedAtMs = this.#updatedAtMs;
    } catch (error) {
      if (this.#end.signal.aborted) return;
      const known = KQueueyError.from(error);
      // Keep going only if there is an earlier view to show and the error is temporary.
      if (this.#view === undefined || !known.retryable) throw error;
      const forMs = this.#context.nowMs() - this.#updatedAtMs;
      this.#view = { ...this.#view, stale: { forMs, why: known.message } };
    }
    this.#draw();
  }

  /** Draws over the previous frame, because clearing the screen first would flicker. */
  #draw(): void {
    if (this.#view === undefined) return;
    const text = renderTop(this.#view, this.#options.screen());
    const lines = text.split("\n").join(`${CLEAR_TO_LINE_END}\n`);
    this.#context.out(`${HOME}${lines}${CLEAR_TO_LINE_END}${CLEAR_BELOW}`);
  }

  async #pause(): Promise<void> {
    if (this.#end.signal.aborted) return;
    const { signal } = this.#wake;
    await sleep(this.#options.intervalMs, undefined, { signal }).catch(() => undefined);
  }
}
