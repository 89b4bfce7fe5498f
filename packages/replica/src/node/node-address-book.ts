/** Connects a node's address book to its replica of group 0 and to its data directory. */
import type { NodeId } from "@kqueuey/base";
import type { NodeStorage } from "@kqueuey/storage";
import type { NodeConfig, NodeEvents } from "../api/node-config.ts";
import type { Replica } from "../group/replica.ts";
import { AddressBook, withoutAddresses } from "../membership/address-book.ts";

/** The parts of the engine that the address book uses. The replica and the storage are undefined during startup. */
export interface NodeAddressBookDeps {
  metadata(): Replica | undefined;
  storage(): NodeStorage | undefined;
  isReachable(peer: NodeId): boolean;
}

/** Creates the address book, which starts with the configured members. */
export function createAddressBook(
  config: NodeConfig,
  events: NodeEvents,
  deps: NodeAddressBookDeps,
): AddressBook {
  const { id, initialMembers, addresses = withoutAddresses(initialMembers) } = config;
  const book: AddressBook = new AddressBook(id, addresses, {
    membership: () => deps.metadata()?.raft.membership,
    isSet: (name) => deps.metadata()?.machine.setting(name) !== undefined,
    isReachable: (peer) => deps.isReachable(peer),
    // Index 0 denotes the initial members, so members that this node learns of before its log lists them are stored
    // with index 1.
    persist: (members, index) => deps.storage()?.updateMembers(members, Math.max(1, index)),
    changed: () => events.members(book.members),
  });
  return book;
}
