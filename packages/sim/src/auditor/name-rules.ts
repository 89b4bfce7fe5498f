/**
 * The reference implementation of reserving names. A managed dead-letter queue can be reserved only with its owner or
 * after it, and the command that starts the deletion of the owner also starts that of the managed queue.
 */
import { managedNameOf } from "../workload/managed-queues.ts";
import { LONGEST_RETENTION_MS } from "./attribute-reader.ts";
import type { AuditedCatalogue } from "./catalogue.ts";
import type { AuditedCommand } from "./entry-reader.ts";
import type { Moment } from "./model.ts";
import { type AuditedOutcome, done, rejected } from "./outcome.ts";
import type { RemoteQueues } from "./remote-queues.ts";
import type { Rules } from "./rules.ts";

type Reservation = Extract<AuditedCommand, { readonly kind: "reserveQueue" }>;

/** In the dead-letter policy of a reservation, this id asks for a managed queue. */
const MANAGED_PLACEHOLDER = 2 ** 48 - 2;

/** The retention period that a reservation gives a managed queue below feature level 10. */
const MANAGED_RETENTION_MS = 14 * 86_400_000;

/** Applies `reserveQueue`. */
export function reserveNames(
  catalogue: AuditedCatalogue,
  remote: RemoteQueues,
  command: Reservation,
): AuditedOutcome {
  const { name, attributes } = command;
  const reserve = (reservation: Reservation): void => {
    const id = catalogue.reserve(reservation.name);
    if (id !== undefined && reservation.isRemote) remote.reserve(id, reservation);
  };
  if (command.partitions > 0 && command.isWide) return rejected("wrong-kind");
  if (catalogue.isTaken(name)) return done(false);
  if (remote.awaitsDeletion(name)) return rejected("wrong-state");
  const owner = name.replace(".dead", "");
  if (owner !== name) {
    catalogue.managedNames.set(name, owner);
    if ((catalogue.stateOf(owner) ?? "deleting") === "deleting") return rejected("queue-not-found");
  }
  if (
    typeof attributes.deadLetter === "object" &&
    attributes.deadLetter.queueId === MANAGED_PLACEHOLDER
  ) {
    const managed = managedNameOf(name);
    if (catalogue.isTaken(managed)) return rejected("wrong-state");
    catalogue.managedNames.set(managed, name);
    reserve({
      ...command,
      name: managed,
      partitions: 0,
      isWide: false,
      attributes: { ...attributes, jobs: {} },
    });
  }
  reserve(command);
  return done(true);
}

/** Applies the upgrade to feature level 10, at which a managed queue of 14 days follows an owner without retention. */
export function allowRetentionOff(
  catalogue: AuditedCatalogue,
  remote: RemoteQueues,
  rules: Rules,
): void {
  if (rules.retentionCanBeOff) return;
  rules.retentionCanBeOff = true;
  const retentionOf = (id: number): number | undefined =>
    remote.has(id) ? remote.retentionMsOf(id) : rules.queues.get(id)?.number("retentionMs");
  for (const [id, owner] of catalogue.managedQueues()) {
    if (retentionOf(id) !== MANAGED_RETENTION_MS || retentionOf(owner) !== LONGEST_RETENTION_MS)
      continue;
    const local = rules.queues.get(id);
    if (remote.has(id)) remote.setRetention(id, LONGEST_RETENTION_MS);
    else if (local !== undefined) {
      const numbers = new Map(local.attributes.numbers).set("retentionMs", LONGEST_RETENTION_MS);
      local.attributes = { ...local.attributes, numbers };
      rules.touched.add(local);
    }
  }
}

/** If a command is about to start the deletion of a queue, this starts that of its managed queue. */
export function deleteManagedQueue(
  catalogue: AuditedCatalogue,
  remote: RemoteQueues,
  { kind, queueId: owner }: AuditedCommand,
  at: Moment,
): void {
  const startsDeletion = kind === "markDeleting" || (kind === "deleteQueue" && remote.has(owner));
  const queueId = startsDeletion ? catalogue.managedQueueOf(owner) : undefined;
  if (queueId === undefined) return;
  if (remote.has(queueId))
    remote.execute({ kind: "markDeleting", queueId, requestKey: undefined }, at);
  else catalogue.markDeleting(queueId, at.index);
}
