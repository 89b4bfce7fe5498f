/**
 * Reads and writes the metadata files of a backup repository: the format marker and, for each backup, a summary, the
 * list of chunk files that hold its data, and a recipe that says how to reassemble the backup from those files.
 * `backup-store.ts` describes the layout.
 */
import { createHash } from "node:crypto";
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { DIGEST_BYTES } from "@kqueuey/storage";
import { type BackupStore, ignoreArchived } from "./backup-store.ts";
import type { BackupDamage } from "./damage-scan.ts";

const FORMAT = 1;
const MARKER_FILE = "kqueuey-backups.json";
const CHUNK_ROW_BYTES = 36;
const PART_ROW_BYTES = 12 + DIGEST_BYTES;

/** The content of `backups/ID.json`. Releases up to 1.0.0 did not record the damage or the origin. */
export interface BackupSummary extends BackupDamage {
  readonly id: string;
  readonly madeAt: string;
  readonly clusterId: string;
  /**
   * The cluster's identity and lineage, as found in the backup. Unlike the cluster id, the origin differs between a
   * cluster and one that was restored from it or installed in its place.
   */
  readonly origin?: string;
  /**
   * The node that was backed up. The next backup prefers the same node, because it will then share the most data with
   * this backup.
   */
  readonly node: number;
  readonly queues: number;
  readonly messages: number;
  /** The size of the whole backup. `addedBytes` is the amount that the repository did not already have. */
  readonly bytes: number;
  readonly addedBytes: number;
}

/** A backup with its time according to two clocks, either of which may have been wrong. */
export interface DatedBackup {
  readonly summary: BackupSummary;
  /** The time according to the node. */
  readonly nodeMs: number;
  /** The earlier of `nodeMs` and the time at which the store finished writing the backup. */
  readonly storedMs: number;
}

/** A chunk file, identified by its digest, and its size. */
export interface ChunkFile {
  readonly digest: string;
  readonly length: number;
}

/** A content-defined part of the state: its position in a chunk file, and the digest by which later backups find it. */
export interface Part {
  /** The row of the chunk file in the backup's chunk list. */
  readonly piece: number;
  readonly offset: number;
  readonly length: number;
  readonly digest: Uint8Array;
}

/** The ordered parts of a backup, kept in their encoded form because there are 60,000 per GiB. */
export class PartList {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  get count(): number {
    return Math.floor(this.bytes.length / PART_ROW_BYTES);
  }

  at(row: number): Part {
    const reader = new ByteReader(this.bytes, row * PART_ROW_BYTES);
    const [piece, offset, length] = [reader.u32(), reader.u32(), reader.u32()];
    return { piece, offset, length, digest: reader.raw(DIGEST_BYTES) };
  }
}

/** Appends one part in the encoding that `PartList` reads. */
export function encodePart(writer: ByteWriter, { piece, offset, length, digest }: Part): void {
  writer.u32(piece);
  writer.u32(offset);
  writer.u32(length);
  writer.raw(digest);
}

/** Describes how to reassemble a backup from parts of chunk files. */
export interface Recipe {
  readonly pieces: readonly ChunkFile[];
  readonly parts: PartList;
}

