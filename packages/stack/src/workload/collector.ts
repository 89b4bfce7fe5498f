/**
 * Reads what the jobs leave behind: history records, results, dead letters, follow-ups, copies and scheduled messages.
 * It deletes the messages that it has read, so that a long run fills no queue, and redrives some dead letters.
 */
import type { Prng } from "@kqueuey/base";
import type { ClusterClient, Message, PeekedMessage } from "@kqueuey/client";
import { stream } from "@kqueuey/sim";
import { countOutcomes, describeJob, type Job } from "../checks/job.ts";
import { verifyContent } from "./job-content.ts";
import type { WorkloadContext } from "./workload-context.ts";

const RECEIVE = { maxMessages: 1_000, waitMs: 0, visibilityTimeoutMs: 5_000 } as const;
const HISTORY = { state: "finished", limit: 100, bodyBytes: 16, sinceMs: 1 } as const;
/** The number of recent runs of the schedule whose messages are remembered. */
const TICKS_MAX = 1_000;
/** The number of waits for results that one collection starts. */
const WAITS_MAX = 100;

/** The reader of one workload's outputs. */
export class Collector {
  readonly #context: WorkloadContext;
  readonly #client: ClusterClient;
  readonly #random: Prng;
  readonly #ticks = new Map<unknown, string>();
  readonly #unreadResults = new Set<Job>();
  #cursor = "";

  constructor(context: WorkloadContext, client: ClusterClient) {
    this.#context = context;
    this.#client = client;
    this.#random = stream(context.plan.seed, "collector");
  }

  /** Reads what is available now. Resolves to false if a call failed. */
  async collect(): Promise<boolean> {
    const context = this.#context;
    const { rules } = context;
    const redrives = rules.hasRedrives && context.phase === "running" && this.#random.chance(3, 4);
    for (const job of context.jobsToAwait.splice(0).slice(-WAITS_MAX)) void this.#awaitResult(job);
    const steps = [
      rules.hasHistory && this.#readHistory(),
      context.hasOutputs && this.#readOutputs(),
      rules.attempts > 0 && (redrives ? this.#redrive() : this.#readDeadLetters()),
    ];
    const results = await Promise.allSettled(steps.filter((step) => step !== false));
    const failures = results.filter((each) => each.status === "rejected");
    for (const { reason } of failures) context.failed("the collector", reason, ["TASK_RUNNING"]);
    return failures.length === 0;
  }

  /** The waits of one collection share requests, although their lengths differ. */
  async #awaitResult(job: Job): Promise<void> {
    const { names, findings } = this.#context;
    const waitMs = job.number % 4 === 0 ? 500 : 3_000;
    const wait = this.#client.queue(names.queue).result(job.messageId ?? "", { waitMs });
    const data = (await this.#context.attempt("a wait for a result", wait))?.data;
    if (data === undefined) return;
    findings.add("awaitedResults");
    if (!job.runs.some(({ call }) => call === data))
      findings.report("results", `a wait returned the result ${data}: ${describeJob(job)}`);
  }

  async #readHistory(): Promise<void> {
    const { names, findings } = this.#context;
    for (let hasMore = true; hasMore;) {
      const page = await this.#client.peekMessages(names.queue, {
        ...HISTORY,
        cursor: this.#cursor,
      });
      for (const record of page.messages) this.#record(record);
      this.#cursor = page.follow?.cursor ?? this.#cursor;
      hasMore = page.follow?.hasMore === true;
    }
    const reads = [...this.#unreadResults].map(async (job) => {
      const { status, data } = await this.#client.queue(names.queue).result(job.messageId ?? "");
      job.result = { status, data };
      this.#unreadResults.delete(job);
      if (data !== undefined) findings.add("results");
    });
    await Promise.all(reads);
  }

  #record({ id, text = "", finished }: PeekedMessage): void {
    const { ledger, findings, ports } = this.#context;
    const job = ledger.find(text);
    if (job === undefined || finished === undefined) return;
    ports.log?.(`the history has job ${job.number} as ${finished.outcome}`);
    findings.add(countOutcomes(job, "dead") > 0 ? "redrives" : "history");
    job.outcomes = [...(job.outcomes ?? []), finished.outcome];
    ledger.identify(job, id);
    ledger.markEnded(job, ports.nowMs());
    if (job.keepsResult && finished.outcome === "done") this.#unreadResults.add(job);
  }

  async #readOutputs(): Promise<void> {
    const queue = this.#client.queue(this.#context.names.outputs);
    const messages = await queue.receive(RECEIVE);
    for (const message of messages) {
      const tick = message.attributes["kqueuey.tick"];
      const call = / follows call (\d+)$/.exec(message.text)?.[1];
      if (tick !== undefined) this.#recordTick(tick, message.id);
      else if (call !== undefined) this.#recordFollowUp(message, Number(call));
      else this.#recordCopy(message);
    }
    if (messages.length > 0) await queue.tombstone(messages);
  }

  #recordTick(tick: unknown, id: string): void {
    const { findings } = this.#context;
    findings.add("schedule");
    if ((this.#ticks.get(tick) ?? id) !== id)
      findings.report("schedules", `the run at ${String(tick)} sent two messages`);
    this.#ticks.set(tick, id);
    if (this.#ticks.size > TICKS_MAX) this.#ticks.delete(this.#ticks.keys().next().value);
  }

  #recordFollowUp({ id, text }: Message, call: number): void {
    const { ledger, findings } = this.#context;
    const job = ledger.find(text);
    if (job === undefined) return;
    if (job.followUp === undefined) findings.add("followUps");
    job.followUp ??= { messageId: id, call };
    if (job.followUp.messageId !== id)
      findings.report("follow-ups", `call ${call} sent a second follow-up: ${describeJob(job)}`);
  }

  #recordCopy(message: Message): void {
    const { findings } = this.#context;
    const job = verifyContent(this.#context, message);
    if (job === undefined) return;
    findings.add("topic");
    job.copyId ??= message.id;
    if (job.copyId !== message.id)
      findings.report("topic-copies", `a job was copied twice: ${describeJob(job)}`);
  }

  async #readDeadLetters(): Promise<void> {
    const { names, ledger, findings, ports } = this.#context;
    const queue = this.#client.queue(names.dead);
    const calledAtMs = ports.nowMs();
    const deletions = (await queue.receive(RECEIVE)).map(async (message) => {
      const job = verifyContent(this.#context, message);
      if (job === undefined) return;
      if (message.deadLetterSource !== names.queue)
        findings.report("intact-messages", `the dead letter of job ${job.number} lacks its source`);
      // If a concurrent cancellation has marked this lease, the release ends the job. Otherwise the job comes again.
      if (job.interruptedMs !== undefined && job.interruptedMs >= calledAtMs) {
        await message.release();
        return;
      }
      if (job.deadLetters === undefined) findings.add("deadLetters");
      ledger.identify(job, message.id);
      ledger.markEnded(job, ports.nowMs());
      job.deadLetters ??= 0;
      if (await message.ack()) job.deadLetters += 1;
    });
    await Promise.all(deletions);
  }

  async #redrive(): Promise<void> {
    const { queue } = this.#context.names;
    const [first] = (await this.#client.peekMessages(queue, { state: "dead" })).messages;
    if (first === undefined) return;
    this.#context.ports.log?.("the collector starts a redrive");
    if (this.#random.chance(1, 2)) await this.#client.redrive(queue);
    else await this.#client.queue(queue).redrive(first.id);
  }
}
