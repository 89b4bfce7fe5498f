/** The layout that all pages share. */
import { type ReactNode, useEffect, useRef } from "react";

interface PageProps {
  readonly title: string;
  /** Breadcrumbs above the title. */
  readonly above?: ReactNode;
  /** Badges beside the title. */
  readonly marks?: ReactNode;
  readonly actions?: ReactNode;
  readonly children: ReactNode;
}

let visits = 0;

/** Renders a page's heading and content. After navigation the heading gets the focus, as it would after a page load. */
export function Page({ title, above, marks, actions, children }: PageProps): ReactNode {
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => {
    document.title = `${title} · KQueuey`;
    if (visits++ > 0) heading.current?.focus({ preventScroll: true });
  }, [title]);
  return (
    <>
      <header className="page__head">
        <div className="page__titles">
          {above}
          <div className="page__title">
            <h1 ref={heading} tabIndex={-1}>
              {title}
            </h1>
            {marks}
          </div>
        </div>
        {actions !== undefined && <div className="page__actions">{actions}</div>}
      </header>
      {children}
    </>
  );
}
