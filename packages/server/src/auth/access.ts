/**
 * Who may use the node, and for what. Every door asks here who calls: SQS by a request's signature, everything else by
 * the key that it shows; and every call of the broker is held here to the rights of its caller.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext } from "../broker/broker.ts";
import type { AuthMode } from "../config/spec.ts";
import type { Connection } from "../http/exchange.ts";
import type { Guard, Knock } from "../http/guard.ts";
import type { Audit } from "./audit.ts";
import type { Authenticate } from "./authenticator.ts";
import type { Judge } from "./guarded-broker.ts";
import { type Hearing, notYet } from "./hearing.ts";
import { goodSecrets, type HeldKey, hasSecret, type KeyBook } from "./held-key.ts";
import { KeyConnections } from "./key-connections.ts";
import { CALL_ACTIONS, CALL_NEEDS, GRANTABLE, type Need } from "./needs.ts";
import type { PolicyJudge } from "./policy-judge.ts";
import type { Room } from "./queue-room.ts";
import { type Action, EVERY_RIGHT, type Rights } from "./rights.ts";
import { Throttle } from "./throttle.ts";

export interface AccessOptions {
  /** What the node's configuration says. */
  readonly auth: AuthMode;
  /** The cluster asks everybody for a key, whatever the configuration says. */
  readonly isClosed: () => boolean;
  readonly keys: KeyBook;
  /** The access policy of a queue; undefined for none. */
  readonly policyOf: (queue: string) => PolicyJudge | undefined;
  readonly audit: Audit;
  readonly hearing: Hearing;
  /** Wall clock, ms. */
  readonly wallMs: () => number;
}

interface JudgedKey {
  readonly id: string;
  /** Undefined when there is none of that id. */
  readonly key: HeldKey | undefined;
}

/** Whoever was not asked who he is. */
export const ANONYMOUS = "anonymous";

export class Access implements Judge {
  readonly #options: AccessOptions;
  readonly audit: Audit;
  readonly #throttle = new Throttle(() => performance.now());
  readonly #connections = new KeyConnections();
  #authenticate: Promise<Authenticate> | undefined;
  /** The key of the last call that was judged: `throttled` follows at once, and need not look for it again. */
  #judged: JudgedKey | undefined;

  constructor(options: AccessOptions) {
    this.#options = options;
    this.audit = options.audit;
  }

  /** Who has to show a key now. */
  get auth(): AuthMode {
    const { auth, isClosed } = this.#options;
    return auth === "all" || isClosed() ? "all" : auth;
  }

  /** Whether the node knows by now who has to. */
  get knows(): boolean {
    return this.#options.hearing.isOver;
  }

  get pending(): Promise<void> | undefined {
    return this.#options.hearing.pending;
  }

  /** Verifies signatures of SQS requests. Undefined while nobody asks: then the library for it is not even loaded. */
  get authenticate(): Authenticate | undefined {
    return this.auth === "off" && this.#options.hearing.isOver ? undefined : this.#verify;
  }

