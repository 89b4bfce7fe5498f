/**
 * In which zone each node stands: a machine, a rack or a data centre that fails as a whole. Every node says it itself;
 * the log has it from level 2 on, since programs of before would show it as a queue.
 */
import type { NodeEngine } from "@kqueuey/replica";
import type { ClusterSettings } from "../broker/cluster-settings.ts";
import { CATALOGUE } from "../broker/queue-directory.ts";
import type { Logger } from "../observe/log.ts";

/** Settings of this name and a node's id: its zone. */
const ZONES = "zones/";
const LEVEL = 2;

export interface NodeZone {
  readonly id: number;
  /** "" where the node has none. */
  readonly zone: string;
}

export function zoneOf(settings: Pick<ClusterSettings, "get">, id: number): string {
  return settings.get(ZONES + id) ?? "";
}

export function forgetZone(settings: ClusterSettings, id: number): Promise<boolean> {
  return settings.delete(ZONES + id);
}

/** What to know when the cluster would not outlive the loss of one zone; undefined when it would. */
export function zoneRisk(voters: readonly NodeZone[]): string | undefined {
  // Two stand no failure at all, wherever they are.
  if (voters.length < 3) return undefined;
  const mayFail = Math.floor((voters.length - 1) / 2);
  for (const zone of new Set(voters.map((voter) => voter.zone))) {
    const count = voters.filter((voter) => voter.zone === zone).length;
    if (zone === "" || count <= mayFail) continue;
    return `${count} of ${voters.length} voters are in zone ${zone}: if it fails, the cluster stops until it is back`;
  }
  return undefined;
}

export interface OwnZoneParts {
  readonly engine: Pick<NodeEngine, "phase" | "replica">;
  readonly settings: ClusterSettings;
  readonly logger: Logger;
}

/** Has the cluster know the zone of this node's configuration. */
export class OwnZone {
  readonly #own: NodeZone;
  readonly #parts: OwnZoneParts;
  #isTelling = false;

  constructor(
    own: { readonly id: number; readonly zone: string | undefined },
    parts: OwnZoneParts,
  ) {
    this.#own = { id: own.id, zone: own.zone ?? "" };
    this.#parts = parts;
  }

  /** To be called now and then. */
  look(): void {
    const { engine, settings } = this.#parts;
    const replica = engine.replica(CATALOGUE);
    if (this.#isTelling || engine.phase !== "running" || replica === undefined) return;
    const { leader, membership } = replica.raft.status();
    if (leader === undefined || replica.machine.level < LEVEL) return;
    if (!membership.members.some(({ id }) => id === this.#own.id)) return;
    if (zoneOf(settings, this.#own.id) === this.#own.zone) return;
    this.#isTelling = true;
    void this.#tell().finally(() => {
      this.#isTelling = false;
    });
  }

  async #tell(): Promise<void> {
    const { engine, logger, settings } = this.#parts;
    const { id, zone } = this.#own;
    try {
      if (zone === "") await forgetZone(settings, id);
      else await settings.put(ZONES + id, zone);
    } catch {
      // Nobody led: the next look tries again.
      return;
    }
    const members = engine.replica(CATALOGUE)?.raft.status().membership.members ?? [];
    const risk = zoneRisk(
      members.map((member) => ({ ...member, zone: zoneOf(settings, member.id) })),
    );
    if (risk === undefined) logger.info("zone.told", { zone });
    else logger.warn("zone.told", { zone, risk });
  }
}
