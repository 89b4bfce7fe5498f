/**
 * The operator's membership operations on a running cluster: list, invite, replace, remove and drain nodes, transfer
 * leadership, and raise the feature level.
 */
import { nodeId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { DRAINED, LEAVING, METADATA_GROUP } from "@kqueuey/replica";
import { zoneOf } from "../broker/settings/zone-settings.ts";
import type { AdmissionsDeps } from "./admissions.ts";
import { Admissions } from "./admissions.ts";
import type { LevelView } from "./feature-level.ts";
import { raiseLevel, viewLevel } from "./feature-level.ts";
import { groupZoneRisk, requireMetadataVoter, withJoiningRoles } from "./group-members.ts";
import { Invitations } from "./invitations.ts";
import { MemberChanges } from "./member-changes.ts";
import { Removals } from "./removals.ts";
import type { MemberView } from "./roster.ts";
import { Roster } from "./roster.ts";
import { SerialQueue } from "./serial-queue.ts";
import { zoneRisk } from "./zones.ts";

/** Dependencies of `Members`. */
export type MembersDeps = Omit<AdmissionsDeps, "changes" | "roster" | "invitations">;

/** Implements the membership operations. Changes must be made on the leader. */
export class Members {
  readonly admissions: Admissions;
  readonly removals: Removals;
  readonly #deps: MembersDeps;
  readonly #roster: Roster;
  readonly #changes: MemberChanges;
  readonly #invitations: Invitations;
  /** Serialises drains. Two concurrent drains would each count on the other node to keep serving clients. */
  readonly #drains = new SerialQueue();

  constructor(deps: MembersDeps) {
    this.#deps = deps;
    this.#changes = new MemberChanges(deps.engine);
    this.#invitations = new Invitations(deps);
    this.#roster = new Roster(deps, this.#changes);
    const shared = {
      changes: this.#changes,
      roster: this.#roster,
      invitations: this.#invitations,
      ...deps,
    };
    this.removals = new Removals(shared);
    this.admissions = new Admissions(shared, this.removals);
  }

  get isLeader(): boolean {
    return this.#changes.status().role === "leader";
  }

  /** Waits until a newly elected leader has applied its predecessor's last changes, such as an invitation. */
  async catchUp(): Promise<void> {
    const { engine, settings } = this.#deps;
    if (engine.replica(METADATA_GROUP)?.isServing !== true) await settings.requireCurrent();
  }

  list(): readonly MemberView[] {
    return withJoiningRoles(this.#roster.list(), this.#invitations.redeemed, this.#deps.engine);
  }

  /** Returns a warning if the cluster, or one of its data groups, would not survive the loss of one zone. */
  risk(): string | undefined {
    const { engine, settings } = this.#deps;
    const voters = this.#roster.voters();
    const risk = zoneRisk(voters.map((id) => ({ id, zone: zoneOf(settings, id) })));
    return risk ?? (engine.layout && groupZoneRisk(engine.layout, (id) => zoneOf(settings, id)));
  }

  level(): LevelView {
    return viewLevel(this.#deps.engine);
  }

  upgrade(): Promise<LevelView> {
    return raiseLevel(this.#deps.engine);
  }

  /** Transfers leadership to the given node. */
  async transfer(id: number): Promise<void> {
    this.#roster.requireMember(id);
    if (this.#deps.settings.get(DRAINED + id) !== undefined) {
      const why = `node ${id} is drained and would give up leadership again`;
      throw new KQueueyError(
        "UNSAFE",
        `${why}: undo the drain with kqueuey cluster drain ${id} --undo`,
      );
    }
    requireMetadataVoter(id, this.#roster.voters());
    await this.#changes.transfer(nodeId(id));
  }

  /** Drains a node, which keeps clients and leadership away from it, or undoes the drain and any pending removal. */
  drain(id: number, isDrained: boolean): Promise<void> {
    return this.#drains.run(() => this.#drain(id, isDrained));
  }

  async #drain(id: number, isDrained: boolean): Promise<void> {
    this.#roster.requireMember(id);
    const { settings } = this.#deps;
    if (!isDrained) {
      await settings.delete(DRAINED + id);
      if (this.#roster.isLeaving(id)) await settings.delete(LEAVING + id);
      return;
    }
    if (this.#roster.serving().every((each) => each.id === id)) {
      const why = `no other node could serve clients while node ${id} is drained`;
      throw new KQueueyError("UNSAFE", `${why}: first bring another node back or undo its drain`);
    }
    await settings.put(DRAINED + id, "yes");
  }
}
