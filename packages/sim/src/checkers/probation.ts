/**
 * Checks that a node with lost or stale state is not trusted. Such a node is in probation: it does not campaign, vote
 * or lead. It leaves probation only with a new incarnation, a number that distinguishes it from its former self in the
 * membership. Also checks that no node votes twice in a term.
 */
import type { NodeId } from "@kqueuey/base";
import type { Violation } from "./checker.ts";
import type { StatusCheck, StatusSample } from "./status-sampler.ts";
import { ViolationList } from "./violation-list.ts";

interface NodeRecord {
  process: number;
  term: number;
  vote: number;
  /** The last durable vote and its term, which any later process on the node must remember. */
  kept: { readonly term: number; readonly vote: number };
  incarnation: number;
  /** The highest incarnation that the node has ever used. */
  highest: number;
  isInProbation: boolean;
  /** The highest durable index of the node's log. */
  durable: number;
  /** The node restarted with an older term or a shorter log. Its disk is stale, so it cannot remember its votes. */
  isRolledBack: boolean;
}

/** Tracks each node's votes, incarnation and probation across restarts. */
export class Probation implements StatusCheck {
  readonly name = "probation";
  readonly promise = "a node with lost state neither votes nor leads until it is readmitted";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #records = new Map<NodeId, NodeRecord>();

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  checkSample({ id, process, status }: StatusSample): void {
    const { term, vote, incarnation, probation } = status;
    if (probation && status.role !== "follower") {
      this.#violations.report(`node ${id} is ${status.role} of term ${term} while in probation`);
    }
    const known = this.#records.get(id);
    if (known === undefined) {
      const { durable } = status;
      const kept = status.voteIsDurable ? { term, vote } : { term: 0, vote: 0 };
      const first = { process, term, vote, kept, incarnation, highest: incarnation, durable };
      this.#records.set(id, { isInProbation: probation, isRolledBack: false, ...first });
      return;
    }
    const hasOldDisk =
      process !== known.process && (term < known.term || status.bootLastIndex < known.durable);
    if (!hasOldDisk) this.#checkVote(known, { id, process, status });
    // If a new process has a different incarnation, it was started on an old disk image. It cannot know the
    // incarnations that were used since.
    const isOldDisk = process !== known.process && incarnation !== known.incarnation;
    if (known.isInProbation && !probation && incarnation <= known.highest && !isOldDisk) {
      this.#violations.report(
        `node ${id} left probation with incarnation ${incarnation}, but it had already used ${known.highest}`,
      );
    }
    const isRolledBack = known.incarnation === incarnation && (known.isRolledBack || hasOldDisk);
    const highest = Math.max(known.highest, incarnation);
    const { durable } = status;
    const kept = status.voteIsDurable ? { term, vote } : known.kept;
    this.#records.set(id, {
      process,
      term,
      vote,
      kept,
      incarnation,
      highest,
      isInProbation: probation,
      durable,
      isRolledBack,
    });
  }

  #checkVote(known: NodeRecord, { id, process, status }: StatusSample): void {
    const { term, vote, incarnation, probation } = status;
    // A new process knows only the durable vote, and a new term starts without a vote.
    const last = process === known.process ? known : known.kept;
    const before = last.term === term ? last.vote : 0;
    if (probation && process === known.process && vote !== before) {
      this.#violations.report(`node ${id} voted for ${vote} in term ${term} while in probation`);
    }
    if (known.incarnation !== incarnation || known.isRolledBack) return;
    if (before === 0 || vote === before) return;
    this.#violations.report(
      `node ${id} voted for ${before} in term ${term}, but its vote is now ${vote}`,
    );
  }
}
