/**
 * The interpreter for the script transcripts in testdata/. Each command is one log entry. `at=` sets its cluster time,
 * which defaults to that of the previous command. Times are written `250` (ms), `3s`, `2m`, `4h` or `1d`.
 *
 *     create Q [visibility=] [delay=] [retention=] [dead=Q|99@7] [max=]    queues are numbered in creation order
 *     set Q [visibility=] … [dead=none] [policy=TEXT] [policy-was=TEXT|none] [tag=TEXT] [value=TEXT]
 *     create Q fifo [scope=messageGroup]    creates a FIFO queue
 *     create Q fair=MIN/PERCENT    sets the thresholds for noisy message groups
 *     send Q [count=1] [size=1] [delay=] [group=]
 *     send Q GROUP[/DEDUPLICATION] … [count=1]    sends to a FIFO queue; the default deduplication id is unique
 *     receive Q [limit=10] [lease=] [bytes=] [attempt=] [in-flight=]
 *     tombstone|undelivered Q SEQUENCE/TOKEN …    extend|release Q SEQUENCE/TOKEN … [ms=0] [revives]
 *     fail Q SEQUENCE/TOKEN … [ms=0] [dead-letter] [why=TEXT]
 *     purge Q [interval=] · delete Q · time · init secret=N · raise LEVEL
 *     reserve NAME · confirm|mark|forget N
 *     move Q task=N [to=Q] [rate=] · cancel Q task=N
 *     level LEVEL    as the first command, replays the script at an earlier feature level
 *     state    prints the chain hash and the state hash, also for a replay at level 1. They must not change, because
 *              a cluster may run replicas of two versions.
 *     restore    continues with a machine loaded from the checkpoints so far
 *     restore-backup    acts as after restoring a backup: undoes all leases and advances the counters
 *
 * `id=TEXT` gives a command a request id. The read-only commands are in script-queries.ts.
 *
 * After each entry the interpreter takes an incremental checkpoint. A machine restored from the checkpoints and a
 * follower without an outcome sink must both have the same state, and every body reference must point to a record.
 */

import { groupId, logIndex } from "@kqueuey/base";
import type { ScriptCommand } from "@kqueuey/base/testing";
import {
  bodyRecordsOf,
  DEAD_LETTER_NOW,
  type QueueAttributeChanges,
  type QueueAttributes,
  queueId,
  SETTING_TEXT,
  type TextChanges,
  type Texts,
} from "../src/index.ts";
import type { TestCommand, TestLease } from "./commands.ts";
import {
  checkpoint,
  Driver,
  driverAtLevel,
  encodeEntry,
  newMachine,
  type PlainOutcome,
  restore,
  type UnitStore,
  WALL_AHEAD_MS,
} from "./driver.ts";
import { runQuery, showMs } from "./script-queries.ts";