/** Returns the hex SHA-256 of a metadata or chunk file. */
export function digestOf(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

/**
 * Verifies that the store is a backup repository of a supported format. With `create`, an empty store is initialised.
 * The marker is the first file that a lifecycle rule expires, so a repository is also recognised by its chunk files.
 */
export async function openRepository(store: BackupStore, create: boolean): Promise<void> {
  const found = await store.read(MARKER_FILE).catch(ignoreArchived);
  if (found !== undefined) {
    const { format } = parseObject(found);
    if (typeof format === "number" && format > FORMAT) {
      const text = `${store.where} has format ${format}, but this version reads only ${FORMAT}: use a newer kqueuey`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    if (format === FORMAT) return;
    throw new KQueueyError(
      "INVALID_ARGUMENT",
      `${store.where}: ${MARKER_FILE} is corrupt: replace it with the file of the same name from an intact backup repository`,
    );
  }
  const hasChunks = (await store.list("pieces")).some(({ name }) => /^[0-9a-f]{64}$/.test(name));
  if (!create && hasChunks) return;
  if (!create)
    throw new KQueueyError(
      "INVALID_ARGUMENT",
      `${store.where} is not a backup repository: it has no ${MARKER_FILE}, so check the location`,
    );
  if (!hasChunks && !(await store.isEmpty())) {
    const text = `${store.where} is neither empty nor a backup repository: choose an empty directory for backups`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  await store.write(MARKER_FILE, toBytes({ is: "backups of KQueuey clusters", format: FORMAT }));
}

/** Writes a backup's three metadata files. The backup exists once the last one, the summary, is written. */
export async function writeBackup(
  store: BackupStore,
  summary: BackupSummary,
  recipe: Recipe,
): Promise<void> {
  const pieces = encodeChunkList(recipe.pieces);
  const parts = recipe.parts.bytes;
  await store.write(`backups/${summary.id}.pieces`, pieces);
  await store.write(`backups/${summary.id}.recipe`, parts);
  const body = { ...summary, piecesDigest: digestOf(pieces), recipeDigest: digestOf(parts) };
  const digest = digestOf(toBytes(body));
  await store.write(`backups/${summary.id}.json`, toBytes({ ...body, digest }));
}

/** Returns the content of a chunk file, or undefined if the file is missing or does not match its digest. */
export async function readIntactChunk(
  store: BackupStore,
  { digest }: ChunkFile,
): Promise<Uint8Array | undefined> {
  const bytes = await store.read(`pieces/${digest}`);
  return bytes !== undefined && digestOf(bytes) === digest ? bytes : undefined;
}

/** Creates the error for a store whose responses contradict each other. */
export function inconsistentStoreError(store: BackupStore, what: string): KQueueyError {
  const text = `${store.where}: ${what}: check the store and any proxy in front of it, then try again`;
  return new KQueueyError("UNAVAILABLE", text, { details: { place: store.where } });
}

/** Returns the ids of all backups in the repository, including corrupt ones. */
export async function listBackupIds(store: BackupStore): Promise<ReadonlySet<string>> {
  const files = await store.list("backups");
  return new Set(files.flatMap(({ name }) => idOf(name) ?? []));
}

/** Returns the backup id of a summary file name, or undefined for any other file. Every id begins with a year. */
export function idOf(name: string): string | undefined {
  return /^(\d{4}-[\w-]+)\.json$/.exec(name)?.[1];
}

/** Returns the backups with a valid summary, oldest first. `onCorrupt` receives the ids of the others. */
export async function readSummaries(
  store: BackupStore,
  onCorrupt: (id: string) => void = () => undefined,
): Promise<readonly DatedBackup[]> {
  const backups: DatedBackup[] = [];
  const files = await store.list("backups");
  for (const { name, changedAtMs } of files) {
    const id = idOf(name);
    if (id === undefined) continue;
    const bytes = await store.read(`backups/${name}`);
    if (bytes === undefined) {
      // Unless the backup was pruned after the listing, skipping it could make a restore select an older one.
      if (!(await listBackupIds(store)).has(id)) continue;
      throw inconsistentStoreError(store, `backups/${name} is listed but cannot be read`);
    }
    const summary = summaryIn(parseObject(bytes));
    if (summary?.id !== id) {
      onCorrupt(id);
      continue;
    }
    const nodeMs = Date.parse(summary.madeAt);
    backups.push({ summary, nodeMs, storedMs: Math.min(nodeMs, changedAtMs) });
  }
  // An id has only whole seconds, followed by random digits.
  return backups.sort((a, b) => a.nodeMs - b.nodeMs || (a.summary.id < b.summary.id ? -1 : 1));
}

/** Returns the chunk files that a backup needs, or undefined if its chunk list is missing or corrupt. */
export async function readChunkList(
  store: BackupStore,
  id: string,
): Promise<readonly ChunkFile[] | undefined> {
  const bytes = await readVerified(store, id, "pieces");
  if (bytes === undefined) return undefined;
  const reader = new ByteReader(bytes);
  const rows: ChunkFile[] = [];
  while (reader.remaining >= CHUNK_ROW_BYTES) {
    const digest = Buffer.from(reader.raw(32)).toString("hex");
    rows.push({ digest, length: reader.u32() });
  }
  return rows;
}

/** Returns a backup's recipe, or undefined if it is missing or corrupt. */
export async function readRecipe(store: BackupStore, id: string): Promise<Recipe | undefined> {
  const pieces = await readChunkList(store, id);
  const parts = await readVerified(store, id, "recipe");
  return pieces === undefined || parts === undefined
    ? undefined
    : { pieces, parts: new PartList(parts) };
}

async function readVerified(
  store: BackupStore,
  id: string,
  kind: "pieces" | "recipe",
): Promise<Uint8Array | undefined> {
  const summary = await store.read(`backups/${id}.json`);
  const bytes = await store.read(`backups/${id}.${kind}`);
  if (summary === undefined || bytes === undefined) return undefined;
  return parseObject(summary)[`${kind}Digest`] === digestOf(bytes) ? bytes : undefined;
}

function encodeChunkList(rows: readonly ChunkFile[]): Uint8Array {
  const writer = new ByteWriter(rows.length * CHUNK_ROW_BYTES);
  for (const { digest, length } of rows) {
    writer.raw(Buffer.from(digest, "hex"));
    writer.u32(length);
  }
  return writer.take();
}

function summaryIn(found: Readonly<Record<string, unknown>>): BackupSummary | undefined {
  const { digest, ...body } = found;
  if (digest !== digestOf(toBytes(body))) return undefined;
  const { id, madeAt, clusterId, node, queues, messages, bytes, addedBytes } = body;
  if (typeof id !== "string" || typeof madeAt !== "string" || typeof clusterId !== "string") {
    return undefined;
  }
  if (typeof node !== "number" || typeof queues !== "number" || typeof messages !== "number") {
    return undefined;
  }
  if (typeof bytes !== "number" || typeof addedBytes !== "number") return undefined;
  const origin = typeof body["origin"] === "string" && { origin: body["origin"] };
  return {
    id,
    madeAt,
    clusterId,
    ...origin,
    node,
    queues,
    messages,
    bytes,
    addedBytes,
    ...damageIn(body),
  };
}

function damageIn(body: Readonly<Record<string, unknown>>): BackupDamage {
  const { lostMessages, lostByQueue, problem } = body;
  const counts = Object.entries(lostByQueue ?? {}).map(
    ([name, count]) => [name, Number(count)] as const,
  );
  return {
    ...(typeof lostMessages === "number" && { lostMessages }),
    ...(counts.length > 0 && { lostByQueue: Object.fromEntries(counts) }),
    ...(typeof problem === "string" && { problem }),
  };
}

function toBytes(value: Readonly<Record<string, unknown>>): Uint8Array {
  return Buffer.from(`${JSON.stringify(value, undefined, 2)}\n`);
}

/** Returns an empty object if the bytes are not a JSON object. */
function parseObject(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(Buffer.from(bytes).toString());
    return typeof value === "object" && value !== null ? { ...value } : {};
  } catch {
    return {};
  }
}
