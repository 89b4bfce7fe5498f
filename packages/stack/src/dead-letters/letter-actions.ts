/**
 * The operator's actions on a selection of dead letters. Each one updates the ledger with what the action must do, and
 * then audits all queues, so a change to any other message is a violation.
 */
import { must } from "@kqueuey/base";
import {
  type ClusterClient,
  type DeadLetterFilter,
  type DeadLetterSelection,
  KQueueyError,
  type LeftMessages,
  type MoveTask,
} from "@kqueuey/client";
import { deadLetterCallsOf } from "@kqueuey/client/internal";
import { differenceOf, type LetterContext } from "./letter-context.ts";
import { labelIn, type Stay } from "./letter-ledger.ts";
import type { LetterTraffic } from "./letter-traffic.ts";

/** A client, and what its access key may not do. */
export interface Caller {
  readonly client: ClusterClient;
  /** The source on which the key has no right. */
  readonly hidden?: string;
}

/** What the operator names, and which letters that must mean. */
export interface Target {
  readonly named: string | DeadLetterFilter;
  readonly store: string;
  /** Absent if the target covers all sources. */
  readonly source?: string;
}

/** A selection, and the letters that the ledger had for it when it was counted. */
export interface Counted {
  readonly caller: Caller;
  readonly selection: DeadLetterSelection;
  readonly stays: readonly Stay[];
}

/** Counts, deletes and redrives dead letters. */
export class LetterActions {
  readonly #context: LetterContext;
  readonly #traffic: LetterTraffic;

  constructor(context: LetterContext, traffic: LetterTraffic) {
    this.#context = context;
    this.#traffic = traffic;
  }

  /** Resolves a target, and compares its counts with the ledger. */
  async count(caller: Caller, { named, store, source }: Target): Promise<Counted> {
    const context = this.#context;
    const all = context.ledger.in(store);
    const stays = all.filter(
      ({ owner }) => owner && (source === undefined || (owner.name === source && !owner.isDeleted)),
    );
    const description = await caller.client.describeDeadLetters(named);
    const { selection, count, sources, otherMessages } = description;
    const listed = sources.flatMap((row) =>
      new Array<string>(row.count).fill(row.source ?? row.kind),
    );
    const expected = stays.map(({ owner }) => {
      if (owner === undefined || owner.isDeleted) return "deleted";
      return owner.name === caller.hidden ? "hidden" : owner.name;
    });
    const isRight = count === stays.length && count + otherMessages === all.length;
    if (selection?.store !== store || !isRight || differenceOf(listed, expected) !== undefined) {
      const text = `the description of ${JSON.stringify(named)} is ${JSON.stringify(description)}`;
      const wanted = `${store} has [${expected.join(", ")}] among its ${all.length} messages`;
      return context.fail("letter-counts", `${text}, but ${wanted}`);
    }
    return { caller, selection, stays };
  }

  /** Compares the list of a selection with those of its letters that are still stored. */
  async list({ selection, stays }: Counted): Promise<void> {
    const context = this.#context;
    const labels = (await context.read(selection)).map(({ text }) => labelIn(text));
    const expected = stays.filter((each) => context.ledger.isCurrent(each));
    const difference = differenceOf(
      labels,
      expected.map(({ label }) => label),
    );
    if (difference !== undefined)
      context.fail(
        "selected-letters",
        `the list of a selection in ${selection.store} ${difference}`,
      );
  }

  /** Deletes a selection. Only its letters that are in flight may stay. */
  async purge({ caller, selection, stays }: Counted): Promise<void> {
    const context = this.#context;
    const current = stays.filter((each) => context.ledger.isCurrent(each));
    const { deleted, left } = await caller.client.purgeDeadLetters(selection);
    const held = await this.#findHeld(selection, current);
    for (const stay of current) if (!held.has(stay)) context.ledger.remove(stay);
    await context.audit("selected-letters", `a purge in ${selection.store}`);
    // The retry of a call does not count the letters that an earlier attempt has deleted.
    const isRight = deleted <= current.length - held.size;
    const reasons = [...held].map(() => "in_flight");
    if (!isRight || differenceOf(reasonsOf(left), reasons) !== undefined) {
      const text = `a purge of ${current.length} letters, ${held.size} of them in flight, reports`;
      context.fail("letter-counts", `${text} ${JSON.stringify({ deleted, left })}`);
    }
    if (deleted > 0) context.count("deletedLetters");
  }

  /** Redrives a selection. The task must move every letter that has somewhere to go, and report each of the others. */
  async redrive(
    counted: Counted,
    destination: string | undefined,
    meanwhile?: () => Promise<void>,
  ): Promise<void> {
    const context = this.#context;
    const { caller, selection, stays } = counted;
    const current = stays.filter((each) => context.ledger.isCurrent(each));
    const task = await this.#runTask(counted, destination, meanwhile);
    const held = await this.#findHeld(selection, current);
    const reasons = current.map((stay) => {
      const { name, isDeleted, isOfCopies } = must(stay.owner, "an owner for a dead letter");
      if (destination === undefined && isDeleted) return "source_deleted";
      if (destination === undefined && isOfCopies && name === caller.hidden) return "not_allowed";
      if (held.has(stay)) return "not_ready";
      context.ledger.move(stay, destination ?? name);
      context.count(isOfCopies ? "redrivenCopies" : "redrivenLetters");
      return undefined;
    });
    const left = reasons.filter((each) => each !== undefined);
    const moved = current.length - left.length;
    const isRight = task.status === "completed" && task.moved === moved;
    const isComplete = isRight && differenceOf(reasonsOf(task.left), left) === undefined;
    const text = `a redrive from ${selection.store} that had to move ${moved} letters and leave [${left.join(", ")}]`;
    if (!isComplete && task.moved <= moved)
      context.fail("complete-redrives", `${text} reports ${JSON.stringify(task)}`);
    await context.audit(caller.hidden ? "letter-rights" : "selected-letters", text);
    if (!isComplete) context.fail("complete-redrives", `${text} reports ${JSON.stringify(task)}`);
    if (left.includes("source_deleted")) context.count("lettersOfDeletedSources");
    if (left.includes("not_allowed")) context.count("forbiddenCopies");
    if (left.includes("not_ready")) context.count("lettersInFlight");
  }