const UNITS: Readonly<Record<string, number>> = {
  "": 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

/** Above this number of messages, the full state comparison after each entry is skipped. */
const MESSAGES_COMPARED = 200;

export function parseMs(text: string): number {
  const match = /^([\d.]+)([smhd]?)$/.exec(text);
  if (match === null) throw new Error(`not a time: ${text}`);
  return Math.round(Number(match[1]) * (UNITS[match[2] ?? ""] ?? 1));
}

/** Reads the texts to set and the precondition of a conditional update. */
function texts({ values }: ScriptCommand): {
  extra: Texts;
  tags: Texts;
  expected?: TextChanges;
} {
  const was = values.get("policy-was");
  const named = (word: string, name: string): [string, string][] => {
    const text = values.get(word);
    return text === undefined ? [] : [[name, text]];
  };
  return {
    extra: new Map([...named("policy", "Policy"), ...named("value", SETTING_TEXT)]),
    tags: new Map(named("tag", "team")),
    ...(was === undefined
      ? {}
      : { expected: new Map([["Policy", was === "none" ? undefined : was]]) }),
  };
}

/** Runs the commands of one script on its own machine. */
export class Script {
  #driver = new Driver();
  /** Applies the same entries without an outcome sink. */
  #follower = newMachine();
  /** Replays the same entries as logs of the first feature level, and of each released level from 6. */
  readonly #released = [1, 6, 7, 8, 9, 10, 11].map((level) => newMachine(groupId(0), { level }));
  /** The accumulated checkpoints, one per entry. */
  readonly #store: UnitStore = new Map();
  /** The offsets of the body records in each entry. */
  readonly #records = new Map<number, ReadonlySet<number>>();
  readonly #names: string[] = [];
  #ownIds = 1;

  execute(command: ScriptCommand): string {
    const at = command.values.get("at");
    if (at !== undefined) this.#driver.timeMs = parseMs(at);
    const { machine } = this.#driver;
    if (command.name === "level") return this.#startAt(Number(command.words[0]));
    if (command.name === "state") return this.#hashes();
    if (command.name === "restore") return this.#restore();
    if (command.name === "restore-backup") return this.#restoreBackup();
    const result = runQuery(command, {
      machine,
      idOf: (name) => this.#id(name),
      nameOf: (id) => this.#names[id - 1] ?? "",
    });
    if (result !== undefined) return result === "" ? "(none)" : result;
    const test = this.#read(command);
    const outcomes = this.#apply(test === undefined ? [] : [test]);
    const violation = this.#findViolation(outcomes);
    if (violation !== undefined) return `VIOLATION ${violation}`;
    if (test === undefined) return `now ${showMs(machine.now)}`;
    return outcomes.map((outcome) => show(outcome)).join("\n");
  }

  #startAt(level: number): string {
    this.#driver = driverAtLevel(level);
    this.#follower = newMachine(groupId(0), { level });
    return "done";
  }

  /** Only the hashes of released levels are pinned, because the formats of a new level may still change. */
  #hashes(): string {
    const machines = this.#released.filter(({ level }) => level <= this.#driver.machine.level);
    const lines = machines.map(
      (machine) => `level ${machine.level}: ${machine.chainHash} ${machine.stateHash()}`,
    );
    return [...new Set(lines)].join("\n");
  }

  #apply(commands: readonly TestCommand[]): readonly PlainOutcome[] {
    const data = encodeEntry(commands, this.#driver.timeMs);
    const outcomes = this.#driver.apply(data);
    for (const machine of [this.#follower, ...this.#released])
      machine.apply(logIndex(this.#driver.index), data, undefined);
    this.#records.set(this.#driver.index, new Set(bodyRecordsOf(data)));
    return outcomes;
  }

  #findViolation(outcomes: readonly PlainOutcome[]): string | undefined {
    const { machine } = this.#driver;
    const violation = machine.checkInvariants() ?? this.#checkBodies(outcomes);
    if (violation !== undefined) return violation;
    checkpoint(machine, this.#store, { mode: "changed" });
    // The comparison would take seconds for the few scripts with many messages.
    if (machine.memory().messages > MESSAGES_COMPARED) return undefined;
    const restored = restore(this.#store);
    if (typeof restored === "string") return restored;
    const hash = machine.stateHash();
    if (restored.stateHash() !== hash) return "the state restored from the checkpoints differs";
    return this.#follower.stateHash() === hash ? undefined : "the follower's state differs";
  }

  /** Reports a body reference that points to no record, a wrong body count, or a grant with the wrong body. */
  #checkBodies(outcomes: readonly PlainOutcome[]): string | undefined {
    const { machine, index, bodies } = this.#driver;
    const locations = new Map<string, string>();
    let problem: string | undefined;
    machine.visitLiveBodies(
      { from: logIndex(1), upTo: logIndex(index) },
      (entry, offset, ...of) => {
        locations.set(of.join("#"), `${entry}/${offset}`);
        if (this.#records.get(entry)?.has(offset) !== true)
          problem = `no body at ${entry}/${offset}`;
      },
    );
    let counted = 0;
    for (const count of bodies.values()) counted += count;
    // Purged messages still count until they are swept.
    if (
      !machine.sweep(0) &&
      (counted !== locations.size || new Set(locations.values()).size !== counted)
    )
      return `${counted} bodies counted, ${locations.size} messages`;
    for (const { kind, queueId: queue, sequences, entries, offsets } of outcomes) {
      if (kind !== "granted") continue;
      (sequences as number[]).forEach((sequence, i) => {
        const reported = `${(entries as number[])[i]}/${(offsets as number[])[i]}`;
        const location = locations.get(`${queue}#${sequence}`) ?? reported;
        if (reported !== location) problem = `granted ${reported} instead of ${location}`;
      });
    }
    return problem;
  }

  #id(name: string | undefined): number {
    const index = this.#names.indexOf(name ?? "");
    if (index >= 0) return index + 1;
    return Number(name) || 99;
  }

  #restore(): string {
    const before = this.#driver.machine.stateHash();
    const machine = restore(this.#store);
    if (typeof machine === "string") return machine;
    this.#driver.machine = machine;
    return machine.stateHash() === before ? "equal state" : "STATE DIFFERS";
  }

  #restoreBackup(): string {
    for (const machine of [this.#driver.machine, this.#follower, ...this.#released]) {
      machine.markRestored("backup");
      machine.endLeases();
    }
    this.#driver.countBodies();
    return this.#findViolation([]) ?? "leases undone";
  }

  #read(command: ScriptCommand): TestCommand | undefined {
    const { words } = command;
    if (command.name === "create" && words[0] !== undefined && !this.#names.includes(words[0])) {
      this.#names.push(words[0]);
    }
    const id = command.values.get("id");
    const test = this.#readOperation(command, this.#id(words[0]));
    return test === undefined ? undefined : { ...test, id };
  }

  #readOperation(command: ScriptCommand, queue: number): TestCommand | undefined {
    const { values, words } = command;
    const number = (name: string, usual: number): number => Number(values.get(name) ?? usual);
    const ms = (name: string): number | undefined => {
      const text = values.get(name);
      return text === undefined ? undefined : parseMs(text);
    };
    if (command.name === "time") return undefined;
    switch (command.name) {
      case "create": {
        const attributes = this.#readAttributes(command);
        return { op: "create", queue, attributes, name: words[0], ...texts(command) };
      }
      case "set":
        return { op: "set", queue, attributes: this.#readAttributes(command), ...texts(command) };
      case "send": {
        if (words.length > 1) {
          const each = Array(number("count", 1)).fill(words.slice(1)).flat();
          return this.#readGrouped(queue, each);
        }
        const group = values.get("group");
        const message = { size: number("size", 1), delayMs: ms("delay"), group };
        return { op: "send", queue, messages: Array(number("count", 1)).fill(message) };
      }
      case "receive": {
        const visibilityMs = ms("lease");
        const maxBytes = number("bytes", 1_000_000);
        const attempt = values.get("attempt");
        return {
          op: "receive",
          queue,
          limit: number("limit", 10),
          maxBytes,
          visibilityMs,
          attempt,
          inFlightMax: values.has("in-flight") ? number("in-flight", 0) : undefined,
        };
      }
      case "tombstone":
      case "undelivered":
      case "extend":
      case "release":
      case "fail": {
        const leases = readLeases(
          words,
          words.includes("dead-letter") ? DEAD_LETTER_NOW : (ms("ms") ?? 0),
        );
        const revives = words.includes("revives");
        return { op: command.name, queue, leases, revives, failure: values.get("why") ?? "" };
      }
      case "move":
      case "cancel":
        return this.#readMove(command, queue);
      default:
        return readOther(command, queue);
    }
  }

  #readMove({ name, values }: ScriptCommand, queue: number): TestCommand {
    const task = Number(values.get("task") ?? 1);
    if (name === "cancel") return { op: "cancelMove", queue, task };
    const to = values.get("to");
    const destination = to === undefined ? undefined : this.#id(to);
    const perSecond = Number(values.get("rate") ?? 0) || undefined;
    return { op: "startMove", queue, task, destination, perSecond };
  }

  #readGrouped(queue: number, words: readonly string[]): TestCommand {
    const messages = words.map((word) => {
      const [group = "", deduplicationId = `own ${this.#ownIds++}`] = word.split("/");
      return { size: 1, group, deduplicationId };
    });
    return { op: "sendFifo", queue, messages };
  }

  #readAttributes({ values, words }: ScriptCommand): QueueAttributeChanges {
    const changes: { -readonly [K in keyof QueueAttributes]?: QueueAttributes[K] } = {};
    const visibility = values.get("visibility");
    const delay = values.get("delay");
    const retention = values.get("retention");
    const dead = values.get("dead");
    if (words.includes("fifo")) {
      const deduplicationScope = values.get("scope") === "messageGroup" ? "messageGroup" : "queue";
      changes.fifo = { deduplicationScope, contentBasedDeduplication: false };
    }
    const [inFlightMin, inFlightPercent] = (values.get("fair") ?? "").split("/").map(Number);
    if (inFlightMin !== undefined && inFlightPercent !== undefined)
      changes.fairness = { inFlightMin, inFlightPercent };
    if (visibility !== undefined) changes.visibilityTimeoutMs = parseMs(visibility);
    if (delay !== undefined) changes.delayMs = parseMs(delay);
    if (retention !== undefined) changes.retentionMs = parseMs(retention);
    if (dead === "none") changes.deadLetter = undefined;
    else if (dead !== undefined) {
      const [name, group = "0"] = dead.split("@");
      changes.deadLetter = {
        queueId: queueId(this.#id(name)),
        group: groupId(Number(group)),
        maximumReceives: Number(values.get("max") ?? 3),
      };
    }
    return changes;
  }
}