  readonly #verify: Authenticate = async (request) => {
    await this.pending;
    if (this.auth === "off") return undefined;
    this.#authenticate ??= this.#makeAuthenticator();
    const authenticate = await this.#authenticate;
    const id = await authenticate(request).catch((error: unknown) => {
      const answer = error instanceof Error && "kind" in error ? String(error.kind) : "INTERNAL";
      const what = request.header("x-amz-target") ?? "SQS";
      this.audit.refused({ who: ANONYMOUS, from: request.from, what, answer });
      throw error;
    });
    if (id !== undefined) this.#enter(id, request.connection);
    return id;
  };

  /**
   * Who shows this `authorization` header; throws UNAUTHENTICATED when that is asked and not shown. A key
   * that is shown without need counts all the same, so that its connection lives on when the cluster begins to ask.
   */
  readonly identify = (knock: Knock): string => {
    const { authorization } = knock;
    const id = authorization === undefined ? undefined : this.#shown(authorization);
    if (id !== undefined) {
      this.#enter(id, knock.connection);
      return id;
    }
    if (authorization !== undefined && !this.#options.hearing.isOver) throw notYet();
    if (this.auth !== "all") return ANONYMOUS;
    const what =
      authorization === undefined ? "no access key was shown" : "the access key is wrong";
    const { from, what: asked } = knock;
    this.audit.refused({ who: ANONYMOUS, from, what: asked, answer: "UNAUTHENTICATED" });
    const how = "by HTTP Basic or as the bearer token ID:SECRET";
    throw new KQueueyError("UNAUTHENTICATED", `${what}: this node asks for one, ${how}`);
  };

  /** Who opens a connection. Asked for at each of its calls: the secret that he showed may end before it does. */
  openerOf(knock: Knock): Pick<CallContext, "principal" | "from" | "isEncrypted"> {
    const { from, isEncrypted } = knock;
    const id = this.identify(knock);
    if (id === ANONYMOUS) return { principal: id, from, isEncrypted };
    const { secret } = readShown(knock.authorization ?? "");
    const { keys, wallMs } = this.#options;
    return {
      from,
      isEncrypted,
      get principal() {
        const key = keys.get(id);
        const isGood =
          key === undefined || goodSecrets(key, wallMs()).some(({ text }) => text === secret);
        if (!isGood) return `${id} (old secret)`; // No key has such an id.
        return id;
      },
    };
  }

  /** Lets through whoever shows a key that may do what needs `need`. */
  guardOf(need: Action | "key" | "nothing"): Guard {
    if (need === "nothing") return () => undefined;
    return (knock) => {
      if (need === "admin" && !this.#options.hearing.isOver) throw notYet();
      const who = this.identify(knock);
      const refusal = refusalTo(who, this.#rightsOf(who), { need });
      if (refusal === undefined) return;
      const { from, what } = knock;
      this.audit.refused({ who, from, what, answer: refusal.code });
      throw refusal;
    };
  }

  refusal(context: CallContext, call: keyof Broker, queue?: string): KQueueyError | undefined {
    const { principal } = context;
    const rights = this.#rightsOf(principal);
    const need = CALL_NEEDS[call];
    // Who may do everything owns the queues.
    if (queue === undefined || rights === undefined || rights.isAll) {
      return refusalTo(principal, rights, { need, queue });
    }
    const policy = this.#options.policyOf(queue);
    const actions = CALL_ACTIONS[call];
    if (policy?.denies(context, actions) === true) {
      const text = `The access key ${principal} is denied ${actions[0]} by the policy of queue ${queue}.`;
      return new KQueueyError("ACCESS_DENIED", text, { details: { right: need, queue } });
    }
    const refusal = refusalTo(principal, rights, { need, queue });
    if (refusal === undefined || policy === undefined) return refusal;
    // Who may do anything with a queue may see it.
    const granted = need === "see" ? GRANTABLE : actions.filter((each) => GRANTABLE.includes(each));
    return policy.allows(context, granted) ? undefined : refusal;
  }

  throttled({ principal }: CallContext, bytes: number): KQueueyError | undefined {
    if (principal === ANONYMOUS || this.auth === "off") return undefined;
    const judged = this.#judged?.id === principal ? this.#judged : this.#keyOf(principal);
    const limits = judged.key?.limits;
    return limits === undefined ? undefined : this.#throttle.take(principal, limits, bytes);
  }

  told({ principal: who, from }: CallContext, what: string, on?: string, error?: unknown): void {
    const answer = error === undefined ? "done" : KQueueyError.from(error).code;
    const act = { who, from, what, on, answer };
    if (answer === "ACCESS_DENIED" || answer === "UNAUTHENTICATED") this.audit.refused(act);
    else this.audit.acted(act);
  }

  sight(context: CallContext): ((queue: string) => boolean) | undefined {
    const rights = this.#rightsOf(context.principal);
    if (rights === undefined) return () => false;
    if (rights.seesAll) return undefined;
    const { policyOf } = this.#options;
    return (queue) => rights.sees(queue) || policyOf(queue)?.allows(context, GRANTABLE) === true;
  }

  roomOf({ principal }: CallContext): Room | undefined {
    if (principal === ANONYMOUS || this.auth === "off") return undefined;
    const key = this.#options.keys.get(principal);
    const most = key?.limits?.queues;
    if (key === undefined || most === undefined) return undefined;
    return { id: principal, most, manages: (queue) => key.rights.allows("manage", queue) };
  }

  /** Throws THROTTLED when the key has as many other connections as it may have. */
  #enter(id: string, connection: Connection | undefined): void {
    if (connection === undefined || this.auth === "off") return;
    const most = this.#options.keys.get(id)?.limits?.connections;
    const refusal = most === undefined ? undefined : this.#connections.enter(id, most, connection);
    if (refusal !== undefined) throw refusal;
  }

  /** Undefined for who has to show a key and has none that is good. */
  #rightsOf(principal: string): Rights | undefined {
    const { auth } = this;
    if (auth === "off") return EVERY_RIGHT;
    // The native API is not covered by `keys`.
    if (principal === ANONYMOUS) return auth === "keys" ? EVERY_RIGHT : undefined;
    return this.#keyOf(principal).key?.rights;
  }

  #keyOf(id: string): JudgedKey {
    const judged = { id, key: this.#options.keys.get(id) };
    this.#judged = judged;
    return judged;
  }

  #shown(authorization: string): string | undefined {
    const { id, secret } = readShown(authorization);
    const { keys, wallMs } = this.#options;
    return hasSecret(goodSecrets(keys.get(id), wallMs()), secret) ? id : undefined;
  }

  async #makeAuthenticator(): Promise<Authenticate> {
    const { createAuthenticator } = await import("./authenticator.ts");
    const { keys, wallMs } = this.#options;
    const secretsOf = (id: string): readonly string[] =>
      goodSecrets(keys.get(id), wallMs()).map(({ text }) => text);
    return createAuthenticator({ secretsOf, wallMs });
  }
}

