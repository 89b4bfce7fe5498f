/** The state that the workers and the rounds of the flow application share, and the calls that several of them make. */
import { must, type Prng } from "@kqueuey/base";
import type { AccessKey, ClusterClient, PeekedMessage } from "@kqueuey/client";
import { stream } from "@kqueuey/sim";
import type { Findings } from "../../checks/findings.ts";
import type { StackCluster } from "../../cluster/stack-cluster.ts";
import { codeOf, TRANSIENT } from "../../workload/workload-context.ts";
import { STAGES } from "../fan-in-context.ts";
import type { Stage } from "../task-ledger.ts";
import { FlowLedger } from "./flow-ledger.ts";
import type { Parent, Task } from "./flow-model.ts";
import type { FlowFeature, FlowPlan } from "./flow-plan.ts";

/** A message of a flow, as a peek shows it. */
export interface Stored {
  readonly task: Task;
  readonly id: string;
  readonly state: "live" | "waiting" | "dead" | "moving";
  readonly message: PeekedMessage;
}

/** The start of the names of the application's queues. */
export const FLOW_PREFIX = "flows";

const POLL_MS = 200;
/** The interval grows by this fraction of the time waited so far, so that a long wait needs few calls. */
const POLL_FRACTION = 0.1;
const PEEK_LIMIT = 100;

/** The shared state of one run. */
export class FlowContext {
  readonly stack: StackCluster;
  readonly plan: FlowPlan;
  readonly findings: Findings;
  readonly random: Prng;
  readonly ledger: FlowLedger;
  accessKey: AccessKey | undefined;
  /** Whether the faults of the run may still happen. */
  isRunning: () => boolean = () => false;
  /** When the rounds stop waiting. It is set once the faults have ended. */
  deadlineMs = Number.POSITIVE_INFINITY;

  constructor(stack: StackCluster, plan: FlowPlan, findings: Findings, seed: number) {
    this.stack = stack;
    this.plan = plan;
    this.findings = findings;
    this.random = stream(seed, "flows");
    this.ledger = new FlowLedger(stream(seed, "flow tasks"), findings);
  }

  isFifo(stage: Stage): boolean {
    return this.plan.isFifo && stage !== "parents";
  }

  queueOf(stage: Stage): string {
    return `${FLOW_PREFIX}-${stage}${this.isFifo(stage) ? ".fifo" : ""}`;
  }

  /** Returns the message of a task. In a FIFO queue it has a group of its own, so a held task delays no other. */
  messageOf({ number, stage }: Task) {
    const group = this.isFifo(stage) && { groupId: `g${number}` };
    return { queue: this.queueOf(stage), body: String(number), ...group };
  }

  /** Returns the argument of the `fanOut` that sends a parent. */
  fanOutOf(parent: Parent) {
    const { number, allowFailures, places } = parent;
    return {
      parent: { ...this.messageOf(parent), key: `task-${number}`, allowFailures },
      children: places.map(({ stages }) => this.messageOf(must(stages[0], "a first stage"))),
    };
  }

  /** Makes and records a call that sends the children of a parent. */
  async send<Result extends { readonly messageId: string }>(
    parent: Parent,
    call: () => Promise<Result>,
  ): Promise<Result> {
    parent.calls.begun += 1;
    const result = await call();
    parent.calls.succeeded += 1;
    parent.id ??= result.messageId;
    this.stack.log(`task ${parent.number} has been sent: ${JSON.stringify(result)}`);
    this.ledger.identify(String(parent.number), result.messageId);
    return result;
  }

  /** Counts a feature whose effect has been checked. */
  count(feature: FlowFeature): void {
    this.findings.add(feature);
  }

  /** Reads the messages of a flow without the scan under test. The queues are read one after another. */
  async peek(client: ClusterClient, { flow }: Parent): Promise<Stored[]> {
    const stored: Stored[] = [];
    for (const stage of STAGES)
      for (const state of ["all", "dead"] as const)
        for await (const message of peekAll(client, this.queueOf(stage), state)) {
          const task = this.ledger.identify(message.text ?? "", message.id);
          if (task.flow === flow)
            stored.push({ task, id: message.id, state: stateOf(message, state), message });
        }
    return stored;
  }

  /** Repeats a call until it returns a result. Resolves to undefined if the deadline passes first. */
  async persist<T>(
    call: () => Promise<T | undefined>,
    allowed?: readonly string[],
  ): Promise<T | undefined> {
    const startMs = this.stack.nowMs;
    while (this.stack.nowMs < this.deadlineMs) {
      const result = await this.attempt(call(), allowed);
      if (result !== undefined) return result;
      await this.stack.sleep(POLL_MS + Math.floor((this.stack.nowMs - startMs) * POLL_FRACTION));
    }
    return undefined;
  }

  /** Resolves to the result of a call, or to undefined if it fails. See `failed`. */
  attempt<T>(call: Promise<T>, allowed?: readonly string[]): Promise<T | undefined> {
    return call.catch((error: unknown) => void this.failed(error, allowed));
  }

  /** Reports a failed call, unless its error is transient or has one of the `allowed` codes. */
  failed(error: unknown, allowed: readonly string[] = []): void {
    const code = codeOf(error);
    const text = `a call of the flow application failed with ${code}: ${String(error)}`;
    this.stack.log(text);
    if (!TRANSIENT.test(code) && !allowed.includes(code)) this.findings.report("valid-calls", text);
  }
}

/** Describes messages in a finding. */
export function describeStored(stored: readonly Stored[]): string {
  return stored.map(({ task, id, state }) => `task ${task.number} ${state} as ${id}`).join(", ");
}

async function* peekAll(
  client: ClusterClient,
  queue: string,
  state: "all" | "dead",
): AsyncGenerator<PeekedMessage> {
  const options = { state, limit: PEEK_LIMIT };
  let page = await client.peekMessages(queue, options);
  yield* page.messages;
  while (page.nextAfter !== undefined) {
    page = await client.peekMessages(queue, { after: page.nextAfter, ...options });
    yield* page.messages;
  }
}

function stateOf({ state, job }: PeekedMessage, selection: "all" | "dead"): Stored["state"] {
  if (state === "moving") return state;
  if (selection === "dead") return selection;
  return job?.childrenUnchangedMs === undefined ? "live" : "waiting";
}
