/**
 * Simulates the upgrade of a cluster from the lowest served feature level to the highest. The operator restarts
 * the nodes of the previous release one by one, and keeps requesting the new level from the start. The cluster must
 * reject that request until its last member runs the current release.
 */
import { ByteWriter, type GroupId, type NodeId } from "@kqueuey/base";
import { encodeRaiseLevel, LEVEL_MAX, NO_REQUEST_ID } from "@kqueuey/queue";
import type { Violation } from "../checkers/checker.ts";
import { ViolationList } from "../checkers/violation-list.ts";
import { GROUP } from "../cluster/cluster.ts";
import type { UpgradePlan } from "../plan.ts";
import type { NemesisContext } from "./context.ts";

/** How long a node is down while its release is replaced, in ms. */
const RESTART_MS = 50;

/** Runs the upgrade, and checks that no group gets a level that a member cannot read. */
export class LevelUpgrade {
  /** Whether group 0 reached the highest level before the end of the fault phase. */
  wasRaisedUnderFaults = false;
  readonly #violations = new ViolationList(
    "nemesis",
    "nothing is written that a member cannot read",
  );
  readonly #context: NemesisContext;
  readonly #raised = new Set<GroupId>();
  #isPending = false;

  constructor(context: NemesisContext) {
    this.#context = context;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  /** True from `begin` until every group has the highest level. The upgrade continues after the fault phase. */
  get isPending(): boolean {
    return this.#isPending;
  }

  /** Schedules the upgrade. From its start, a node that restarts for any reason runs the current release. */
  begin({ atMs, pauseMs }: UpgradePlan): void {
    const context = this.#context;
    const { cluster } = context;
    this.#isPending = true;
    cluster.commitListeners.add((group) => this.#checkMembers(group));
    const step = (): void => {
      this.#isPending = !cluster.activeGroups.every((group) => this.#hasHighestLevel(group));
      if (!this.#isPending) return;
      if (!this.#hasHighestLevel(GROUP)) this.#requestLevel();
      context.later(pauseMs / 2, () => this.#restartOlderNode());
      context.later(pauseMs, step);
    };
    context.later(atMs, () => {
      context.log(undefined, `the operator begins the upgrade to feature level ${LEVEL_MAX}`);
      cluster.pinnedLevel = undefined;
      step();
    });
  }

  #checkMembers(group: GroupId): void {
    if (this.#raised.has(group) || !this.#hasHighestLevel(group)) return;
    const { cluster, isFinished } = this.#context;
    this.#raised.add(group);
    cluster.log(undefined, `group ${group} has feature level ${LEVEL_MAX}`);
    if (group === GROUP) this.wasRaisedUnderFaults = !isFinished;
    for (const { id } of cluster.leadingReplica(group)?.raft.membership.membership.members ?? []) {
      if (!cluster.hasOlderRelease(id)) continue;
      this.#violations.report(
        `group ${group} has level ${LEVEL_MAX} while node ${id} has an older release`,
      );
    }
  }

  #hasHighestLevel(group: GroupId): boolean {
    return this.#context.cluster.leadingReplica(group)?.machine.level === LEVEL_MAX;
  }

  #requestLevel(): void {
    const { cluster } = this.#context;
    const leader = cluster.leader();
    if (leader === undefined) return;
    const writer = new ByteWriter();
    encodeRaiseLevel(writer, { requestId: NO_REQUEST_ID, level: LEVEL_MAX });
    const request = { kind: "command", command: writer.take() } as const;
    cluster.engine(leader)?.call(GROUP, request, () => undefined);
  }

  #restartOlderNode(): void {
    const context = this.#context;
    const { cluster } = context;
    const mayFail = (victim: NodeId): boolean => context.victim({ victim, atMs: 0 }) !== undefined;
    const id = cluster.ids.find((each) => cluster.hasOlderRelease(each) && mayFail(each));
    if (id === undefined) return;
    cluster.crash(id, "process");
    context.fail(id, RESTART_MS, () => context.restart(id));
  }
}
