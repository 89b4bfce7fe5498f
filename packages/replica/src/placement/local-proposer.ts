/** Submits background commands to a replica on this node, one at a time. */
import { ByteWriter } from "@kqueuey/base";
import type { EngineReply } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import type { Replica } from "../group/replica.ts";

/** Submits one command at a time. It reports no failure, because its caller rereads the state and tries again. */
export class LocalProposer {
  #isBusy = false;

  /** True until the last command has been applied, rejected or lost. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Submits the command that `encode` writes. It is never forwarded to another node. */
  submit(
    replica: Pick<Replica, "submit">,
    encode: (writer: ByteWriter) => void,
    applied?: () => void,
  ): void {
    const writer = new ByteWriter();
    encode(writer);
    this.#isBusy = true;
    const reply = (result: EngineReply): void => {
      this.#isBusy = false;
      if (result.kind === "outcome" && result.outcome.kind === "done") applied?.();
    };
    const ticket: Ticket = { reply, cancelled: false, origin: 0, receive: 0 };
    replica.submit(ticket, { kind: "command", command: writer.take() });
  }
}
