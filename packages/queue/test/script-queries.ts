/**
 * The read-only commands of the script language in testdata/:
 *
 *     counters · due · window · woken
 *     queue Q · stats · loads [after=Q] [max=] · oldest Q · backlog Q
 *     peek Q [order=all] [after=] [limit=] · explain Q SEQUENCE [of=Q]    (of: the queue where it was first enqueued)
 *     granted Q SEQUENCE/TOKEN …    prints when each lease was granted
 *     grant ID    prints the tokens granted to the receive with this request id
 *     moves Q · unfinished · list [prefix=] [after=] [limit=] · settings [prefix=] · setting NAME
 */
import type { ScriptCommand } from "@kqueuey/base/testing";
import {
  fencingToken,
  type MessageView,
  type MoveTaskView,
  messageId,
  messageIdBytes,
  PEEK_ORDERS,
  type QueueMachine,
  type QueueView,
  queueId,
  sequence,
} from "../src/index.ts";
import { encodeCommand } from "./commands.ts";
import { WALL_AHEAD_MS } from "./driver.ts";

/** What a query needs: the machine, and the mapping between the script's queue names and ids. */
export interface QueryContext {
  readonly machine: QueueMachine;
  readonly idOf: (name: string | undefined) => number;
  readonly nameOf: (id: number) => string;
}

export function showMs(ms: number): string {
  return `${ms / 1_000}s`;
}

/** Runs a read-only command. Returns undefined if the command is not one. */
export function runQuery(command: ScriptCommand, context: QueryContext): string | undefined {
  const { machine, nameOf, idOf } = context;
  const queue = queueId(idOf(command.words[0]));
  switch (command.name) {
    case "due": {
      const due = machine.nextDue();
      return `${due === undefined ? "nothing due" : `due at ${showMs(due)}`}${machine.pending() ? ", and now" : ""}`;
    }
    case "window":
      return `${showMs(machine.idempotencyWindowMs)}`;
    case "woken":
      return machine
        .drainWoken()
        .map((id) => nameOf(id))
        .join(" ");
    case "peek":
      return showPeek(command, context);
    case "explain":
      return explain(command, context);
    case "granted":
      return command.words
        .slice(1)
        .map((lease) => {
          const [number, token] = lease.split("/").map(Number);
          const at = machine.grantedAt(queue, sequence(number ?? 0), fencingToken(token ?? 0));
          return at === undefined ? "unknown" : showMs(at);
        })
        .join(", ");
    case "grant": {
      const receive = encodeCommand({ op: "receive", queue: 1, limit: 1, id: command.words[0] });
      const grant = machine.grantOfRequest(receive);
      return grant === undefined ? "unknown" : `${grant.count} from token ${grant.first} on`;
    }
    case "moves":
      return (machine.moveTasks(queue) ?? []).map((task) => showTask(task)).join("\n");
    default:
      return queryQueues(command, context);
  }
}

/** Runs the queries about queues, the catalogue and the settings. */
function queryQueues(
  { name, words, values }: ScriptCommand,
  context: QueryContext,
): string | undefined {
  const { machine, nameOf, idOf } = context;
  const prefix = values.get("prefix") ?? "";
  switch (name) {
    case "counters":
      return machine
        .queueIds()
        .map((id) => {
          const view = machine.describe(id);
          const outbox = view?.outbox ? ` outbox=${view.outbox}` : "";
          return `${nameOf(id)}: available=${view?.available} in-flight=${view?.inFlight} delayed=${view?.delayed}${outbox}`;
        })
        .join("\n");
    case "queue":
      return describe(machine.describe(queueId(idOf(words[0]))));
    case "stats":
      return machine
        .stats()
        .map(({ id, name: named, available, inFlight, delayed, ...rest }) => {
          const { deadLetterQueue, taken, granted, removed } = rest;
          const now = `available=${available} in-flight=${inFlight} delayed=${delayed}`;
          const dead = deadLetterQueue === 0 ? "" : ` dead=${nameOf(deadLetterQueue)}`;
          return `${id} ${named}: ${now} taken=${taken} granted=${granted} gone=${removed}${dead}`;
        })
        .join("\n");
    case "loads": {
      const after = values.has("after") ? queueId(idOf(values.get("after"))) : 0;
      return machine
        .loads({ after, max: Number(values.get("max") ?? 100) })
        .map(
          (load) => `${load.id} ${load.name}: ${load.available} ${load.inFlight} ${load.delayed}`,
        )
        .join("\n");
    }
    case "oldest":
      return `${machine.oldestSecond(queueId(idOf(words[0]))) ?? "none"}`;
    case "backlog": {
      const { waitingSince, failed } = machine.backlog(queueId(idOf(words[0])));
      return `waiting-since=${waitingSince ?? "none"} failed=${failed}`;
    }
    case "unfinished":
      return machine
        .unfinished(100)
        .map((entry) => `${entry.queueId} ${entry.name} ${entry.state}`)
        .join("\n");
    case "list":
      return machine
        .list({
          prefix,
          after: values.get("after") ?? "",
          limit: Number(values.get("limit") ?? 100),
        })
        .map((entry) => `${entry.queueId} ${entry.name}`)
        .join("\n");
    case "settings":
      return machine
        .settings(prefix)
        .map((setting) => `${setting.name}: ${setting.value}`)
        .join("\n");
    case "setting":
      return machine.setting(words[0] ?? "") ?? "not set";
    default:
      return undefined;
  }
}

