/** The menu behind a "…" button. */
import { Menu } from "@base-ui/react/menu";
import type { ReactNode } from "react";
import { Icon, type IconName } from "./icon.tsx";

interface ActionMenuProps {
  /** The accessible name of the button. */
  readonly label: string;
  /** The variant of the button. */
  readonly className?: string;
  readonly children: ReactNode;
}

/** Renders a button that opens a menu of `MenuItem`s. */
export function ActionMenu({
  label,
  className = "button--square",
  children,
}: ActionMenuProps): ReactNode {
  return (
    <Menu.Root>
      <Menu.Trigger className={`button ${className}`} aria-label={label}>
        <Icon name="more" />
      </Menu.Trigger>
      <Menu.Portal>
        <Menu.Positioner sideOffset={6} align="end">
          <Menu.Popup className="menu">{children}</Menu.Popup>
        </Menu.Positioner>
      </Menu.Portal>
    </Menu.Root>
  );
}

interface MenuItemProps {
  readonly icon: IconName;
  readonly onChoose: () => void;
  readonly isDangerous?: boolean;
  readonly children: ReactNode;
}

/** One action of an `ActionMenu`. */
export function MenuItem({
  icon,
  onChoose,
  isDangerous = false,
  children,
}: MenuItemProps): ReactNode {
  return (
    <Menu.Item
      className={`menu__item ${isDangerous ? "menu__item--danger" : ""}`}
      onClick={onChoose}
    >
      <Icon name={icon} />
      {children}
    </Menu.Item>
  );
}
