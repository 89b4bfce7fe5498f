/**
 * The collaborators that most tests and microbenchmarks do not care about. Each function returns neutral values for one
 * interface, which the caller spreads in front of the members that it controls.
 */
import type { FrontEndDeps } from "../src/api/aws/front-end.ts";
import type { ConnectOptions } from "../src/api/rpc/connect-handler.ts";
import type { AccessControlDeps } from "../src/auth/access-control.ts";
import type { ClusterKeysDeps } from "../src/auth/keys/cluster-keys.ts";
import type { EngineBrokerDeps } from "../src/broker/engine-broker.ts";
import { nodeHost } from "../src/host/node-host.ts";
import { CrossOriginPolicy } from "../src/http/cross-origin.ts";
import type { ListenerOptions } from "../src/http/listener.ts";
import { WriteBudget } from "../src/http/write-budget.ts";
import type { TransportEvents, TransportOptions } from "../src/transport/transport.ts";

/** A plaintext listener with the default limits, which serves any host name. */
export function listenerDefaults() {
  return {
    limits: {},
    writeBudget: new WriteBudget(nodeHost),
    trustedProxies: [],
    crossOrigin: new CrossOriginPolicy({
      allowedOrigins: [],
      ownUrls: [],
      listensOnLoopback: true,
      isOpen: () => false,
    }),
    certificate: undefined,
    allowsPlaintext: false,
    connectionLimit: undefined,
    onFailure: () => undefined,
    onRefusal: undefined,
    onAcceptError: undefined,
  } satisfies Partial<ListenerOptions>;
}

/** A handler that never stops, and whose callers are all anonymous. */
export function connectDefaults() {
  return {
    writeBudget: new WriteBudget(nodeHost),
    stopping: new AbortController().signal,
    identify: () => ({ principal: "anonymous" }),
    registerMore: () => undefined,
    onRefusal: undefined,
  } satisfies Partial<ConnectOptions>;
}

/** Authentication is off. */
export function frontEndDefaults() {
  return {
    authenticate: undefined,
    onFault: () => undefined,
  } satisfies Partial<FrontEndDeps>;
}

export function accessDefaults() {
  return {
    onRefusal: undefined,
  } satisfies Partial<AccessControlDeps>;
}

/** The settings always count as changed, so every lookup reads them. */
export function clusterKeysDefaults() {
  let changes = 0;
  return {
    changes: () => ++changes,
  } satisfies Partial<ClusterKeysDeps>;
}

export function brokerDefaults() {
  return {
    isStopping: () => false,
    snsIdentity: undefined,
    hasSimulatedTime: false,
    acceptsCopies: () => true,
  } satisfies Partial<EngineBrokerDeps>;
}

/** Plaintext connections between exactly the configured peers. */
export function transportDefaults() {
  return {
    sockets: undefined,
    buffers: undefined,
    isQuiescent: () => false,
    admit: undefined,
  } satisfies Partial<TransportOptions>;
}

export function transportEventDefaults() {
  return {
    onFrame: () => undefined,
    onPartialFrame: () => undefined,
    onPeerUp: () => undefined,
    onPeerDown: () => undefined,
    onSilent: () => undefined,
    onRejected: () => undefined,
    onAcceptError: () => undefined,
  } satisfies Partial<TransportEvents>;
}
