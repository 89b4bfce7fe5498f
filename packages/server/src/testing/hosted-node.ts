/** Assembles the settings, access control and backend of a node whose engine a test or a simulation drives. */
import type { NodeEngine } from "@kqueuey/replica";
import { leaderOfQueue } from "../api/rpc/leader-hint.ts";
import { NodeAccess, type NodeAccessDeps } from "../auth/node-access.ts";
import { ReplicatedSettings } from "../broker/queues/replicated-settings.ts";
import { loadConfig } from "../config/load.ts";
import type { ServerConfig } from "../config/spec.ts";
import { NodeBackend, type NodeBackendDeps } from "../lifecycle/node-backend.ts";
import { Conditions } from "../observe/conditions.ts";
import type { Logger } from "../observe/log.ts";

/** Dependencies of `hostNode`. */
export interface HostedNodeDeps
  extends Pick<NodeAccessDeps, "host" | "loadAuthenticator">,
    Pick<NodeBackendDeps, "brokerOptions"> {
  readonly engine: NodeEngine;
  /** The settings that differ from the defaults of a server. */
  readonly config: Partial<ServerConfig>;
  readonly urlOfNode: (id: number) => string;
  /** Called for each error that the node or one of its edges logs. */
  readonly onFault: (error: unknown) => void;
}

/** The parts of one process of a node above its engine. */
export interface HostedNode {
  /** The owner of the engine must call `settings.applied` after each applied entry. */
  readonly settings: ReplicatedSettings;
  readonly access: NodeAccess;
  readonly backend: NodeBackend;
  /** Returns undefined for 0, which stands for an unknown leader. */
  readonly urlOfNode: (id: number) => string | undefined;
}

/** Creates the parts without starting a timer, so that an idle cluster can skip time. */
export function hostNode(deps: HostedNodeDeps): HostedNode {
  const { host, engine } = deps;
  const config = serverConfig(deps.config);
  const ignore = (): void => undefined;
  const logger: Logger = {
    ...{ warn: ignore, info: ignore, debug: ignore },
    error: (event, fields) =>
      deps.onFault(fields?.["error"] ?? new Error(`${event}: ${JSON.stringify(fields)}`)),
    child: () => logger,
  };
  const settings = new ReplicatedSettings(engine, host);
  const conditions = new Conditions(logger, host.monotonicMs);
  const access = new NodeAccess(config, {
    settings,
    conditions,
    logger,
    onRefusal: undefined,
    ...deps,
  });
  const urlOfNode = (id: number): string | undefined => (id === 0 ? undefined : deps.urlOfNode(id));
  const backend = new NodeBackend(config, {
    ...{ settings, access, logger, callLog: undefined, ...deps },
    clientUrl: () => deps.urlOfNode(config.nodeId),
    leaderUrl: (queue, key) => urlOfNode(leaderOfQueue(engine, queue, key)),
  });
  return { settings, access, backend, urlOfNode };
}

/** Returns the default configuration of a server with `changes`. */
export function serverConfig(changes: Partial<ServerConfig> = {}): ServerConfig {
  return { ...loadConfig({ flags: {}, env: {}, readFile: () => "" }).config, ...changes };
}
