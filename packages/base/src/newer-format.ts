/**
 * Describes data written in a newer format than this version can read. Such data is not corrupt: the code that finds it
 * reports the required version and modifies nothing, so the newer version finds its data intact. All formats use this
 * one type, from the decoder to the error message that the process exits with.
 */
export interface NewerFormat {
  /** The affected data, as shown to the operator: "the log", "entry 17 of group 0". */
  readonly what: string;
  /** The format version of the data, and the newest version that this program supports. */
  readonly found: number;
  readonly supported: number;
}

/** Formats the error message for data in a newer format. */
export function describeNewer({ what, found, supported }: NewerFormat): string {
  return `${what} needs format ${found}, but this version reads only up to ${supported}: run a newer version of KQueuey (nothing was changed)`;
}
