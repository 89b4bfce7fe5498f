/**
 * Completes the replacement or removal of a healthy node: the leader removes every leaving node once its replicas have
 * moved. The replicated settings record what is pending, so a new leader continues where the previous one stopped.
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
      const replaced = await this.#members.removals.advance();
      if (replaced !== undefined) this.#logger.info("replacement.finished", { replaced });
    } catch (error) {
      const why = errorMessage(error);
      if (why !== this.#lastFailure) this.#logger.warn("replacement.delayed", { why });
      this.#lastFailure = why;
    } finally {
      this.#isRunning = false;
    }
  }
}
