/** The menu of one message group. */
import { Menu } from "@base-ui/react/menu";
import { Toast } from "@base-ui/react/toast";
import type { MessageGroup } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { jobApi } from "../../api/clients.ts";
import { errorToastOf } from "../../api/problem.ts";
import { ActionMenu, MenuItem } from "../../components/action-menu.tsx";
import { groupLabel } from "./group-label.ts";
import type { GroupLimit } from "./group-limits.ts";

/** A dialog for one group. The list owns it, because a refresh can remove the group's row while it is open. */
export interface OpenDialog {
  readonly kind: "limit" | "cancel";
  readonly group: MessageGroup;
}

interface GroupMenuProps {
  readonly queue: string;
  readonly group: MessageGroup;
  readonly limit: GroupLimit;
  readonly onOpen: (dialog: OpenDialog) => void;
  readonly onChange: () => void;
}

/** Offers to pause, resume or limit a group, and to cancel its messages. */
export function GroupMenu({ queue, group, limit, onOpen, onChange }: GroupMenuProps): ReactNode {
  const toasts = Toast.useToastManager();
  const { groupId } = group;
  const label = groupLabel(groupId);
  const change = (call: Promise<unknown>, title: string, description = ""): void =>
    void call
      .then(() => toasts.add({ title, description }))
      .catch((error: unknown) => toasts.add(errorToastOf(error, "The action failed")))
      .finally(onChange);
  const pause = (): void =>
    change(
      jobApi.pauseGroup({ queue, groupId }),
      `Group ${label} paused`,
      "Its running jobs finish, and its other messages wait.",
    );
  const resume = (): void =>
    change(jobApi.resumeGroup({ queue, groupId }), `Group ${label} resumed`);
  const reset = (): void =>
    change(
      jobApi.setGroupLimits({ queue, groups: { [groupId]: { reset: true } } }),
      `Own limit of group ${label} removed`,
    );
  const resumeLabel = resumeLabelOf(group, limit);
  return (
    <ActionMenu label={`Actions for group ${label}`} className="button--bare">
      {resumeLabel !== undefined && (
        <MenuItem icon="play" onChoose={resume}>
          {resumeLabel}
        </MenuItem>
      )}
      {!group.isPaused && (
        <MenuItem icon="pause" onChoose={pause}>
          Pause
        </MenuItem>
      )}
      <MenuItem icon="edit" onChoose={() => onOpen({ kind: "limit", group })}>
        Change limit …
      </MenuItem>
      {limit.isOwn && (
        <MenuItem icon="retry" onChoose={reset}>
          Remove own limit
        </MenuItem>
      )}
      <Menu.Separator className="menu__line" />
      <MenuItem icon="trash" onChoose={() => onOpen({ kind: "cancel", group })} isDangerous>
        Cancel messages …
      </MenuItem>
    </ActionMenu>
  );
}

/** Names what a resume does for the group. Returns undefined if it would do nothing. */
function resumeLabelOf(
  { isPaused, limitedBy }: MessageGroup,
  { limit }: GroupLimit,
): string | undefined {
  if (isPaused) return "Resume";
  if (limitedBy === "hold") return "Lift hold";
  return limitedBy === "rate" && limit?.rate?.unit === "cost" ? "Clear debt" : undefined;
}
