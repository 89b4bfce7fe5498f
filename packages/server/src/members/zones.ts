/**
 * Records each node's zone (its failure domain: a machine, rack or data centre) in the replicated settings, and warns
 * if one zone holds too many voters. Every node registers its own zone.
 */
import type { NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { ClusterSettings } from "../broker/settings/cluster-settings.ts";
import { deleteZone, putZone, zoneOf } from "../broker/settings/zone-settings.ts";
import type { Logger } from "../observe/log.ts";

/** A node and its zone. */
export interface NodeZone {
  readonly id: number;
  /** Empty if the node has no zone. */
  readonly zone: string;
}

/** Returns a warning if the loss of one zone would leave the voters without a quorum. `subject` names their group. */
export function zoneRisk(voters: readonly NodeZone[], subject = "the cluster"): string | undefined {
  // Fewer than three voters tolerate no failure, whatever their zones.
  if (voters.length < 3) return undefined;
  const mayFail = Math.floor((voters.length - 1) / 2);
  for (const zone of new Set(voters.map((voter) => voter.zone))) {
    const count = voters.filter((voter) => voter.zone === zone).length;
    if (zone === "" || count <= mayFail) continue;
    return `${count} of ${voters.length} voters are in zone ${zone}: if it fails, ${subject} loses its quorum until the zone recovers`;
  }
  return undefined;
}

/** Dependencies of `ZoneRegistrar`. */
export interface ZoneRegistrarDeps {
  readonly engine: Pick<NodeEngine, "phase" | "replica">;
  readonly settings: ClusterSettings;
  readonly logger: Logger;
}

/** Keeps this node's registered zone equal to its configured zone. */
export class ZoneRegistrar {
  readonly #own: NodeZone;
  readonly #deps: ZoneRegistrarDeps;
  #isRegistering = false;

  constructor(
    own: { readonly id: number; readonly zone: string | undefined },
    deps: ZoneRegistrarDeps,
  ) {
    this.#own = { id: own.id, zone: own.zone ?? "" };
    this.#deps = deps;
  }

  /** Registers the zone if it differs and the cluster can accept it. Call it periodically. */
  check(): void {
    const { engine, settings } = this.#deps;
    const replica = engine.replica(METADATA_GROUP);
    if (this.#isRegistering || engine.phase !== "running" || replica === undefined) return;
    const { leader, membership } = replica.raft.status();
    if (leader === undefined) return;
    if (!membership.members.some(({ id }) => id === this.#own.id)) return;
    if (zoneOf(settings, this.#own.id) === this.#own.zone) return;
    this.#isRegistering = true;
    void this.#register().finally(() => {
      this.#isRegistering = false;
    });
  }

  async #register(): Promise<void> {
    const { engine, logger, settings } = this.#deps;
    const { id, zone } = this.#own;
    try {
      if (zone === "") await deleteZone(settings, id);
      else await putZone(settings, id, zone);
    } catch {
      // There is no leader. The next check retries.
      return;
    }
    const members = engine.replica(METADATA_GROUP)?.raft.status().membership.members ?? [];
    const risk = zoneRisk(
      members
        .filter(({ role }) => role !== "learner")
        .map((member) => ({ ...member, zone: zoneOf(settings, member.id) })),
    );
    if (risk === undefined) logger.info("zone.registered", { zone });
    else logger.warn("zone.registered", { zone, risk });
  }
}