function describe(view: QueueView | undefined): string {
  if (view === undefined) return "";
  const { id, name, placement, attributes, extra, tags } = view;
  const texts = [...extra, ...tags].map(([text, value]) => `${text}=${value}`);
  const [created, modified] = [view.createdAtMs, view.modifiedAtMs].map((ms) =>
    showMs(ms - WALL_AHEAD_MS),
  );
  const first = `${id} ${name} placement=${placement} created=${created} modified=${modified}`;
  return [first, JSON.stringify(attributes), ...texts].join("\n");
}

function showPeek({ words, values }: ScriptCommand, context: QueryContext): string {
  const order = PEEK_ORDERS.find((each) => each === (values.get("order") ?? "all"));
  if (order === undefined) throw new Error("no such order");
  const view = context.machine.peek(queueId(context.idOf(words[0])), {
    order,
    after: Number(values.get("after") ?? 0),
    limit: Number(values.get("limit") ?? 100),
  });
  if (view === undefined) return "no such queue";
  const lines = view.messages.map((message) => showMessage(message));
  if (view.nextAfter !== undefined) lines.push(`more after ${view.nextAfter}`);
  return lines.join("\n");
}

function showMessage(message: MessageView): string {
  const { untilMs, originQueue, originSequence, sourceQueue, failure } = message;
  const received =
    message.receiveCount === 0 ? "" : ` first=${showMs(message.firstReceivedMs - WALL_AHEAD_MS)}`;
  return [
    `${message.sequence} ${message.state} count=${message.receiveCount}${received}`,
    ...(untilMs === undefined ? [] : [`until=${showMs(untilMs)}`]),
    `origin=${originQueue}#${originSequence}`,
    ...(sourceQueue === undefined ? [] : [`from=${sourceQueue}`]),
    ...(failure === "" ? [] : [`failed: ${failure}`]),
  ].join(" ");
}

/** Explains a message, which the script identifies by its original queue and sequence number. */
function explain(
  { words, values }: ScriptCommand,
  { machine, idOf, nameOf }: QueryContext,
): string {
  const queue = queueId(idOf(words[0]));
  const origin = queueId(idOf(values.get("of") ?? words[0]));
  const text = messageId(machine.secret ?? new Uint8Array(16), origin, sequence(Number(words[1])));
  const view = machine.explain(queue, messageIdBytes(text) ?? new Uint8Array(16));
  if (view === undefined) return "no such queue";
  const { message, blocker, deadLetterQueue, ahead } = view;
  if (message === undefined) return "gone";
  const facts = [showMessage(message)];
  if (blocker !== undefined) facts.push(`waits for ${showMessage(blocker)}`);
  if (deadLetterQueue !== undefined) facts.push(`dead letter in ${nameOf(deadLetterQueue)}`);
  else if (message.state === "ready")
    facts.push(`${ahead} ${view.isAheadInGroups ? "groups" : "messages"} ahead`);
  if (view.isNoisy) facts.push("noisy");
  if (view.isFull) facts.push("too much in flight");
  return facts.join("\n");
}

function showTask(task: MoveTaskView): string {
  const where = task.destination === undefined ? "back" : `to ${task.destination}`;
  const why = task.failure === "none" ? "" : ` (${task.failure})`;
  const rate = task.perSecond === undefined ? "" : ` rate=${task.perSecond}`;
  const started = showMs(task.startedAtMs - WALL_AHEAD_MS);
  return `${task.taskId[0]} ${task.status}${why} ${where}${rate} moved ${task.moved} of ${task.toMove} started=${started}`;
}
