/** The location of a message body in the log, which the auditor's decoders share. */

/** The text, size and position of a body record in an entry. */
export interface LocatedBody {
  readonly body: string;
  readonly bytes: number;
  readonly offset: number;
}