  /** Redrives a selection while `alpha` is full, and gives it room only after the other sources have their letters. */
  async redrivePastFullSource(counted: Counted): Promise<void> {
    const context = this.#context;
    const alpha = context.nameOf("alpha");
    const returnable = counted.stays.filter(
      (each) => context.ledger.isCurrent(each) && each.owner?.isDeleted === false,
    );
    const others = returnable.filter(({ owner }) => owner?.name !== alpha);
    await this.#traffic.fillAlpha();
    await this.redrive(counted, undefined, async () => {
      await this.#traffic.waitFor(async () => {
        const found = await context.find(counted.selection.store);
        const stuck = others.find(({ label }) => found.get(label)?.state === "ready");
        return stuck && `${stuck.label} waits for the full queue ${alpha}`;
      }, "complete-redrives");
      await context.client.setQueueAttributes(alpha, { maxMessages: 0 });
    });
    if (others.length > 0 && others.length < returnable.length)
      context.count("lettersPastAFullSource");
  }

  /** Deletes or redrives any one message of the store through a selection, which must reach only its own letters. */
  async changeOne(
    { selection, stays }: Counted,
    action: "deleteOne" | "redriveOne",
  ): Promise<void> {
    const context = this.#context;
    const { ledger, random } = context;
    const found = await context.find(selection.store);
    const candidates = ledger
      .in(selection.store)
      .filter(({ owner }) => action === "deleteOne" || owner?.isDeleted !== true);
    if (candidates.length === 0) return;
    const diedAgain = candidates.filter(
      (each) => !stays.includes(each) && stays.some(({ label }) => label === each.label),
    );
    const stay = random.pick(diedAgain.length > 0 ? diedAgain : candidates);
    const id = found.get(stay.label)?.id;
    const what = `${action} of ${stay.label} in ${selection.store}`;
    if (id === undefined) return context.audit("selected-letters", `the events before ${what}`);
    const outcome = await deadLetterCallsOf(context.client)[action](selection, id, {});
    const isSelected = stays.includes(stay);
    const isHeld = (await this.#findHeld(selection, [stay])).size > 0;
    const hasEffect = isSelected && !isHeld;
    if (hasEffect !== (outcome === "deleted" || outcome === "redriven")) {
      const facts = JSON.stringify({ isSelected, isHeld });
      context.fail("selected-letters", `${what} with ${facts} has the outcome ${outcome}`);
    }
    if (hasEffect && action === "deleteOne") ledger.remove(stay);
    else if (hasEffect) ledger.move(stay, must(stay.owner, "an owner for a dead letter").name);
    // A redrive returns early if its destination does not respond, and the letter then arrives later.
    if (outcome === "redriven") await this.#traffic.waitFor(() => context.compare(stay.queue));
    await context.audit("selected-letters", what);
  }

  /** Makes calls that an access key has no right to. Each must be refused, and must change nothing. */
  async expectRefusals(calls: Readonly<Record<string, () => Promise<unknown>>>): Promise<void> {
    const context = this.#context;
    for (const [name, call] of Object.entries(calls)) {
      const isRefused = await call().then(
        () => false,
        (error: unknown) => {
          if (KQueueyError.is(error) && error.code === "ACCESS_DENIED") return true;
          throw error;
        },
      );
      if (!isRefused) context.fail("letter-rights", `${name} was not refused`);
    }
    await context.audit("letter-rights", "calls that were refused");
    context.count("refusedKeys");
  }

  /** Starts a redrive, and waits for its end. At the low rate, a task outlasts some of the faults. */
  async #runTask(
    { caller, selection }: Counted,
    destination: string | undefined,
    meanwhile: (() => Promise<void>) | undefined,
  ): Promise<MoveTask> {
    const context = this.#context;
    const { taskId } = await caller.client.redrive(selection, {
      ...(destination !== undefined && { destination }),
      ...(context.random.chance(1, 3) && { messagesPerSecond: 20 }),
    });
    await meanwhile?.();
    let task: MoveTask | undefined;
    await this.#traffic.waitFor(async () => {
      const tasks = await context.client.listRedrives({ store: selection.store });
      task = tasks.find((each) => each.taskId === taskId);
      return (task?.status ?? "running") === "running" ? `a redrive is ${task?.status}` : undefined;
    });
    return must(task, "a task that has ended");
  }

  /** Returns those of the letters that are in flight. The application never ends a lease in a store. */
  async #findHeld({ store }: DeadLetterSelection, stays: readonly Stay[]): Promise<Set<Stay>> {
    const found = await this.#context.find(store);
    return new Set(stays.filter(({ label }) => found.get(label)?.state === "in_flight"));
  }
}

/** Lists the reason of each message that was left. */
function reasonsOf(left: readonly LeftMessages[] = []): string[] {
  return left.flatMap(({ reason, count }) => new Array<string>(count).fill(reason));
}
