/**
 * An operator who keeps deleting and redriving dead letters. In each round the operator counts a selection, lets other
 * things happen as they would during a confirmation, and then acts on the selection. The calls are sequential, so the
 * ledger says exactly what each action must change.
 */
import { type ClusterClient, KQueueyError } from "@kqueuey/client";
import { deadLetterCallsOf } from "@kqueuey/client/internal";
import type { Findings } from "../checks/findings.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";
import { createKey } from "../workload/access-keys.ts";
import { TRANSIENT } from "../workload/workload-context.ts";
import { type Caller, type Counted, LetterActions, type Target } from "./letter-actions.ts";
import { Divergence, LetterContext, OPERATOR } from "./letter-context.ts";
import type { LetterPlan } from "./letter-plan.ts";
import { LetterTraffic, SOURCES } from "./letter-traffic.ts";

/** The clients with restricted access keys, which only a secured cluster has. */
interface RestrictedClients {
  /** It may do anything in the store and in `beta`, and nothing elsewhere. */
  readonly clerk: ClusterClient;
  /** It may do anything in `alpha` and `spare`, and nothing in the store. */
  readonly outsider: ClusterClient;
}

/** A run has at least this many rounds, even if its faults leave time for fewer. */
const ROUNDS_MIN = 4;
const PAUSE_MS = 300;
/** The last round holds this many messages, so that a dead letter is among them although live messages are older. */
const LAST_HELD_MESSAGES = 10;

/** Runs the rounds, and reports to `findings`. */
export class LetterApplication {
  readonly #context: LetterContext;
  readonly #traffic: LetterTraffic;
  readonly #actions: LetterActions;
  readonly #findings: Findings;
  #restricted: RestrictedClients | undefined;

  constructor(stack: StackCluster, plan: LetterPlan, findings: Findings, seed: number) {
    this.#context = new LetterContext(stack, plan, findings, seed);
    this.#traffic = new LetterTraffic(this.#context);
    this.#actions = new LetterActions(this.#context, this.#traffic);
    this.#findings = findings;
  }