/** Reads the commands that do not refer to other queues by name. */
function readOther({ name, words, values }: ScriptCommand, queue: number): TestCommand {
  switch (name) {
    case "purge": {
      const interval = values.get("interval");
      return {
        op: name,
        queue,
        intervalMs: interval === undefined ? undefined : parseMs(interval),
      };
    }
    case "delete":
      return { op: name, queue };
    case "confirm":
    case "mark":
    case "forget":
      return { op: name, queue: Number(words[0]) };
    case "reserve":
      return { op: name, name: words[0] ?? "" };
    case "init":
      return { op: name, secret: Number(values.get("secret") ?? 1) };
    case "raise":
      return { op: name, level: Number(words[0]) };
    default:
      throw new Error(`no such command: ${name}`);
  }
}

export function readLeases(words: readonly string[], ms: number): TestLease[] {
  const leases = words.filter((word) => word.includes("/"));
  return leases.map((word) => {
    const [sequence, token] = word.split("/");
    return [Number(sequence), Number(token), ms];
  });
}

const RESULTS = ["ok", "gone", "stale", "not in flight", "too long"];

export function show(outcome: PlainOutcome): string {
  const replayed = outcome["replayed"] === true ? " (replayed)" : "";
  switch (outcome["kind"]) {
    case "rejected":
      return `rejected: ${outcome["reason"]}`;
    case "sent": {
      const sequences = outcome["sequences"] as number[] | undefined;
      if (sequences !== undefined) return `sent ${sequences.join(" ")}${replayed}`;
      const first = Number(outcome["firstSequence"]);
      const last = first + Number(outcome["count"]) - 1;
      return `sent ${first === last ? first : `${first} to ${last}`}${replayed}`;
    }
    case "granted":
      return showGrant(outcome, replayed);
    case "settled":
      return (outcome["results"] as number[]).map((r) => RESULTS[r]).join(", ") + replayed;
    case "done":
      return (outcome["changed"] === true ? "done" : "nothing to do") + replayed;
    case "reserved":
      return `${outcome["created"] === true ? "reserved" : "taken"} ${outcome["queueId"]} ${outcome["state"]}${replayed}`;
    case "move":
      return `task ${(outcome["taskId"] as number[])[0]} moved ${outcome["moved"]}${replayed}`;
    case "job":
      return `${outcome["result"]}${replayed}`;
    default:
      return JSON.stringify(outcome);
  }
}

function showGrant(outcome: PlainOutcome, replayed: string): string {
  const column = (name: string): number[] => (outcome[name] as number[] | undefined) ?? [];
  const lines = column("sequences").map((sequence, i) => {
    const origin = column("originQueues")[i] ?? 0;
    const moved =
      origin === 0
        ? ""
        : ` origin=${origin}#${column("originSequences")[i]} from=${column("sourceQueues")[i]}`;
    const first = (column("firstReceived")[i] ?? 0) - WALL_AHEAD_MS;
    const failure = (outcome["failures"] as string[] | undefined)?.[i] ?? "";
    const failed = failure === "" ? "" : ` failed: ${failure}`;
    return `${sequence}/${column("tokens")[i]} count=${column("receiveCounts")[i]} until=${showMs(column("deadlines")[i] ?? 0)} first=${showMs(first)}${moved}${failed}${replayed}`;
  });
  if (lines.length > 50) return `${lines.length} messages`;
  return lines.length === 0 ? `nothing${replayed}` : lines.join("\n");
}
