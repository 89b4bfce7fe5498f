/** The console's entry point: shows the sign-in form if needed, otherwise the page for the current URL. */
import { Toast } from "@base-ui/react/toast";
import { type ReactNode, StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { connectionState } from "./api/clients.ts";
import { ClusterContext, useClusterStatus } from "./api/cluster.ts";
import { Link } from "./components/link.tsx";
import { Empty } from "./components/notice.tsx";
import { Toasts, toastManager } from "./components/toasts.tsx";
import { Cluster } from "./pages/cluster/cluster.tsx";
import { Find } from "./pages/find/find.tsx";
import { Message } from "./pages/message/message.tsx";
import { Overview } from "./pages/overview/overview.tsx";
import { Page } from "./pages/page.tsx";
import { Queue } from "./pages/queue/queue.tsx";
import { Queues } from "./pages/queues/queues.tsx";
import { AllSchedules } from "./pages/schedules/all-schedules.tsx";
import { Topic } from "./pages/topics/topic.tsx";
import { Topics } from "./pages/topics/topics.tsx";
import { AllWorkers } from "./pages/workers/all-workers.tsx";
import { currentPath, parseRoute, type Route } from "./routes.ts";
import { Shell } from "./shell/shell.tsx";
import { SignIn } from "./shell/sign-in.tsx";
import { useStore } from "./store.ts";

/** While sign-in is required no page is mounted, so no API calls are made. */
function Console(): ReactNode {
  return useStore(connectionState) === "wants-key" ? <SignIn /> : <Pages />;
}

function Pages(): ReactNode {
  const route = parseRoute(useStore(currentPath));
  const cluster = useClusterStatus();
  return (
    <ClusterContext value={cluster}>
      <Toast.Provider toastManager={toastManager}>
        <Shell route={route}>{pageOf(route)}</Shell>
        <Toasts />
      </Toast.Provider>
    </ClusterContext>
  );
}

function pageOf(route: Route): ReactNode {
  switch (route.page) {
    case "overview":
      return <Overview />;
    case "queues":
      return <Queues />;
    case "queue":
      return <Queue key={route.queue} {...route} />;
    case "message":
      return <Message key={`${route.queue} ${route.id}`} {...route} />;
    case "find":
      return <Find search={route.search} />;
    case "workers":
      return <AllWorkers />;
    case "topics":
      return <Topics />;
    case "topic":
      return <Topic key={route.topic} topic={route.topic} />;
    case "schedules":
      return <AllSchedules />;
    case "cluster":
      return <Cluster />;
    case "not-found":
      return (
        <Page title="Page not found">
          <Empty title="There is no page at this address">
            <Link to={{ page: "overview" }} className="button">
              Go to the overview
            </Link>
          </Empty>
        </Page>
      );
  }
}

const root = document.getElementById("console");
if (root !== null) {
  createRoot(root).render(
    <StrictMode>
      <Console />
    </StrictMode>,
  );
}
