/** Waits for a node to join or to be removed, and shows the progress on standard error. */
import { setTimeout as pause } from "node:timers/promises";
import type { ClusterAdmin, ClusterMember, PlacementPlan, RemovalPlan } from "@kqueuey/client";
import { hasReason, KQueueyError } from "@kqueuey/contract";
import { adminFor } from "../../cluster/admin-command.ts";
import { type ClusterOptions, reportWaiting } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CLEAR_LINE, truncateToScreen } from "../../render/progress.ts";
import { formatCount } from "../../render/table.ts";

const POLL_INTERVAL_MS = 500;
/** Grace period after an invitation expires, so that a node that joined at the last moment is still seen. */
const JOIN_GRACE_MS = 10_000;

/**
 * Reports a joining node's progress until it has joined, and returns the members. Ctrl-C stops waiting but does not
 * cancel the invitation.
 */
export async function followJoin(
  context: CliContext,
  admin: ClusterAdmin,
  { id, expiresInMs }: { readonly id: number; readonly expiresInMs: number },
): Promise<readonly ClusterMember[]> {
  const { signal } = context;
  const deadlineMs = context.nowMs() + expiresInMs + JOIN_GRACE_MS;
  const line = new StatusLine(context);
  try {
    for (;;) {
      const { nodes } = await admin.listMembers({ signal });
      const node = nodes.find((each) => each.id === id);
      if (node === undefined && context.nowMs() > deadlineMs) {
        const next = "create another with kqueuey cluster invite";
        const text = `the invitation expired before node ${id} joined: ${next}`;
        throw new KQueueyError("ACCESS_DENIED", text);
      }
      if (node === undefined) line.show(`waiting for node ${id} to join`);
      else if (node.role === "joining" || (node.role === "learner" && !node.healthy)) {
        const plan = await planIfAvailable(admin, signal);
        const moves = plan && describeMoves(plan, "to", id);
        if (moves !== undefined) line.show(`node ${id} is catching up: ${moves}`);
        else line.show(`node ${id} is catching up`, `: ${formatCount(node.behind)} entries behind`);
      } else {
        line.clear();
        context.err(
          node.role === "learner" ? `node ${id} has joined\n` : `node ${id} is a voter\n`,
        );
        return nodes;
      }
      await pause(POLL_INTERVAL_MS);
      signal.throwIfAborted();
    }
  } finally {
    line.clear();
  }
}

/**
 * Removes a node. Moving its replicas may take much longer than the default timeout of a call, so unless `--timeout` is
 * set, the call is repeated for as long as the planner is moving replicas.
 */
export async function removeAndWait(
  context: CliContext,
  options: ClusterOptions,
  id: number,
): Promise<RemovalPlan> {
  const { signal } = context;
  const line = new StatusLine(context);
  // After a lost response, the client reports the last error as the cause of OUTCOME_UNKNOWN.
  const isPending = (error: unknown): boolean =>
    hasReason(error, "removal-pending") ||
    (error instanceof Error && hasReason(error.cause, "removal-pending"));
  // With --json, redirected standard error must hold at most one JSON document.
  const isQuiet = options.json === true && context.errIsTerminal !== true;
  const admin = adminFor(context, options, (why) => {
    if (!isPending(why)) reportWaiting(context, options, why);
  });
  const observer = adminFor(context, options, () => undefined);
  const ended = new AbortController();
  let busyPolls = 0;
  const watching = watchPlan(observer, ended.signal, (plan) => {
    if (plan.running.length > 0 || (plan.next.length > 0 && !plan.stopped)) busyPolls += 1;
    const moves = describeMoves(plan, "from", id);
    if (moves !== undefined && !isQuiet) line.show(`node ${id} is being removed: ${moves}`);
  });
  try {
    for (;;) {
      const busyPollsBefore = busyPolls;
      try {
        return await admin.removeMember(id, { signal });
      } catch (error) {
        const isMoving = isPending(error) && busyPolls > busyPollsBefore;
        if (!isMoving || options.timeout !== undefined) throw error;
      }
    }
  } finally {
    ended.abort();
    await watching;
    line.clear();
  }
}

/** Polls the plan until `signal` aborts. */
async function watchPlan(
  admin: ClusterAdmin,
  signal: AbortSignal,
  onPlan: (plan: PlacementPlan) => void,
): Promise<void> {
  while (!signal.aborted) {
    const plan = await pause(POLL_INTERVAL_MS, undefined, { signal })
      .then(() => planIfAvailable(admin, signal))
      .catch(() => undefined);
    if (plan !== undefined) onPlan(plan);
  }
}

/** Ignores failures, because the plan only adds detail to the progress. */
function planIfAvailable(
  admin: ClusterAdmin,
  signal: AbortSignal,
): Promise<PlacementPlan | undefined> {
  return admin.getPlan({ signal }).catch(() => undefined);
}

/** Describes the remaining moves of replicas to or from a node. Returns undefined if there are none. */
function describeMoves(plan: PlacementPlan, end: "to" | "from", id: number): string | undefined {
  const steps = [...plan.running, ...plan.next];
  const count = steps.filter((step) => step.kind === "move" && step[end] === id).length;
  if (count === 0) return undefined;
  const replicas = count === 1 ? "1 replica" : `${count} replicas`;
  const stopped = plan.stopped ? "; the planner is stopped: run kqueuey cluster plan --resume" : "";
  return `${replicas} left to ${end === "to" ? "copy" : "move"}${stopped}`;
}

/** A terminal gets one line that is updated on every poll, and a log gets each step once. */
class StatusLine {
  readonly #context: CliContext;
  #step = "";

  constructor(context: CliContext) {
    this.#context = context;
  }

  /** Only a terminal gets `detail`, which may change on every poll. */
  show(step: string, detail = ""): void {
    const context = this.#context;
    if (context.errIsTerminal === true)
      context.err(`${CLEAR_LINE}${truncateToScreen(context, step + detail)}`);
    else if (step !== this.#step) context.err(`${step}\n`);
    this.#step = step;
  }

  clear(): void {
    if (this.#context.errIsTerminal === true && this.#step !== "") this.#context.err(CLEAR_LINE);
    this.#step = "";
  }
}
