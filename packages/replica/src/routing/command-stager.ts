/**
 * Keeps large commands out of a Raft log until they have crossed a slow link. A log commits in order, so a large entry
 * would delay every other queue of its group for as long as it takes to replicate. The leader therefore *stages* such a
 * command: it sends the bytes to the followers first, and submits the command once a quorum has them. The append then
 * carries only a reference (see links/staged-commands.ts).
 *
 * A command waits here before the leader's admission, which cannot tell this from a delay in the network. Nothing that
 * is staged is durable or counts toward a commit. The sends to one queue keep their order.
 */
import type { GroupId, NodeId } from "@kqueuey/base";
import { majoritySize } from "@kqueuey/raft";
import type { EngineRequest } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import type { Replica } from "../group/replica.ts";
import type { OutgoingLink, PeerLinks } from "../links/peer-links.ts";
import { STAGED_BYTES_MAX, type StagedCommand } from "../links/staged-commands.ts";
import { orderKeyOf } from "../wire/frame-traffic.ts";
import { BUSY } from "./router-replies.ts";

/** The collaborators of {@link CommandStager}. */
export interface CommandStagerDeps {
  readonly id: NodeId;
  readonly links: Pick<PeerLinks, "linkTo" | "smallBytesMax">;
  /** The limit on the size of all waiting commands. */
  readonly bytesMax: number;
  replica(group: GroupId): Pick<Replica, "isLeader" | "raft" | "submit"> | undefined;
}

/** A command's transfer to one follower. */
interface Transfer {
  readonly peer: NodeId;
  readonly isVoter: boolean;
  readonly link: OutgoingLink;
  readonly staged: StagedCommand;
}

interface WaitingCommand {
  readonly ticket: Ticket;
  readonly request: Extract<EngineRequest, { kind: "command" }>;
  /** Undefined until the command's turn has come. */
  transfers: readonly Transfer[] | undefined;
  /** The number of voters that may still be receiving the command when it is submitted. */
  spareVoters: number;
}

/** The commands for one queue, in the order of their arrival. */
interface Backlog {
  readonly group: GroupId;
  readonly commands: WaitingCommand[];
  bytes: number;
}

/** Stages the large commands of all groups that this node leads. */
export class CommandStager {
  readonly #deps: CommandStagerDeps;
  readonly #backlogs = new Map<string, Backlog>();
  #bytes = 0;
  /** The size of the waiting commands whose transfers have begun. */
  #startedBytes = 0;

  constructor(deps: CommandStagerDeps) {
    this.#deps = deps;
  }