/** What an `authorization` header shows: by HTTP Basic, or as a bearer token `ID:SECRET`, encoded so or as it is. */
function readShown(authorization: string): { readonly id: string; readonly secret: string } {
  const [, scheme = "", text = ""] = /^(basic|bearer) +([!-~]+)$/i.exec(authorization.trim()) ?? [];
  const isPlain = scheme.toLowerCase() === "bearer" && text.includes(":");
  const isEncoded = /^[\w+/]+=*$/.test(text);
  const shown = isPlain ? text : isEncoded ? Buffer.from(text, "base64").toString() : "";
  const colon = shown.indexOf(":");
  return { id: shown.slice(0, Math.max(0, colon)), secret: shown.slice(colon + 1) };
}

function refusalTo(
  principal: string,
  rights: Rights | undefined,
  { need, queue }: { readonly need: Need; readonly queue?: string | undefined },
): KQueueyError | undefined {
  if (rights === undefined) {
    return new KQueueyError(
      "UNAUTHENTICATED",
      principal === ANONYMOUS
        ? "this cluster asks for access keys now: connect with one"
        : `the access key ${principal} is no longer good`,
    );
  }
  if (isMet(rights, need, queue)) return undefined;
  const where = queue === undefined ? "" : ` on queue ${queue}`;
  const lacks = need === "see" ? `has no right${where}` : `lacks the right ${need}${where}`;
  return new KQueueyError("ACCESS_DENIED", `The access key ${principal} ${lacks}.`, {
    details: { right: need, ...(queue === undefined ? {} : { queue }) },
  });
}

function isMet(rights: Rights, need: Need, queue: string | undefined): boolean {
  if (need === "key") return true;
  if (need === "see") return queue !== undefined && rights.sees(queue);
  return rights.allows(need, queue);
}
