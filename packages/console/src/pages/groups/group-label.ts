/** Shows the id of a message group, which is text that a sender has chosen. */
import { escapeDisplayControls } from "@kqueuey/contract";

/** Returns the id, in quotes if it has spaces at an end, which a page would not show. */
export function groupLabel(groupId: string): string {
  return escapeDisplayControls(/^["\s]|\s$/.test(groupId) ? JSON.stringify(groupId) : groupId);
}