  /** Creates the queues and the access keys. The cluster must be healthy. */
  async start(): Promise<void> {
    const context = this.#context;
    const { stack } = context;
    await this.#traffic.setUp();
    if (stack.adminKey === undefined) return;
    const clientOf = async (name: string, ...queues: string[]): Promise<ClusterClient> => {
      const rights = queues.flatMap((queue) => [`manage:${queue}`, `receive:${queue}`]);
      return stack.spawn(name).client({ accessKey: await createKey(stack, name, rights) });
    };
    this.#restricted = {
      clerk: await clientOf("clerk", context.nameOf("store"), context.nameOf("beta")),
      outsider: await clientOf("outsider", context.nameOf("alpha"), context.nameOf("spare")),
    };
  }

  /** Repeats rounds until `isRunning` returns false. A failed call may still take effect, so it ends the series. */
  async run(isRunning: () => boolean): Promise<void> {
    const { stack, client } = this.#context;
    try {
      for (const source of SOURCES) await this.#traffic.failMessages(source);
      await this.#traffic.publish("events");
      await this.#traffic.sendToStore("alpha");
      for (let round = 0; round < ROUNDS_MIN || isRunning(); round++) {
        await this.#runRound(isRunning);
        await stack.sleep(PAUSE_MS);
      }
      await this.#runLastRound();
    } catch (error) {
      if (!(error instanceof Divergence)) this.#reportFailedCall(error);
    }
    for (const each of [client, ...Object.values({ ...this.#restricted })]) await each.close();
  }

  async #runRound(isRunning: () => boolean): Promise<void> {
    const context = this.#context;
    const { random, stack } = context;
    const traffic = this.#traffic;
    await (random.chance(1, 10) ? traffic.resubscribe() : this.#causeEvent());
    await traffic.failMessages(random.pick(SOURCES));
    const counted = await this.#count();
    const before = context.ledger.in(counted.selection.store);
    if (random.chance(1, 3)) await this.#failAgain(counted);
    if (random.chance(2, 3)) await this.#causeEvent();
    await this.#actions.list(counted);
    if (this.#restricted !== undefined && random.chance(1, 2))
      await this.#tryWithoutRights(this.#restricted);
    const later = context.ledger
      .in(counted.selection.store)
      .filter((each) => !before.includes(each));
    if (isRunning() && random.chance(1, 4))
      stack.inject({
        kind: "lost-response",
        atMs: 0,
        process: OPERATOR,
        match: "any",
        refuseMs: 0,
      });
    await this.#act(counted);
    if (later.some(({ owner }) => owner !== undefined)) context.count("laterLetters");
    if (later.some(({ label }) => counted.stays.some((each) => each.label === label)))
      context.count("lettersThatDiedAgain");
  }

  /**
   * Redrives the store with every obstacle that the run's settings allow: letters in flight, a forbidden copy and a
   * full source. The random rounds meet each of them so rarely that a campaign could otherwise miss one.
   */
  async #runLastRound(): Promise<void> {
    const context = this.#context;
    const traffic = this.#traffic;
    await traffic.failMessages("beta");
    await traffic.holdMessages(LAST_HELD_MESSAGES);
    await traffic.failMessages("alpha");
    await traffic.publish("events");
    await traffic.failMessages("beta");
    const store = context.nameOf("store");
    const caller = this.#clerk() ?? { client: context.client };
    const counted = await this.#actions.count(caller, { named: store, store });
    if (context.plan.partitions === 1) await this.#actions.redrivePastFullSource(counted);
    else await this.#actions.redrive(counted, undefined);
  }

  /** Returns the caller who has no rights on `alpha`, if the cluster is secured. */
  #clerk(): Caller | undefined {
    const client = this.#restricted?.clerk;
    return client && { client, hidden: this.#context.nameOf("alpha") };
  }

  #causeEvent(): Promise<void> {
    const { random } = this.#context;
    const traffic = this.#traffic;
    return random.pick([
      () => traffic.failMessages(random.pick(SOURCES)),
      () => traffic.failMessages(random.pick(SOURCES)),
      () => traffic.sendToStore(random.pick(SOURCES)),
      () => traffic.publish("events"),
      () => traffic.publish("news"),
      () => traffic.recreateSource(),
      () => traffic.holdMessages(1),
      () => traffic.repartitionStore(),
    ])();
  }

  /** Counts a random target, in any of the ways in which it can be named. */
  #count(): Promise<Counted> {
    const context = this.#context;
    const { random, client } = context;
    const store = context.nameOf("store");
    const whole: Target = { named: random.pick([store, { store }]), store };
    const clerk = this.#clerk();
    if (clerk !== undefined && random.chance(1, 3)) return this.#actions.count(clerk, whole);
    const caller: Caller = { client };
    if (random.chance(1, 2)) return this.#actions.count(caller, whole);
    const role = random.pick(SOURCES);
    const own = { source: context.nameOf(role), store: this.#traffic.storeOf(role) };
    const ofManaged = role === "gamma" ? [own.store] : [];
    const named = random.pick([own.source, { source: own.source }, own, ...ofManaged]);
    return this.#actions.count(caller, { named, ...own });
  }

  /** Redrives one of the counted letters and fails it again, which takes it out of the selection. */
  async #failAgain({ selection, stays }: Counted): Promise<void> {
    const context = this.#context;
    const found = await context.find(selection.store);
    const stay = stays.find(
      ({ label, owner }) => owner?.isDeleted === false && found.get(label)?.state !== "in_flight",
    );
    const source = SOURCES.find((role) => context.nameOf(role) === stay?.owner?.name);
    const id = found.get(stay?.label ?? "")?.id;
    if (stay === undefined || source === undefined || id === undefined) return;
    const outcome = await deadLetterCallsOf(context.client).redriveOne(selection, id, {});
    if (outcome === "in_flight") return;
    if (outcome !== "redriven")
      context.fail("complete-redrives", `the redrive of ${stay.label} has the outcome ${outcome}`);
    context.ledger.move(stay, context.nameOf(source));
    await this.#traffic.failMessages(source);
  }

  #act(counted: Counted): Promise<void> {
    const context = this.#context;
    const actions = this.#actions;
    const isShared = [context.nameOf("alpha"), context.nameOf("beta")].every((name) =>
      counted.stays.some(({ owner }) => owner?.name === name && !owner.isDeleted),
    );
    if (isShared && context.plan.partitions === 1 && context.random.chance(1, 2))
      return actions.redrivePastFullSource(counted);
    const ofAnyKey = [
      () => actions.purge(counted),
      () => actions.redrive(counted, undefined),
      () => actions.redrive(counted, undefined),
    ];
    const ofAdministrator = [
      () => actions.redrive(counted, context.nameOf("spare")),
      () => actions.changeOne(counted, "deleteOne"),
      () => actions.changeOne(counted, "redriveOne"),
    ];
    const isRestricted = counted.caller.hidden !== undefined;
    return context.random.pick(isRestricted ? ofAnyKey : [...ofAnyKey, ...ofAdministrator])();
  }

  /** A selection grants nothing, so the restricted keys get one that the administrator has counted. */
  async #tryWithoutRights({ clerk, outsider }: RestrictedClients): Promise<void> {
    const context = this.#context;
    const [alpha, store] = [context.nameOf("alpha"), context.nameOf("store")];
    const target = { named: alpha, source: alpha, store };
    const { selection } = await this.#actions.count({ client: context.client }, target);
    const destination = context.nameOf("spare");
    await this.#actions.expectRefusals({
      "a count without a right on the store": () => outsider.describeDeadLetters(alpha),
      "a list without a right on the store": () => outsider.peekMessages(selection),
      "a purge without a right on the store": () => outsider.purgeDeadLetters(selection),
      "a redrive without a right on the store": () => outsider.redrive(selection, { destination }),
      "a count without a right on the source": () => clerk.describeDeadLetters(alpha),
      "a redrive without a right on the destination": () =>
        clerk.redrive({ store }, { destination }),
    });
  }

  #reportFailedCall(error: unknown): void {
    if (!KQueueyError.is(error)) throw error;
    const text = `a call of the dead-letter application failed with ${error.code}: ${error.message}`;
    this.#context.stack.log(text);
    if (!TRANSIENT.test(error.code)) this.#findings.report("valid-calls", text);
  }
}
