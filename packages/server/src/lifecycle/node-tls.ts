/** Manages a node's TLS certificates for the client and peer ports, and reloads them while the node runs. */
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
    config: Pick<
      ServerConfig,
      "clientTlsDirectory" | "peerTlsDirectory" | "tlsOptional" | "nodeId" | "clientUrl"
    >,
    deps: { readonly conditions: Conditions; readonly logger: Logger },
  ) {
    this.#conditions = deps.conditions;
    const { logger } = deps;
    const open = (
      directory: string | undefined,
      isMutual: boolean,
      renewed: (credentials: Credentials) => void,
    ): CertificateFolder | undefined => {
      if (directory === undefined) return undefined;
      const folder = new CertificateFolder({
        directory,
        isMutual,
        host: isMutual ? certifiedName(config.nodeId) : advertisedHost(config.clientUrl),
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
    this.#clients = open(config.clientTlsDirectory, false, (now) => this.onRenewed(now));
    const peers = open(config.peerTlsDirectory, true, () => this.#secure?.renew());
    if (config.tlsOptional) logger.warn("tls.optional", { advice: OPTIONAL_ADVICE });
    if (peers === undefined) return;
    this.#secure = new TlsSockets(
      () => peers.credentials,
      ({ message: why }) => deps.conditions.record("peers.untrusted", { why }),
    );
    this.sockets = config.tlsOptional ? new OptionalTlsSockets(this.#secure) : this.#secure;
  }

  get certificate(): Certificate | undefined {
    return this.#clients?.credentials;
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

  /** Reloads the certificates from disk and updates the expiry condition. */
  reload(): void {
    for (const folder of this.#folders) folder.reload();
    const { expiresAtMs } = this;
    const nowMs = nodeClock.nowMs();
    const expiresSoon = this.#folders.some(({ credentials }) => nowMs >= credentials.warnAtMs);
    const fields = expiresAtMs === undefined ? {} : { endsAt: dateOf({ expiresAtMs }) };
    this.#conditions.set("certificate.ends", expiresSoon, fields);
  }
}

const OPTIONAL_ADVICE =
  "plaintext is accepted as well as TLS: once all nodes have certificates and all clients use https, do a rolling restart without tlsOptional";

/** Returns the host of the client URL, unless it is a loopback address, which is usually just the default. */
function advertisedHost(clientUrl: string | undefined): string | undefined {
  const host =
    clientUrl === undefined ? undefined : new URL(clientUrl).hostname.replace(/^\[|\]$/g, "");
  return host === "127.0.0.1" || host === "::1" || host === "localhost" ? undefined : host;
}

function dateOf({ expiresAtMs }: Pick<Credentials, "expiresAtMs">): string {
  return new Date(expiresAtMs).toISOString();
}
