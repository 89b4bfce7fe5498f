/** Sends the node's state to its edges whenever it changes. */

import { METADATA_GROUP } from "@kqueuey/replica";
import { createChangeCounter } from "../../auth/setting-changes.ts";
import { servedLevel } from "../../broker/calls/call-engine.ts";
import { clusterIdentity } from "../../broker/settings/cluster-identity.ts";
import { repeat } from "../../host/host-port.ts";
import type { NodeState } from "../protocol.ts";
import type { NodeServices } from "./node-services.ts";

/** Dependencies of `StatePublisher`. */
export interface StatePublisherDeps {
  readonly services: NodeServices;
  /** Returns the client URL of a node, or undefined if it is unknown. */
  urlOfNode(id: number): string | undefined;
  publish(state: NodeState): void;
}

/** Changes of the metadata are published at once. Leaders and members are compared at this interval. */
const COMPARE_INTERVAL_MS = 100;

/** Builds and publishes the `NodeState`. */
export class StatePublisher {
  readonly #deps: StatePublisherDeps;
  readonly #changes: () => number;
  #reloads = 0;
  #published: { readonly state: NodeState; readonly text: string } | undefined;
  #stop: (() => void) | undefined;

  constructor(deps: StatePublisherDeps) {
    this.#deps = deps;
    this.#changes = createChangeCounter(deps.services.engine);
  }

  start(): void {
    const stopComparing = repeat(this.#deps.services.host, COMPARE_INTERVAL_MS, () =>
      this.publish(),
    );
    const unsubscribe = this.#deps.services.settings.onChange(() => this.publishChanges());
    this.#stop = () => {
      stopComparing();
      unsubscribe();
    };
  }

  stop(): void {
    this.#stop?.();
  }

  /** Starts a new revision, because the key files may have changed. */
  keysReloaded(): void {
    this.#reloads += 1;
    this.publish();
  }

  /** Publishes the state if the metadata has changed, which is cheap to find out. Returns the revision. */
  publishChanges(): number {
    const revision = this.#revision;
    const known = this.#published?.state;
    if (known?.revision !== revision || known.verifiesSignatures !== this.#verifiesSignatures) {
      this.publish();
    }
    return revision;
  }

  /** Publishes the state if anything in it has changed, and returns it. */
  publish(): NodeState {
    const { services, urlOfNode } = this.#deps;
    const { access, engine, settings } = services;
    const groups = [METADATA_GROUP, ...(engine.layout?.groups ?? []).map(({ id }) => id)];
    const state: NodeState = {
      revision: this.#revision,
      auth: access.auth,
      verifiesSignatures: this.#verifiesSignatures,
      identity: clusterIdentity(settings),
      directory: services.directory(),
      featureLevel: servedLevel(engine),
      clientUrl: services.clientUrl(),
      leaderUrls: groups.map((group) => [group, urlOfNode(engine.leaderOf(group))]),
    };
    const text = JSON.stringify(state);
    if (text !== this.#published?.text) {
      this.#published = { state, text };
      this.#deps.publish(state);
    }
    return state;
  }

  get #revision(): number {
    return this.#changes() + this.#reloads;
  }

  get #verifiesSignatures(): boolean {
    return this.#deps.services.access.authenticate !== undefined;
  }
}
