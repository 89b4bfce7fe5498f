/** Manages a node's TLS certificates for the client and peer ports, and reloads them while the node runs. */
import { resolve } from "node:path";
import type { ServerConfig } from "../config/spec.ts";
import { CertificateFolder, type Credentials } from "../host/certificates.ts";
import { nodeClock } from "../host/clock.ts";
import type { Certificate } from "../http/listener.ts";
import type { Conditions } from "../observe/conditions.ts";
import type { Logger } from "../observe/log.ts";
import {
  certifiedName,
  OptionalTlsSockets,
  type PeerSockets,
  TlsSockets,
} from "../transport/peer-sockets.ts";

const RELOAD_INTERVAL_MS = 60_000;

type TlsConfig = Pick<
  ServerConfig,
  | "clientTlsDirectory"
  | "peerTlsDirectory"
  | "peerAuth"
  | "tlsOptional"
  | "nodeId"
  | "clientUrl"
  | "clientListen"
>;

/** Holds the current certificates, polls their directories and raises a condition before they expire. */
export class NodeTls {
  readonly #conditions: Conditions;
  readonly #folders: CertificateFolder[] = [];
  readonly #clients: CertificateFolder | undefined;
  readonly #secure: TlsSockets | undefined;
  readonly sockets: PeerSockets | undefined;
  /** Called when the client certificate has been replaced. */
  onRenewed: (certificate: Certificate) => void = () => undefined;
  #nextReloadMs = 0;

  /** Throws CONFIG_INVALID if a configured directory has no usable certificate. */
  constructor(
    config: TlsConfig,
    deps: { readonly conditions: Conditions; readonly logger: Logger },
  ) {
    this.#conditions = deps.conditions;
    const { logger } = deps;
    const open = (
      directory: string | undefined,
      checks: { readonly isMutual: boolean; readonly hosts: readonly string[] },
      renewed: (credentials: Credentials) => void,
    ): CertificateFolder | undefined => {
      if (directory === undefined) return undefined;
      const folder = new CertificateFolder({
        directory,
        ...checks,
        onChanged: (credentials) => {
          logger.info("certificate.renewed", { directory, endsAt: dateOf(credentials) });
          renewed(credentials);
        },
        onReloadFailed: ({ message: why }) => {
          logger.error("certificate.refused", {
            why,
            advice: "the previous certificates remain in use",
          });
        },
      });
      for (const why of folder.problems) logger.error("certificate.invalid", { directory, why });
      this.#folders.push(folder);
      return folder;
    };
    // A directory that serves both ports is loaded once, so that neither port takes what the other one refuses.
    const isShared = sharesDirectory(config);
    const clientHosts = advertisedHosts(config);
    const hosts = [certifiedName(config.nodeId), ...(isShared ? clientHosts : [])];
    const peers = open(config.peerTlsDirectory, { isMutual: true, hosts }, (now) => {
      this.#secure?.renew();
      if (isShared) this.onRenewed(now);
    });
    this.#clients = isShared
      ? peers
      : open(config.clientTlsDirectory, { isMutual: false, hosts: clientHosts }, (now) =>
          this.onRenewed(now),
        );
    if (config.tlsOptional && this.#clients !== undefined)
      logger.warn("tls.optional", { advice: OPTIONAL_ADVICE });
    if (peers === undefined) return;
    this.#secure = new TlsSockets(
      () => peers.credentials,
      ({ message: why }) => deps.conditions.record("peers.untrusted", { why }),
    );
    this.sockets = config.peerAuth === "off" ? new OptionalTlsSockets(this.#secure) : this.#secure;
  }

  get certificate(): Certificate | undefined {
    const credentials = this.#clients?.credentials;
    return credentials && { cert: credentials.cert, key: credentials.key };
  }

  /** The wall-clock time at which the first certificate expires, or undefined without TLS. */
  get expiresAtMs(): number | undefined {
    const ends = this.#folders.map(({ credentials }) => credentials.expiresAtMs);
    return ends.length === 0 ? undefined : Math.min(...ends);
  }

  /** Reloads the certificates once a minute. Call it about once a second. */
  tick(): void {
    const nowMs = nodeClock.monotonicMs();
    if (nowMs < this.#nextReloadMs) return;
    this.#nextReloadMs = nowMs + RELOAD_INTERVAL_MS;
    this.reload();
  }

  /** Reloads the certificates from disk and updates the expiry conditions. */
  reload(): void {
    for (const folder of this.#folders) folder.reload();
    const { expiresAtMs } = this;
    if (expiresAtMs === undefined) return;
    const nowMs = nodeClock.nowMs();
    const expiresSoon = this.#folders.some(({ credentials }) => nowMs >= credentials.warnAtMs);
    const endsAt = dateOf({ expiresAtMs });
    const fields = { endsAt, why: `its expiry date is ${endsAt}` };
    this.#conditions.set("certificate.ends", expiresSoon, fields);
    this.#conditions.set("certificate.expired", nowMs > expiresAtMs, fields);
  }
}

const OPTIONAL_ADVICE =
  "the client port accepts plaintext as well as TLS: once all clients use https, do a rolling restart without tlsOptional";

function sharesDirectory({
  clientTlsDirectory: client,
  peerTlsDirectory: peer,
}: TlsConfig): boolean {
  return client !== undefined && peer !== undefined && resolve(client) === resolve(peer);
}

/**
 * Returns the host of the client URL if clients verify it. A loopback host is usually just the default, which a
 * certificate from a public CA cannot cover. It counts only if the node listens there with its peer certificate.
 */
function advertisedHosts(config: TlsConfig): readonly string[] {
  if (config.clientUrl === undefined) return [];
  const host = new URL(config.clientUrl).hostname.replace(/^\[|\]$/g, "");
  if (!["127.0.0.1", "::1", "localhost"].includes(host)) return [host];
  return sharesDirectory(config) && config.clientListen.host === host ? [host] : [];
}

function dateOf({ expiresAtMs }: Pick<Credentials, "expiresAtMs">): string {
  return new Date(expiresAtMs).toISOString();
}
