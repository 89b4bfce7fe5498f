/**
 * A file as the source of a move. The file is never changed. Instead, its position file records what has been moved.
 *
 * The lines of each batch are recorded as *pending* before they are sent. After a failure, the next move recognises
 * them by their fingerprints, so the user can correct or delete a rejected line without duplicating its neighbours.
 * Other programs may append to the file during the move. Any other change stops the move with an error.
 */
import { errorMessage, KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import { isBlankLine } from "../args/input/json-message.ts";
import { parseMessageLine } from "../args/input/message-line.ts";
import { UsageError } from "../args/usage-error.ts";
import { movedMessageOf } from "./file-format.ts";
import { findResumption } from "./file-resumption.ts";
import { LineCursor } from "./line-cursor.ts";
import { fingerprintOf, LineKeys } from "./line-keys.ts";
import type { MovedMessage } from "./message.ts";
import { type MessageFile, openMessageFile, pathStateOf } from "./message-file.ts";
import {
  extendSample,
  type FileProgress,
  newProgress,
  type PendingLine,
  readPositionFile,
  writePositionFile,
} from "./position-file.ts";
import {
  describeCounts,
  type ReadOptions,
  type Remainder,
  type SideDeps,
  type Source,
  type Target,
} from "./sides.ts";

/** The result of one read. */
interface Page {
  readonly end: LineCursor;
  /** Every line of the page, including those that an earlier move has stored. */
  readonly lines: Map<MovedMessage, PendingLine>;
  /** The lines that must be sent. */
  readonly messages: MovedMessage[];
  /** The pending lines of an earlier move that have not been found up to `end`. */
  readonly unmatched: PendingLine[];
  isAtEnd: boolean;
}

/** Takes the messages of a file. */
export class FileSource implements Source {
  readonly identity: string;
  readonly traits: undefined;
  readonly #file: MessageFile;
  readonly #deps: SideDeps;
  #keys = new LineKeys();
  #cursor: LineCursor;
  #progress: FileProgress;
  #otherTargets: readonly FileProgress[] = [];
  #warning: string | undefined;
  #lastRead: Page | undefined;
  #remaining = 0;
  /** The file's change time when all moved lines were last known to be unchanged. */
  #verifiedAtMs = 0;
  /** Whether the path names another file, so that the open one has stopped growing. */
  #isReplaced = false;

  private constructor(file: MessageFile, deps: SideDeps) {
    this.identity = file.identity;
    this.#file = file;
    this.#deps = deps;
    this.#cursor = new LineCursor(file);
    this.#progress = newProgress("", this.#cursor.prefix());
  }

  static async open(path: string, deps: SideDeps): Promise<FileSource> {
    const file = await openMessageFile(path, "r");
    deps.onClose(() => file.handle.close());
    return new FileSource(file, deps);
  }

  async prepare({ identity, stableIdentity = identity }: Target): Promise<void> {
    const { path, handle } = this.#file;
    const { lockPositionFile } = await import("./position-lock.ts");
    await lockPositionFile(path, this.#deps);
    this.#verifiedAtMs = (await handle.stat()).ctimeMs;
    const recorded = await readPositionFile(path);
    const start = await findResumption(this.#file, stableIdentity, recorded);
    this.#otherTargets = recorded.filter(
      ({ target }) => target !== stableIdentity && target !== "",
    );
    this.#cursor = start.cursor;
    this.#progress = start.progress;
    this.#warning = start.warning;
    if (start.notice !== undefined) this.#deps.notify(start.notice);
  }

  async *scan(): AsyncIterable<readonly MovedMessage[]> {
    const options = { limit: RELAXED_LIMITS.batchEntries.max, onlyDue: false };
    let page = await this.#readPage(options);
    while (page.messages.length > 0) {
      this.#remaining += page.messages.length;
      yield page.messages;
      page = await this.#readPage(options, page);
    }
    this.#keys = new LineKeys();
  }

  async remainder(): Promise<Remainder> {
    const { ctimeMs } = await this.#file.handle.stat();
    if (
      ctimeMs !== this.#verifiedAtMs &&
      (await LineCursor.after(this.#file, this.#progress.moved)) === undefined
    )
      throw this.#changedError();
    this.#verifiedAtMs = ctimeMs;
    const next = await this.#readNext({ limit: 1, onlyDue: false });
    const unsent = next.messages.length === 0 ? 0 : Math.max(1, this.#remaining);
    const rest = unsent === 0 ? await next.end.peek(1, false) : [];
    const incomplete = rest.filter((line) => !isBlankLine(line)).length;
    const messages = unsent + incomplete;
    const parts = describeCounts({ unsent, "incomplete line": incomplete });
    return { messages, isFinal: messages === 0, parts, warning: this.#warning };
  }

  start(): Promise<void> {
    return this.#save({});
  }

  async read(options: ReadOptions): Promise<readonly MovedMessage[]> {
    const page = await this.#readNext(options);
    const { end, lines, messages, unmatched } = page;
    const { sent, pending } = this.#progress;
    this.#lastRead = page;
    if (messages.length > 0)
      await this.#save({
        sent: end.offset > sent.offset ? end.prefix() : sent,
        pending: [...lines.values(), ...unmatched],
      });
    else if (page.isAtEnd && pending.length > 0) await this.remove();
    return messages;
  }

  async remove(): Promise<void> {
    if (this.#lastRead === undefined) return;
    const { end, lines, messages, unmatched, isAtEnd } = this.#lastRead;
    this.#cursor = end;
    this.#remaining -= messages.length;
    const fingerprints = Array.from(lines.values(), ({ fingerprint }) => fingerprint);
    await this.#save({
      moved: end.prefix(),
      sample: extendSample(this.#progress.sample, fingerprints),
      // A pending line that is nowhere in the file was deleted, and must not match a line that is appended later.
      pending: isAtEnd ? [] : unmatched,
    });
  }

  removeSome(stored: readonly MovedMessage[]): Promise<void> {
    for (const message of stored) {
      const line = this.#lastRead?.lines.get(message);
      if (line !== undefined) line.isStored = true;
    }
    this.#remaining -= stored.length;
    return this.#save({});
  }

  stop(): Promise<void> {
    return Promise.resolve();
  }

  /** Reads the page at the cursor. A rotated file is read to its end first, because the next move cannot find it. */
  async #readNext(options: ReadOptions): Promise<Page> {
    this.#isReplaced = (await pathStateOf(this.#file)) === "replaced";
    // The check follows the read so that it misses no change, and it explains a read that began within a line.
    const page = await this.#readPage(options).finally(async () => {
      if (!(await this.#cursor.isInPlace())) throw this.#changedError();
    });
    if (!this.#isReplaced || !page.isAtEnd) return page;
    throw new UsageError(
      `${this.#file.path} was rotated or replaced during the move. All lines of the old file have been moved: run the command again for the new one`,
    );
  }

  async #readPage({ limit, onlyDue }: ReadOptions, previous?: Page): Promise<Page> {
    const end = (previous?.end ?? this.#cursor).copy();
    const unmatched = [...(previous?.unmatched ?? this.#progress.pending)];
    const page: Page = { end, lines: new Map(), messages: [], unmatched, isAtEnd: false };
    while (page.messages.length === 0 && !page.isAtEnd) {
      const lines = await end.peek(limit, this.#deps.follows && !this.#isReplaced);
      page.isAtEnd = lines.length === 0;
      for (const line of lines) {
        if (!isBlankLine(line) && !this.#addLine(page, line, onlyDue)) return page;
        end.advance(line);
      }
    }
    return page;
  }

  /** Adds the line at the end of a page. Returns false if the line must wait until it is due. */
  #addLine({ end, lines, messages, unmatched }: Page, bytes: Buffer, onlyDue: boolean): boolean {
    const label = `line ${end.lines + 1} of ${this.#file.path}`;
    const { id, orderSource } = this.#progress;
    try {
      const line = parseMessageLine(bytes);
      const fingerprint = fingerprintOf(line);
      const at = unmatched.findIndex((each) => each.fingerprint === fingerprint);
      const ownKey = this.#keys.keyOf(line, fingerprint);
      const pending = (at < 0 ? undefined : unmatched[at]) ?? {
        fingerprint,
        key: ownKey ?? `${id}-${end.digestWith(bytes)}`,
        isStored: false,
      };
      const order = { source: orderSource, sequence: end.offset };
      const message = movedMessageOf(line, { label, key: pending.key, order });
      if (onlyDue && message.dueAtMs !== undefined && message.hasRelativeDelay !== true)
        return false;
      if (at >= 0) unmatched.splice(at, 1);
      lines.set(message, pending);
      if (!pending.isStored) messages.push(message);
      return true;
    } catch (error) {
      throw new KQueueyError("INVALID_MESSAGE", `${label}: ${errorMessage(error)}`);
    }
  }

  #save(changes: Partial<FileProgress>): Promise<void> {
    this.#progress = { ...this.#progress, ...changes };
    return writePositionFile(this.#file.path, [this.#progress, ...this.#otherTargets]);
  }

  #changedError(): UsageError {
    return new UsageError(
      `${this.#file.path} was truncated or edited during the move, which had reached line ${this.#cursor.lines}: check which lines the target lacks, and run the command again`,
    );
  }
}
