/**
 * The page column that records the last receiver of each message, in queues with history. A checkpoint stores it after
 * the page's messages, as one item for each live message whose receiver differs from that of the previous message.
 *
 *     u16 position · u8 number of times, or 0 without a receiver · [text worker · u48 wall-clock time · [u48 end]]
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";

/** The worker and the time of a receive. All messages of the receive share one object. */
export interface Receiver {
  readonly worker: string;
  readonly wallMs: number;
  /** When a postponement or an interruption ended the run, from feature level 10. Such an object is not shared. */
  readonly endedAtMs?: number;
}

interface ReceiverPage {
  readonly rowCount: number;
  readonly leasePositions: readonly number[] | undefined;
  readonly used: number;
  receivers: (Receiver | undefined)[] | undefined;
  leaseRow(position: number): number;
  /** It is 0 for a deleted message. */
  state(position: number): number;
}

/** Returns the column of a page, and creates it if necessary. */
export function receiversOf(page: ReceiverPage): (Receiver | undefined)[] {
  page.receivers ??= new Array<Receiver | undefined>(
    page.leasePositions?.length ?? page.rowCount,
  ).fill(undefined);
  return page.receivers;
}

/** Appends the column. It writes nothing if no live message has a receiver. */
export function encodeReceivers(writer: ByteWriter, page: ReceiverPage): void {
  let last: Receiver | undefined;
  for (let position = 0; position < page.used && page.receivers !== undefined; position++) {
    const receiver = page.receivers[page.leaseRow(position)];
    if (page.state(position) === 0 || isSame(receiver, last)) continue;
    last = receiver;
    writer.u16(position);
    writer.u8(Number(receiver !== undefined) + Number(receiver?.endedAtMs !== undefined));
    if (receiver === undefined) continue;
    writer.text(receiver.worker);
    writer.u48(receiver.wallMs);
    if (receiver.endedAtMs !== undefined) writer.u48(receiver.endedAtMs);
  }
}

/** Reads the column from the rest of a page's unit, while the page is dense. Invalid fields fail the reader. */
export function decodeReceivers(reader: ByteReader, page: ReceiverPage): void {
  for (let least = 0; reader.remaining > 0;) {
    const position = reader.u16();
    const receiver = readReceiver(reader);
    const isLive = position >= least && position < page.used && page.state(position) !== 0;
    if (!isLive || isSame(receiver, page.receivers?.[position])) reader.fail();
    receiversOf(page).fill(receiver, position, page.used);
    least = position + 1;
  }
}

function readReceiver(reader: ByteReader): Receiver | undefined {
  const times = reader.u8();
  if (times > 2) reader.fail();
  if (times === 0) return undefined;
  const receiver = { worker: reader.text(), wallMs: reader.u48() };
  return times === 1 ? receiver : { endedAtMs: reader.u48(), ...receiver };
}

function isSame(one: Receiver | undefined, other: Receiver | undefined): boolean {
  return (
    one?.wallMs === other?.wallMs &&
    one?.worker === other?.worker &&
    one?.endedAtMs === other?.endedAtMs
  );
}
