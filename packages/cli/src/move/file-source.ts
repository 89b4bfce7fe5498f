/**
 * A file as the source of a move. The file is never changed. Instead, a *position file* next to it records how many of
 * its bytes have been moved, with their hash. If the file no longer starts with those bytes, all of it counts as new.
 */
import { createHash, type Hash, randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, rename, writeFile } from "node:fs/promises";
import { RELAXED_LIMITS } from "@kqueuey/contract";
import { UsageError } from "../args/usage-error.ts";
import { LINE_BYTES_MAX, LINE_FEED, parseLine } from "./file-format.ts";
import type { MovedMessage } from "./message.ts";
import { type MessageFile, openMessageFile, readAt, refuseUtf16 } from "./message-file.ts";
import {
  describeCounts,
  type ReadOptions,
  type Remainder,
  type SideDeps,
  type Source,
} from "./sides.ts";

/** A place between two lines. */
interface Position {
  readonly offset: number;
  /** The number of line feeds before it. */
  readonly lines: number;
  /** The hash of the bytes before it. */
  readonly hash: Hash;
}

interface Page {
  readonly messages: readonly MovedMessage[];
  readonly end: Position;
}

const CHUNK_BYTES = 262_144;
/** The id, the offset, the number of lines and the hash. */
const POSITION_FILE = /^([\w-]{36}) (\d+) (\d+) (\w{64})\n$/;

/** Takes the messages of a file. */
export class FileSource implements Source {
  readonly identity: string;
  readonly traits: undefined;
  readonly #file: MessageFile;
  readonly #positionPath: string;
  readonly #deps: SideDeps;
  /** Part of the keys of lines that have none, so that equal lines of other files are not taken for duplicates. */
  #id: string = randomUUID();
  #position: Position = { offset: 0, lines: 0, hash: createHash("sha256") };
  #lastRead: Page | undefined;
  #remaining = 0;

  private constructor(file: MessageFile, deps: SideDeps) {
    this.identity = file.identity;
    this.#file = file;
    this.#positionPath = `${file.path}.moved`;
    this.#deps = deps;
  }

  static async open(path: string, deps: SideDeps): Promise<FileSource> {
    const source = new FileSource(await openMessageFile(path, "r", deps), deps);
    await source.#loadPosition();
    return source;
  }

  async *scan(): AsyncIterable<readonly MovedMessage[]> {
    const options = { limit: RELAXED_LIMITS.batchEntries.max, onlyDue: false };
    let page = await this.#readPage(this.#position, options);
    while (page.messages.length > 0) {
      this.#remaining += page.messages.length;
      yield page.messages;
      page = await this.#readPage(page.end, options);
    }
  }

  async remainder(): Promise<Remainder> {
    const next = await this.#readPage(this.#position, { limit: 1, onlyDue: false });
    const messages = next.messages.length === 0 ? 0 : Math.max(1, this.#remaining);
    return { messages, isFinal: messages === 0, parts: describeCounts({ unsent: messages }) };
  }

  start(): Promise<void> {
    return this.#savePosition();
  }

  async read(options: ReadOptions): Promise<readonly MovedMessage[]> {
    const { handle, path } = this.#file;
    if ((await handle.stat()).size < this.#position.offset)
      throw new UsageError(`${path} was truncated during the move: run the command again`);
    this.#lastRead = await this.#readPage(this.#position, options);
    return this.#lastRead.messages;
  }

  async remove(): Promise<void> {
    if (this.#lastRead === undefined) return;
    this.#position = this.#lastRead.end;
    this.#remaining -= this.#lastRead.messages.length;
    await this.#savePosition();
  }

  stop(): Promise<void> {
    return Promise.resolve();
  }

  async #readPage(from: Position, { limit, onlyDue }: ReadOptions): Promise<Page> {
    const messages: MovedMessage[] = [];
    const end = { ...from, hash: from.hash.copy() };
    let rest = await this.#readLines(end);
    while (rest.length > 0 && messages.length < limit) {
      const lineFeed = rest.indexOf(LINE_FEED);
      const line = lineFeed < 0 ? rest : rest.subarray(0, lineFeed + 1);
      if (line.some((byte) => byte > 32)) {
        const defaultKey = (): string =>
          `${this.#id}-${end.hash.copy().update(line).digest("base64url")}`;
        const label = `line ${end.lines + 1} of ${this.#file.path}`;
        const message = parseLine(line, label, defaultKey);
        if (onlyDue && message.dueAtMs !== undefined && message.hasRelativeDelay !== true) break;
        messages.push(message);
      }
      end.hash.update(line);
      end.offset += line.length;
      if (lineFeed >= 0) end.lines += 1;
      rest = rest.subarray(line.length);
      if (rest.length === 0 && messages.length === 0) rest = await this.#readLines(end);
    }
    return { messages, end };
  }

  /** Reads some whole lines. While the move follows the file, a line without its line feed is still being written. */
  async #readLines({ offset, lines }: Position): Promise<Buffer> {
    for (let length = CHUNK_BYTES; length <= LINE_BYTES_MAX; length *= 2) {
      const bytes = await readAt(this.#file, offset, length);
      // A followed file may have been empty when it was opened, so its encoding is checked here.
      if (offset === 0) await refuseUtf16(this.#file);
      const isAtEnd = bytes.length < length;
      if (isAtEnd && !this.#deps.follows) return bytes;
      const end = bytes.lastIndexOf(LINE_FEED) + 1;
      if (end > 0 || isAtEnd) return bytes.subarray(0, end);
    }
    throw new UsageError(`line ${lines + 1} of ${this.#file.path} is too long for a message`);
  }

  async #loadPosition(): Promise<void> {
    const path = this.#positionPath;
    if (!existsSync(path)) return;
    const [, id, bytes, lines, digest] = POSITION_FILE.exec(await readFile(path, "utf8")) ?? [];
    if (id === undefined)
      throw new UsageError(`${path} is not the position file of a move: delete or rename it`);
    const offset = Math.min(Number(bytes), (await this.#file.handle.stat()).size);
    const hash = createHash("sha256");
    for (let at = 0; at < offset; at += CHUNK_BYTES)
      hash.update(await readAt(this.#file, at, Math.min(CHUNK_BYTES, offset - at)));
    if (hash.copy().digest("hex") !== digest) {
      this.#deps.notify(
        `${this.#file.path} has changed since its last move, so all of it is moved`,
      );
      return;
    }
    this.#id = id;
    this.#position = { offset, lines: Number(lines), hash };
    if (offset > 0)
      this.#deps.notify(`skipping the lines that were moved before. To start over, delete ${path}`);
  }

  async #savePosition(): Promise<void> {
    const { offset, lines, hash } = this.#position;
    const temporary = `${this.#positionPath}.new`;
    await writeFile(temporary, `${this.#id} ${offset} ${lines} ${hash.copy().digest("hex")}\n`, {
      flush: true,
    });
    await rename(temporary, this.#positionPath);
  }
}