  /** Takes over a request that must wait. Returns false if the caller is to submit the request itself. */
  take(group: GroupId, ticket: Ticket, request: EngineRequest): boolean {
    if (request.kind !== "command") return false;
    const { command } = request;
    const isSlow =
      command.length > this.#deps.links.smallBytesMax && this.#wouldDelayLog(group, command.length);
    if (!isSlow && this.#backlogs.size === 0) return false;
    const orderKey = orderKeyOf(command);
    if (orderKey === undefined) return false;
    const key = `${group} ${orderKey}`;
    const known = this.#backlogs.get(key);
    if (known === undefined && (!isSlow || this.#bytes + command.length > this.#deps.bytesMax))
      return false;
    const backlog = known ?? { group, commands: [], bytes: 0 };
    // A queue's own bytes count twice, so that one queue leaves room for the others.
    if (this.#bytes + backlog.bytes + command.length > this.#deps.bytesMax) {
      ticket.reply(BUSY);
      return true;
    }
    // The caller may reuse its buffer once it has a reply, when a slower follower may still be receiving the command.
    const copy = { ...request, command: new Uint8Array(command) };
    backlog.commands.push({ ticket, request: copy, transfers: undefined, spareVoters: 0 });
    backlog.bytes += command.length;
    this.#bytes += command.length;
    this.#backlogs.set(key, backlog);
    return true;
  }

  /** Submits the commands that have reached a quorum, and starts the next transfers. */
  run(nowMs: number): void {
    if (this.#backlogs.size === 0) return;
    for (const [key, backlog] of [...this.#backlogs]) {
      const { group, commands } = backlog;
      const bytesBefore = backlog.bytes;
      this.#startNext(backlog);
      for (
        let first = commands[0];
        first !== undefined && this.#isDue(group, first);
        first = commands[0]
      ) {
        commands.shift();
        backlog.bytes -= first.request.command.length;
        this.#submit(group, first, nowMs);
      }
      // A queue that has been served moves to the end, so that the others get the room that it has freed.
      if (backlog.bytes !== bytesBefore) this.#backlogs.delete(key);
      if (commands.length > 0) this.#backlogs.set(key, backlog);
    }
  }

  /** Returns true unless the links to a quorum can take `bytes` at once. */
  #wouldDelayLog(group: GroupId, bytes: number): boolean {
    const replica = this.#deps.replica(group);
    if (replica?.isLeader !== true) return false;
    const isSlow = ({ id }: { readonly id: NodeId }): boolean => {
      const sender = id === this.#deps.id ? undefined : this.#deps.links.linkTo(id)?.sender;
      return sender !== undefined && (sender.hasBacklog || bytes > sender.window.bytes / 2);
    };
    if (!replica.raft.membership.membership.members.some(isSlow)) return false;
    const voters = replica.raft.status().peers.filter(({ role }) => role === "voter");
    const prompt = voters.filter((peer) => peer.state === "replicate" && !isSlow(peer));
    return prompt.length + 1 < majoritySize(voters.length + 1);
  }

  /** Keeps one window of a queue's commands in transit behind its first, so that the link never waits for an echo. */
  #startNext({ group, commands }: Backlog): void {
    let aheadBytes = 0;
    let windowBytes = 0;
    for (const waiting of commands) {
      const { length } = waiting.request.command;
      if (waiting.transfers === undefined) {
        if (aheadBytes > windowBytes || this.#startedBytes > STAGED_BYTES_MAX / 2) return;
        this.#start(group, waiting);
      }
      for (const { link } of waiting.transfers ?? [])
        windowBytes = Math.max(windowBytes, link.sender.window.bytes);
      if (waiting !== commands[0] && waiting.transfers?.length !== 0) aheadBytes += length;
    }
  }

  #start(group: GroupId, waiting: WaitingCommand): void {
    const { links } = this.#deps;
    const { command } = waiting.request;
    const transfers: Transfer[] = [];
    waiting.transfers = transfers;
    this.#startedBytes += command.length;
    if (waiting.ticket.cancelled || command.length <= links.smallBytesMax) return;
    const peers = this.#deps.replica(group)?.raft.status().peers ?? [];
    const voters = peers.filter(({ role }) => role === "voter").length + 1;
    waiting.spareVoters = voters - majoritySize(voters);
    for (const { id: peer, role, state } of peers) {
      const link = state === "replicate" ? links.linkTo(peer) : undefined;
      if (link?.sender.window.isFast === true) continue;
      const staged = link?.staged.add(group, command);
      const isVoter = role === "voter";
      if (link !== undefined && staged !== undefined)
        transfers.push({ peer, isVoter, link, staged });
      else if (isVoter) waiting.spareVoters = Math.max(0, waiting.spareVoters - 1);
    }
  }

  #isDue(group: GroupId, { transfers, spareVoters }: WaitingCommand): boolean {
    const replica = this.#deps.replica(group);
    if (replica?.isLeader !== true) return true;
    const receiving = transfers?.filter(
      ({ peer, isVoter, link, staged }) =>
        isVoter &&
        this.#deps.links.linkTo(peer) === link &&
        !link.sender.hasArrived(staged.transmission),
    );
    if (receiving === undefined) return false;
    if (receiving.length <= spareVoters) return true;
    // A voter that fails without closing its connection never gets the command, but others may form the quorum by now.
    const { peers } = replica.raft.status();
    return !peers.some(({ id, active }) => active && receiving.some(({ peer }) => peer === id));
  }

  /** A cancelled command is still submitted if it has crossed the link, because its caller probably retries it. */
  #submit(group: GroupId, { ticket, request, transfers }: WaitingCommand, nowMs: number): void {
    this.#bytes -= request.command.length;
    if (transfers !== undefined) this.#startedBytes -= request.command.length;
    const replica = this.#deps.replica(group);
    for (const { peer, link, staged } of transfers ?? []) {
      if (this.#deps.links.linkTo(peer) !== link) continue;
      if (replica?.isLeader !== true) link.staged.discard(staged);
      else link.staged.submitted(staged, { indexMin: replica.raft.lastIndex + 1, atMs: nowMs });
    }
    if (ticket.cancelled && transfers?.length === 0) return;
    if (replica === undefined) ticket.reply({ kind: "not-leader", leader: 0 });
    else replica.submit(ticket, request);
  }
}
