/** Supplies the password of one connection, and enforces `require_auth` and `channel_binding`, which `pg` ignores. */
import { TLSSocket } from "node:tls";
import type { Connection } from "pg";
import { type ConnectionSettings, defaultSocketFolder, type Host } from "./connection-settings.ts";
import { homePath, readPassword } from "./user-files.ts";

type Method = "none" | "password" | "md5" | "scram-sha-256";

/** The authentication exchange of one connection. */
export class Authentication {
  readonly #settings: ConnectionSettings;
  #method: Method = "none";
  #offersChannelBinding = false;
  #hasScramEnded = false;

  constructor(settings: ConnectionSettings) {
    this.#settings = settings;
  }

  /** Records the server's requests. The caller must call this before it connects. */
  observe(connection: Connection): void {
    const begin = (method: Method, offersChannelBinding: boolean): void => {
      // The driver asks for the password only once, so it would answer a second, weaker request without any check.
      if (this.#method !== "none") connection.stream.destroy();
      this.#method = method;
      this.#offersChannelBinding = offersChannelBinding;
    };
    connection.on("authenticationCleartextPassword", () => begin("password", false));
    connection.on("authenticationMD5Password", () => begin("md5", false));
    connection.on("authenticationSASL", ({ mechanisms }: { mechanisms: string[] }) => {
      const isEncrypted = connection.stream instanceof TLSSocket;
      begin("scram-sha-256", isEncrypted && mechanisms.includes("SCRAM-SHA-256-PLUS"));
    });
    connection.on("authenticationSASLFinal", () => {
      this.#hasScramEnded = true;
    });
  }

  /** Returns the password, or throws if the server has requested it with a method that is not allowed. */
  passwordFor({ name, port }: Host): string {
    this.#checkMethod();
    const { parameters, env, database, user } = this.#settings;
    const hostNames = name === defaultSocketFolder() ? [name, "localhost"] : [name];
    const path = parameters.passfile ?? homePath(env, ".pgpass");
    return parameters.password ?? readPassword(path, { hostNames, port, database, user });
  }

  /** Throws if the server has accepted the connection without the required exchange. */
  checkCompleted(): void {
    this.#checkMethod();
    if (this.#method === "scram-sha-256" && !this.#hasScramEnded)
      throw new Error("the server did not complete SCRAM authentication");
  }

  #checkMethod(): void {
    if (this.#settings.channelBinding === "require" && !this.#offersChannelBinding)
      throw new Error("channel_binding is require, but the server does not offer channel binding");
    const rules = this.#settings.parameters.require_auth?.split(",") ?? [];
    const isAllowed = rules.every((rule) => rule.startsWith("!"))
      ? !rules.includes(`!${this.#method}`)
      : rules.includes(this.#method);
    if (!isAllowed)
      throw new Error(
        `require_auth does not allow the server's authentication method "${this.#method}"`,
      );
  }
}
