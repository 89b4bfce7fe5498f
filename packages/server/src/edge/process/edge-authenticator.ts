/**
 * Authenticates the callers of an edge. The node authenticates the first request with an access key, and the edge then
 * caches the key's secret and verifies further requests itself. Every request that it cannot verify goes to the node,
 * so only the node rejects and audits a caller. The cache may be stale, which is safe because the node checks the
 * secret again with every broker call.
 */
import { RecentMap } from "@kqueuey/base";
import { ANONYMOUS, parseAuthorization } from "../../auth/access-control.ts";
import { hasSecret, type LoadedSecret, loadSecret } from "../../auth/keys/loaded-key.ts";
import type { Authenticate, Signer } from "../../auth/sigv4/authenticator.ts";
import type { LoadAuthenticator } from "../../auth/sigv4/load-authenticator.ts";
import { SignatureError } from "../../auth/sigv4/signature-error.ts";
import type { CallContext } from "../../broker/broker.ts";
import type { AuthMode } from "../../config/spec.ts";
import type { Host } from "../../host/host-port.ts";
import type { Connection } from "../../http/exchange.ts";
import type { RequestCredentials } from "../../http/guard.ts";
import type { EdgeCalls, NodeCalls, NodeState, VerifiedKey } from "../protocol.ts";
import type { Rpc } from "../rpc.ts";
import type { RequestProxy } from "./request-proxy.ts";

/** Dependencies of `EdgeAuthenticator`. */
export interface EdgeAuthenticatorDeps {
  readonly rpc: Pick<Rpc<EdgeCalls, NodeCalls>, "call">;
  readonly proxy: Pick<RequestProxy, "requestOf" | "credentialsOf" | "keep">;
  readonly host: Host;
  readonly loadAuthenticator: LoadAuthenticator;
  state(): NodeState;
}

type Identity = Omit<CallContext, "signal">;

/** One secret of an access key that the node has accepted. */
interface CachedSecret extends LoadedSecret {
  readonly signer: Signer;
  readonly revision: number;
  /** For a key with a connection limit, the connections that the node has counted. */
  readonly counted: WeakSet<Connection> | undefined;
}

/** The number of cached access keys. */
const KEYS_MAX = 20_000;

/** Identifies callers, and remembers which secret each of them has proved to know. */
export class EdgeAuthenticator {
  readonly #deps: EdgeAuthenticatorDeps;
  /** A key has at most two valid secrets. */
  readonly #keys = new RecentMap<string, readonly CachedSecret[]>(KEYS_MAX);
  /** The APIs copy `currentPrincipal` into the context of every call, so that function identifies the secret. */
  readonly #secrets = new WeakMap<() => string, string>();
  readonly #anonymous = this.#signerOf(ANONYMOUS, "");
  #verifyLocally: Authenticate | undefined;

  constructor(deps: EdgeAuthenticatorDeps) {
    this.#deps = deps;
  }

  get auth(): AuthMode {
    return this.#deps.state().auth;
  }

  /** The verifier for AWS signatures, or undefined while authentication is off. */
  get authenticate(): Authenticate | undefined {
    return this.#deps.state().verifiesSignatures ? this.#verify : undefined;
  }

  /** Identifies the caller of the native API. Rejects as `AccessControl.identify` does. */
  identify(credentials: RequestCredentials): Identity | Promise<Identity> {
    const { connection, from, isEncrypted } = credentials;
    const identityOf = ({ principal, currentPrincipal }: Signer): Identity => {
      return { principal, currentPrincipal, from, isEncrypted };
    };
    const { proxy, rpc } = this.#deps;
    const found = this.#identifyLocally(credentials);
    if (found !== undefined) {
      proxy.keep(connection);
      return identityOf(found);
    }
    return rpc
      .call("identify", proxy.credentialsOf(credentials))
      .then((key) => identityOf(key === undefined ? this.#anonymous : this.#add(key, credentials)));
  }

  /** Returns the secret of a context's caller, as `RemoteCaller` describes it. */
  secretOf({ currentPrincipal }: CallContext): string | undefined {
    return currentPrincipal && this.#secrets.get(currentPrincipal);
  }

  /** Forgets an access key that the node no longer accepts. */
  forget(id: string): void {
    if (this.#keys.has(id)) this.#keys.set(id, []);
  }

  readonly #verify: Authenticate = async (request, service, isLeaseCall = false) => {
    const { connection } = request;
    const local = await this.#verifyLocally?.(request, service).catch(ignoreSignatureError);
    const found = local && signerOn(connection, this.#cached(local.principal), local.secret);
    const { proxy, rpc } = this.#deps;
    if (found !== undefined) {
      proxy.keep(connection);
      return found;
    }
    const result = await rpc.call("authenticate", {
      service,
      request: proxy.requestOf(request),
      isLeaseCall,
    });
    if ("rejection" in result) throw new SignatureError(result.rejection, result.message);
    if (result.key === undefined) return undefined;
    const signer = this.#add(result.key, { connection, isLeaseCall });
    this.#verifyLocally ??= await this.#deps.loadAuthenticator({
      secretsOf: (id) => this.#cached(id).map(({ text }) => text),
      wallMs: this.#deps.host.wallMs,
    });
    return signer;
  };

  #identifyLocally({ authorization, connection }: RequestCredentials): Signer | undefined {
    if (authorization === undefined && this.auth !== "all") return this.#anonymous;
    const { id, secret } = parseAuthorization(authorization ?? "");
    const cached = this.#cached(id);
    return hasSecret(cached, secret) ? signerOn(connection, cached, secret) : undefined;
  }

  #cached(id: string): readonly CachedSecret[] {
    const cached = this.#keys.get(id) ?? [];
    for (const { untilMs } of cached) {
      if (untilMs !== undefined && untilMs <= this.#deps.host.wallMs()) {
        this.forget(id);
        return [];
      }
    }
    return (cached[0]?.revision ?? -1) >= this.#deps.state().revision ? cached : [];
  }

  #add(
    key: VerifiedKey,
    { connection, isLeaseCall }: Pick<RequestCredentials, "connection" | "isLeaseCall">,
  ): Signer {
    const { id, secret, revision, limitsConnections, untilMs } = key;
    const current = (this.#keys.get(id) ?? []).filter((each) => each.revision === revision);
    let cached = current.find(({ text }) => text === secret);
    if (cached === undefined) {
      const counted = limitsConnections ? new WeakSet<Connection>() : undefined;
      cached = {
        signer: this.#signerOf(id, secret),
        revision,
        counted,
        ...loadSecret(secret, untilMs),
      };
      this.#keys.set(id, [cached, ...current.slice(0, 1)]);
    }
    // The node may have admitted a lease call through the key's reserve, so it must also see the next call.
    if (connection !== undefined && isLeaseCall !== true) cached.counted?.add(connection);
    return cached.signer;
  }

  #signerOf(principal: string, secret: string): Signer {
    const currentPrincipal = (): string => principal;
    this.#secrets.set(currentPrincipal, secret);
    return { principal, currentPrincipal };
  }
}

/** Returns the signer for a verified secret, unless the node has yet to count this connection for it. */
function signerOn(
  connection: Connection | undefined,
  secrets: readonly CachedSecret[],
  secret: string | undefined,
): Signer | undefined {
  const cached = secrets.find(({ text }) => text === secret);
  const isCounted = connection === undefined || cached?.counted?.has(connection) !== false;
  return isCounted ? cached?.signer : undefined;
}

function ignoreSignatureError(error: unknown): undefined {
  if (error instanceof SignatureError) return undefined;
  throw error;
}
