/**
 * Observes the migration of old data. The auditor models every feature level, so it would accept a cluster that went
 * on serving at its old level. This check rejects that: once the nodes have restarted, no leader may propose a client's
 * command before its group has the lowest served level, and every group must reach that level.
 */
import type { GroupId } from "@kqueuey/base";
import { LEVEL_MIN } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import { readEntry } from "./auditor/entry-reader.ts";
import { unfinished, type Violation } from "./checkers/checker.ts";
import { ViolationList } from "./checkers/violation-list.ts";
import { GROUP, type SimCluster } from "./cluster/cluster.ts";
import { DEAD_MEMBER_MIGRATION, migrationFrom } from "./report/mix.ts";

/** Follows each group from its old level to the lowest served level. Create it just before the old nodes stop. */
export class MigrationAudit {
  /** The rows of the campaign's mix that this migration has reached. */
  readonly features: string[] = [];
  readonly #violations = new ViolationList("run", "old data is migrated before it is served");
  readonly #cluster: SimCluster;
  readonly #oldLevel: number;
  /** For each group that awaits its migration, the last term of the old nodes. */
  readonly #oldTerms = new Map<GroupId, number>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#oldLevel = Math.max(...cluster.views().map(({ replica }) => replica.machine.level));
    for (const group of cluster.activeGroups) {
      const terms = cluster.views(group).map(({ replica }) => replica.role.term);
      this.#oldTerms.set(group, Math.max(...terms));
    }
    cluster.commitListeners.add((group, entry) => this.#onCommit(group, entry));
  }

  /** Ends the run and returns its violations. */
  end(): readonly Violation[] {
    for (const group of this.#cluster.activeGroups) {
      const level = this.#levelOf(group) ?? LEVEL_MIN;
      if (level < LEVEL_MIN)
        this.#violations.report(unfinished(`group ${group} is still at level ${level}`));
    }
    return this.#violations.list;
  }

  #onCommit(group: GroupId, entry: Entry): void {
    const oldTerm = this.#oldTerms.get(group);
    if (oldTerm === undefined || entry.term <= oldTerm) return;
    const isMigrated = (this.#levelOf(group) ?? 0) >= LEVEL_MIN;
    const read = entry.kind === "commands" ? readEntry(entry.data) : "";
    const commands = typeof read === "string" ? [] : read.commands;
    const raisedAt = commands.findIndex(({ kind }) => kind === "raiseLevel");
    const before = isMigrated ? commands.slice(0, Math.max(0, raisedAt)) : commands;
    const served = before.find(({ requestKey }) => requestKey !== undefined);
    if (served !== undefined) {
      this.#violations.report(
        `group ${group} applied a client's ${served.kind} at its old level, in entry ${entry.index}`,
      );
    }
    if (isMigrated) this.#onMigrated(group);
  }

  #onMigrated(group: GroupId): void {
    const cluster = this.#cluster;
    this.#oldTerms.delete(group);
    if (group !== GROUP) return;
    this.features.push(migrationFrom(this.#oldLevel));
    if (!cluster.ids.every((id) => cluster.isUp(id))) this.features.push(DEAD_MEMBER_MIGRATION);
  }

  #levelOf(group: GroupId): number | undefined {
    return this.#cluster.leadingReplica(group)?.machine.level;
  }
}
