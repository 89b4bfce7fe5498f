/**
 * Opens a connection to the first suitable server. A client of `pg` makes one attempt, so this file adds the search
 * that libpq makes: each host, each address of that host, and each kind of encryption that `sslmode` allows.
 */
import { lookup } from "node:dns/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, type ClientConfig } from "pg";
import { Authentication } from "./authentication.ts";
import type { ConnectionSettings, Host } from "./connection-settings.ts";
import { type Encryption, encryptionsFor } from "./tls-options.ts";

/** What the caller needs from its connections. */
export interface ConnectorOptions {
  /** Whether to skip read-only servers, whatever `target_session_attrs` allows. */
  readonly needsWrites: boolean;
  readonly queryTimeoutMs: number;
  /** Called for the first connection whose certificate is not verified. */
  readonly onUnverified?: (text: string) => void;
}

/** One pass through the list of hosts. */
interface Search {
  readonly kind: Exclude<ConnectionSettings["sessionKind"], "prefer-standby">;
  readonly failures: Error[];
}

const CLOSE_TIMEOUT_MS = 1_000;
/** The driver's error for a server without TLS, which has no code. */
const NO_TLS = "The server does not support SSL connections";

/** Opens the connections for one connection string. */
export class Connector {
  readonly #settings: ConnectionSettings;
  readonly #options: ConnectorOptions;
  /** The host and the address that worked last are tried first, so that a dead one delays only one connection. */
  #last: { readonly host: Host; readonly address: string } | undefined;
  #hasWarned = false;

  constructor(settings: ConnectionSettings, options: ConnectorOptions) {
    this.#settings = settings;
    this.#options = options;
  }

  /** Rejects with an `AggregateError` that has one error for each attempt, with the driver's error as its cause. */
  async connect(): Promise<Client> {
    const { hosts, sessionKind } = this.#settings;
    const kinds = sessionKind === "prefer-standby" ? (["standby", "any"] as const) : [sessionKind];
    const failures: Error[] = [];
    for (const kind of kinds) {
      for (const host of moveToFront(hosts, this.#last?.host)) {
        try {
          const client = await this.#tryHost(host, { kind, failures });
          if (client !== undefined) return client;
        } catch (error) {
          failures.push(failureAt(host, error));
        }
      }
    }
    throw new AggregateError(
      failures,
      [...new Set(failures.map(({ message }) => message))].join("; "),
    );
  }

  async #tryHost(host: Host, search: Search): Promise<Client | undefined> {
    const found = host.address.startsWith("/") ? [host] : await lookup(host.address, { all: true });
    const addresses = found.map(({ address }) => address);
    for (const address of moveToFront(addresses, this.#last?.address)) {
      const client = await this.#tryAddress({ ...host, address }, search);
      if (client === undefined) continue;
      this.#last = { host, address };
      return client;
    }
    return undefined;
  }

  async #tryAddress(host: Host, { kind, failures }: Search): Promise<Client | undefined> {
    const encryptions = encryptionsFor(this.#settings, host);
    for (const ssl of encryptions) {
      const authentication = new Authentication(this.#settings);
      const password = (): string => authentication.passwordFor(host);
      // A lost connection also fails the query in progress, which reports it.
      const client = new Client({ password, ...this.#configOf(host, ssl) }).on(
        "error",
        () => undefined,
      );
      authentication.observe(client.connection);
      // Another kind of encryption can only help if the server is reachable and refuses this one.
      let mayFallBack = false;
      client.connection.once("connect", () => {
        mayFallBack = true;
      });
      const timer = setTimeout(() => {
        mayFallBack = false;
        client.connection.stream.destroy(new Error("the connection attempt timed out"));
      }, this.#settings.connectTimeoutMs);
      try {
        await client.connect();
        mayFallBack = false;
        authentication.checkCompleted();
        await this.#checkSession(client, kind);
        if (ssl !== false && ssl.rejectUnauthorized === false) this.#warnUnverified(host);
        return client;
      } catch (error) {
        const failure = failureAt(host, error);
        if (encryptions.length === 1 || !failure.message.endsWith(NO_TLS)) failures.push(failure);
      } finally {
        clearTimeout(timer);
      }
      await disconnect(client);
      if (!mayFallBack) break;
    }
    return undefined;
  }

  #warnUnverified({ name }: Host): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#options.onUnverified?.(
      `the certificate of PostgreSQL at ${name} is not verified with sslmode=${this.#settings.sslMode}; to verify it, use sslmode=verify-full`,
    );
  }

  #configOf({ address, port }: Host, ssl: Encryption): ClientConfig {
    const { parameters, user, database, sslNegotiation, channelBinding } = this.#settings;
    return {
      host: address,
      port,
      user,
      database,
      ssl,
      sslnegotiation: ssl === false ? "postgres" : sslNegotiation,
      enableChannelBinding: ssl !== false && channelBinding !== "disable",
      options: parameters.options,
      application_name: parameters.application_name,
      fallback_application_name: parameters.fallback_application_name ?? "kqueuey outbox",
      query_timeout: Number(parameters.query_timeout) || this.#options.queryTimeoutMs,
      keepAlive: parameters.keepalives !== "0",
      keepAliveInitialDelayMillis: Number(parameters.keepalives_idle) * 1_000 || 0,
    };
  }

  async #checkSession(client: Client, kind: Search["kind"]): Promise<void> {
    const { rows } = await client.query<{ role: string; access: string }>(`
      SELECT CASE WHEN pg_is_in_recovery() THEN 'standby' ELSE 'primary' END AS role,
        CASE current_setting('transaction_read_only') WHEN 'on' THEN 'read-only' ELSE 'read-write' END AS access`);
    const { role, access } = rows[0] ?? {};
    if (this.#options.needsWrites && access !== "read-write")
      throw new Error("the server is read-only, and the relay needs the writable primary");
    if (!["any", role, access].includes(kind))
      throw new Error(
        `the server is a ${access} ${role}, but target_session_attrs asks for ${kind}`,
      );
  }
}

/** Closes a connection, even if the server no longer responds. */
export async function disconnect(client: Client): Promise<void> {
  const limit = new AbortController();
  await Promise.race([client.end(), sleep(CLOSE_TIMEOUT_MS, undefined, { signal: limit.signal })]);
  limit.abort();
  client.connection.stream.destroy();
}

function moveToFront<T>(items: readonly T[], first: T | undefined): T[] {
  return items.toSorted((a, b) => Number(b === first) - Number(a === first));
}

function failureAt({ name, port }: Host, cause: unknown): Error {
  const text = cause instanceof Error ? cause.message : String(cause);
  return new Error(`${name} port ${port}: ${text}`, { cause });
}
