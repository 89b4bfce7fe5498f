/** Submits background commands to a replica on this node, one at a time. */
import { ByteWriter } from "@kqueuey/base";
import type { Ticket } from "../api/ticket.ts";
import type { Replica } from "../replica.ts";

/** Submits one command at a time. It ignores the outcome, because its caller rereads the state and tries again. */
export class LocalProposer {
  #isBusy = false;

  /** True until the last command has been applied, rejected or lost. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Submits the command that `encode` writes. It is never forwarded to another node. */
  submit(replica: Pick<Replica, "submit">, encode: (writer: ByteWriter) => void): void {
    const writer = new ByteWriter();
    encode(writer);
    this.#isBusy = true;
    const reply = (): void => {
      this.#isBusy = false;
    };
    const ticket: Ticket = { reply, cancelled: false, origin: 0, receive: 0 };
    replica.submit(ticket, { kind: "command", command: writer.take() });
  }
}
