/**
 * Completes the replacement of a healthy node. The successor joins as an additional member, and the leader removes the
 * old node once the successor votes and is ready. The redeemed invitation is the only record of a pending replacement,
 * so a new leader continues where the previous one stopped. In a cluster with data groups, the leader instead removes
 * every leaving node, replaced or not, once its replicas have moved.
 */
import { errorMessage } from "@kqueuey/contract";
import type { Logger } from "../observe/log.ts";
import type { Members } from "./members.ts";

/** Removes replaced nodes when this node is the leader. */
export class Replacements {
  readonly #members: Members;
  readonly #logger: Pick<Logger, "info" | "warn">;
  #isRunning = false;
  /** The last failure, which is logged only once. */
  #lastFailure = "";

  constructor(members: Members, logger: Pick<Logger, "info" | "warn">) {
    this.#members = members;
    this.#logger = logger;
  }

  /** Takes the next step of one replacement, if one is due. Call it periodically. It never rejects. */
  async check(): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      await this.#step();
    } catch (error) {
      const why = errorMessage(error);
      if (why !== this.#lastFailure) this.#logger.warn("replacement.delayed", { why });
      this.#lastFailure = why;
    } finally {
      this.#isRunning = false;
    }
  }

  async #step(): Promise<void> {
    const members = this.#members;
    const removed = await members.continueRemovals();
    if (removed !== undefined) this.#logger.info("replacement.finished", { replaced: removed });
    const due = members.dueReplacement();
    if (due === undefined) return;
    const { replaced, successor } = due;
    // A leader that removed itself would stop before it had deleted its own settings.
    if (members.list().some(({ id, role }) => id === replaced && role === "leader")) {
      await members.transfer(successor);
      return;
    }
    await members.remove(replaced);
    this.#logger.info("replacement.finished", { replaced, successor });
  }
}
