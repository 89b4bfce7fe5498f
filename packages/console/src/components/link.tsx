/** Client-side navigation between the console's pages. */
import type { AnchorHTMLAttributes, MouseEvent, ReactNode } from "react";
import { goTo, pathOf, type Route } from "../routes.ts";

type LinkProps = Omit<AnchorHTMLAttributes<HTMLAnchorElement>, "href"> & {
  readonly to: Route;
  readonly children: ReactNode;
};

/** A real anchor, so that it can open in a new tab. A plain click navigates without a page load. */
export function Link({ to, children, ...rest }: LinkProps): ReactNode {
  const follow = (event: MouseEvent): void => {
    const isPlain =
      event.button === 0 && !(event.metaKey || event.ctrlKey || event.shiftKey || event.altKey);
    if (!isPlain || event.defaultPrevented) return;
    event.preventDefault();
    goTo(to);
  };
  return (
    <a {...rest} href={pathOf(to)} onClick={follow}>
      {children}
    </a>
  );
}
