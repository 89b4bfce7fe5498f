/**
 * An application whose handlers find more work and add it to their flow. Each round sends a new flow, which runs to its
 * end, stalls and is repaired, or is cancelled. The rounds share their queues, so a call that reaches beyond its own
 * flow breaks another round.
 */
import type { ClusterClient } from "@kqueuey/client";
import { createKey } from "../../workload/access-keys.ts";
import { RETRY } from "../../workload/managed-worker.ts";
import { LEASE_MS, STAGES } from "../fan-in-context.ts";
import { runCancelRound } from "./cancel-rounds.ts";
import { FLOW_PREFIX, type FlowContext } from "./flow-context.ts";
import type { Parent } from "./flow-model.ts";
import { FlowOperator } from "./flow-operator.ts";
import type { FlowRound } from "./flow-plan.ts";
import { FlowWorker } from "./flow-worker.ts";
import { runRepairRound } from "./repair-rounds.ts";

const ROUNDS: Readonly<Record<FlowRound, (operator: FlowOperator, root: Parent) => Promise<void>>> =
  { run: runFreeRound, repair: runRepairRound, cancel: runCancelRound };

const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;
/** A job dies only if its handler says so. */
const ATTEMPTS = 1_000;
const ROUND_PAUSE_MS_MAX = 2_500;
const REPARTITION_EVERY_MS = 1_200;
const DRAIN_MS = 120_000;

/** Runs the application. */
export class FlowApplication {
  readonly #context: FlowContext;
  readonly #administrator: ClusterClient;
  #workers: FlowWorker[] = [];
  #activities: Promise<void>[] = [];

  constructor(context: FlowContext) {
    this.#context = context;
    this.#administrator = context.stack.spawn("flow-administrator").client();
  }

  /** Creates the queues and the access key, and starts the workers. The cluster must be healthy. */
  async start(): Promise<void> {
    const context = this.#context;
    const { stack, plan } = context;
    const [partitions = 1] = plan.partitions;
    const shared = { visibilityTimeoutMs: LEASE_MS, attempts: ATTEMPTS, retry: RETRY, partitions };
    for (const stage of STAGES) {
      const attributes = { ...shared, ...(context.isFifo(stage) && { fifo: FIFO }) };
      await this.#administrator.createQueue(context.queueOf(stage), { attributes });
    }
    const rights = ["send", "receive", "inspect", "manage"].map(
      (right) => `${right}:${FLOW_PREFIX}*`,
    );
    context.accessKey = stack.adminKey && (await createKey(stack, "flows", rights));
    this.#workers = plan.workers.map((style) => new FlowWorker(context, style));
  }

  /** Repeats each kind of round until `isRunning` returns false. */
  run(isRunning: () => boolean): void {
    const context = this.#context;
    context.isRunning = isRunning;
    const rounds = context.plan.rounds.map((round) => this.#repeat(round));
    this.#activities = [...rounds, this.#repartition()];
  }

  /** Waits until the last rounds have ended, and stops. The faults must have ended. */
  async drain(): Promise<void> {
    this.#context.deadlineMs = this.#context.stack.nowMs + DRAIN_MS;
    await Promise.all(this.#activities);
    for (const worker of this.#workers) worker.stop();
    await this.#administrator.close();
  }

  async #repeat(round: FlowRound): Promise<void> {
    const context = this.#context;
    const { stack, random, ledger } = context;
    const operator = new FlowOperator(context, round);
    await stack.sleep(random.between(1, ROUND_PAUSE_MS_MAX));
    do {
      const root = ledger.draw(round);
      stack.log(`a ${round} round begins with task ${root.number}`);
      if (await context.persist(() => operator.sendByKey(root)))
        await ROUNDS[round](operator, root);
      if (context.isRunning()) await stack.sleep(random.between(1, ROUND_PAUSE_MS_MAX));
    } while (context.isRunning());
    await operator.client.close();
  }

  async #repartition(): Promise<void> {
    const context = this.#context;
    for (const partitions of context.plan.partitions.slice(1)) {
      await context.stack.sleep(REPARTITION_EVERY_MS);
      for (const stage of STAGES)
        await context.attempt(
          this.#administrator.setQueueAttributes(context.queueOf(stage), { partitions }),
        );
    }
  }
}

/** Lets a flow run while its operator keeps redriving it. The repeats and repairs race with the handlers. */
function runFreeRound(operator: FlowOperator, root: Parent): Promise<void> {
  const id = root.id ?? "";
  const redrive = () => operator.redriveChildren(id);
  const calls = [
    redrive,
    redrive,
    () => operator.sendByKey(root),
    () => operator.repairById(root, id),
  ];
  return operator.awaitRun(root, () => operator.context.random.pick(calls)());
}
