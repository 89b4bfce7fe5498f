/**
 * A simulated client that pauses, resumes and limits message groups, and cancels their messages. It scans the
 * partitions of a queue as the broker does, but in short ranges, so that other commands come between its steps.
 */
import type { QueueId } from "@kqueuey/queue";
import type { KnownQueue } from "../commands.ts";
import { type Client, happens, type WorkloadContext } from "../context.ts";
import { inSequence } from "../topics/topic-context.ts";
import { drawLimit, GROUP_RATES, withCostRate } from "./draw-jobs.ts";
import { changeGroupsRequest, type NamedGroupChange, scanRequest } from "./group-requests.ts";
import { FIRST_GROUP, type GroupAction } from "./job-plan.ts";
import { partitionsAtLeaders } from "./peek-at-leaders.ts";

/** The longest time between two actions. It is long, because every change of a group reaches every partition. */
const IDLE_MS_MAX = 600;
/** No message belongs to this group. */
const ABSENT_GROUP = "absent";
const PAUSES_MS = [0, 200, 600, 1_500];
const SCANNED_PER_STEP = [8, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY];
const FIRST_MESSAGE = { order: "all", after: 0, limit: 1 } as const;

/** The messages that a cancellation selects. */
interface Selection {
  readonly group: string;
  readonly includesRunning: boolean;
  readonly source?: QueueId;
}

/** Acts on random message groups until the workload stops sending. */
export class GroupOperator {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #actions: readonly GroupAction[];

  constructor(context: WorkloadContext, client: Client, actions: readonly GroupAction[]) {
    this.#context = context;
    this.#client = client;
    this.#actions = actions;
  }

  run(): void {
    const context = this.#context;
    const { random } = this.#client;
    context.later(random.between(0, IDLE_MS_MAX), () => {
      if (!context.isSending) return;
      if (!context.allowsGroupControls) {
        this.run();
        return;
      }
      context.busy += 1;
      const grouped = context.workQueues.filter(({ jobs }) => jobs?.groups !== 0);
      const queues = grouped.length === 0 || random.chance(1, 5) ? context.queues : grouped;
      this.#act(random.pick(queues), () => {
        context.busy -= 1;
        this.run();
      });
    });
  }

  #act(queue: KnownQueue, done: () => void): void {
    const { random } = this.#client;
    const action = random.pick(this.#actions);
    const groups = [...new Set([this.#drawGroup(queue), this.#drawGroup(queue)])];
    const resumes = groups.map((group) => ({ group, action: "resume" }) as const);
    switch (action) {
      case "pause": {
        const pauses = groups.map((group) => ({ group, action }));
        this.#change(queue, pauses, () => {
          // The other pauses last until a client happens to resume their groups, or until the workload drains.
          if (random.chance(3, 4))
            this.#context.later(random.pick(PAUSES_MS), () => this.#change(queue, resumes));
          done();
        });
        return;
      }
      case "resume":
        this.#change(queue, resumes, done);
        return;
      case "limit": {
        const changes = groups.map((group) => this.#drawLimitChange(queue, group));
        this.#change(queue, changes, done);
        return;
      }
      case "cancel":
        this.#cancel(queue, done);
        return;
    }
  }

  #drawGroup({ jobs }: KnownQueue): string {
    const { random } = this.#client;
    const groups = jobs?.groups ?? 0;
    return groups === 0 || random.chance(1, 8) ? ABSENT_GROUP : `g${random.between(1, groups)}`;
  }

  #drawLimitChange(queue: KnownQueue, group: string): NamedGroupChange {
    const { random } = this.#client;
    if (random.chance(1, 5)) return { group, action: "resetLimit" };
    const drawn = drawLimit(random, GROUP_RATES);
    const hasCosts = happens(this.#client, this.#context.plan.jobs?.rates.cost);
    const { inFlight, rate = null } = hasCosts ? withCostRate(drawn) : drawn;
    const mayHaveRate = queue.fifo === undefined || group === FIRST_GROUP;
    const parts = mayHaveRate ? random.pick(["inFlight", "rate", "both"] as const) : "inFlight";
    return {
      group,
      action: "setLimit",
      inFlight: parts === "rate" ? undefined : inFlight,
      rate: parts === "inFlight" ? undefined : rate,
    };
  }

  #change(
    queue: KnownQueue,
    changes: readonly NamedGroupChange[],
    done = (): void => undefined,
  ): void {
    const request = changeGroupsRequest(queue, changes, this.#client.ids.next());
    this.#context.submit(this.#client, request, done);
  }

  /** A cancellation also scans the dead-letter queue for the letters that came from this queue. */
  #cancel(queue: KnownQueue, done: () => void): void {
    const { random } = this.#client;
    const { cluster, queues, workQueues } = this.#context;
    const selection = { group: this.#drawGroup(queue), includesRunning: random.chance(1, 2) };
    const deadLetterQueues = queues.filter((each) => !workQueues.includes(each));
    const scans = [
      { scanned: queue, selection },
      ...deadLetterQueues.map((scanned) => ({
        scanned,
        selection: { source: queue.id, ...selection },
      })),
    ];
    const actions = scans.flatMap((scan) =>
      partitionsAtLeaders(cluster, scan.scanned).map(({ partition, machine }) => {
        const [oldest] = machine.peek(partition.id, FIRST_MESSAGE)?.messages ?? [];
        const end = machine.sources(partition.id)?.nextSequence ?? 1;
        const range = { from: oldest?.sequence ?? 1, end };
        return (next: () => void) => this.#scan(partition, { ...scan.selection, ...range }, next);
      }),
    );
    inSequence(actions, done);
  }

  #scan(
    partition: KnownQueue,
    rest: Selection & { readonly from: number; readonly end: number },
    done: () => void,
  ): void {
    const { random, ids } = this.#client;
    const end = Math.min(rest.end, rest.from + random.pick(SCANNED_PER_STEP));
    const request = scanRequest(partition, { ...rest, end }, ids.next());
    this.#context.submit(this.#client, request, ({ response }) => {
      const next = response.kind === "job" ? response.next : undefined;
      if (next === undefined || next >= rest.end) done();
      else this.#scan(partition, { ...rest, from: next }, done);
    });
  }
}
