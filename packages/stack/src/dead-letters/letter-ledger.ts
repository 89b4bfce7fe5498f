/**
 * The application's own record of where each of its messages is, and whose dead letter it is. The record follows from
 * what the application has done, and never from what the cluster says about a message.
 */

/** The queue to which dead letters belong. A queue that is created again under the same name is another owner. */
export interface Owner {
  readonly name: string;
  isDeleted: boolean;
  /** True if the letters are copies that a subscription could not deliver, and have never been in the queue. */
  readonly isOfCopies?: true;
}

/** One stay of a message in one queue. A message that is redriven and fails again has a new stay. */
export interface Stay {
  /** The text by which the message is recognised in any queue. */
  readonly label: string;
  readonly queue: string;
  /** Undefined for a live message. */
  readonly owner: Owner | undefined;
}

/** Returns the label in a message's body, which may be inside an SNS envelope. */
export function labelIn(text: string | undefined): string {
  return /letter-\d+/.exec(text ?? "")?.[0] ?? `the unknown body "${text}"`;
}

/** The current stay of every message that has not been deleted. */
export class LetterLedger {
  readonly #stays = new Map<string, Stay>();
  #labels = 0;

  /** Records a new message, and returns its label. */
  add(queue: string, owner?: Owner): string {
    this.#labels += 1;
    const label = `letter-${this.#labels}`;
    this.#stays.set(label, { label, queue, owner });
    return label;
  }

  /** Ends a stay and begins the next one. */
  move({ label }: Stay, queue: string, owner?: Owner): void {
    this.#stays.set(label, { label, queue, owner });
  }

  remove({ label }: Stay): void {
    this.#stays.delete(label);
  }

  find(label: string): Stay | undefined {
    return this.#stays.get(label);
  }

  isCurrent(stay: Stay): boolean {
    return this.#stays.get(stay.label) === stay;
  }

  in(queue: string): Stay[] {
    return [...this.#stays.values()].filter((each) => each.queue === queue);
  }
}
