/** Loads the signature check on first use, so that a node without authentication never loads the signing library. */
import type { Authenticate, AuthenticatorDeps } from "./authenticator.ts";

/** Creates an authenticator. A simulation passes one that imports nothing, because an import takes real time. */
export type LoadAuthenticator = (deps: AuthenticatorDeps) => Promise<Authenticate>;

/** Imports the signature check, and creates an authenticator. */
export const loadAuthenticator: LoadAuthenticator = async (deps) =>
  (await import("./authenticator.ts")).createAuthenticator(deps);
