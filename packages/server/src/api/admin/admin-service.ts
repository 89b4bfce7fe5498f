/**
 * Serves `AdminService`. Each call runs through the guard and the handler of its HTTP route, so the service and the
 * routes share one implementation of authorization, auditing and forwarding.
 */
import type { ConnectRouter, HandlerContext } from "@connectrpc/connect";
import {
  type AdminMethod,
  type AdminRequest,
  type AdminResponse,
  type AdminRoute,
  AdminService,
  adminRouteOf,
  KQueueyError,
  readAdminRoute,
} from "@kqueuey/contract";
import type { PlainHandler, PlainRequest } from "../../http/exchange.ts";
import { type Guard, plainCredentialsOf } from "../../http/guard.ts";
import type { Run } from "../rpc/connect-services.ts";

/** An audited handler and the guard that must admit its callers. */
export interface GuardedHandler {
  readonly guard: Guard;
  readonly handler: PlainHandler;
}

/** Dependencies of the service. */
export interface AdminServiceDeps {
  /** The handlers by path. A path that ends with "/" stands for all paths with that prefix. */
  readonly handlers: ReadonlyMap<string, GuardedHandler>;
  /** The leader's id, or 0 while there is none. */
  leader(): number;
}

/** Serves the HTTP route that implements a method of the service. */
export type AdminRouteHandler = (
  route: AdminRoute,
  request: PlainRequest,
) => ReturnType<PlainHandler["handle"]>;

/** Registers `AdminService` on `router`. */
export function registerAdminService(
  router: ConnectRouter,
  run: Run,
  handle: AdminRouteHandler,
): void {
  const serve =
    <M extends AdminMethod>(name: M) =>
    (request: AdminRequest<M>, context: HandlerContext): Promise<AdminResponse<M>> =>
      run(context, async ({ from, signal }) => {
        const route = adminRouteOf(name, request);
        const headers: Readonly<Record<string, string | undefined>> = {
          authorization: context.requestHeader.get("authorization") ?? undefined,
          "content-type": "application/json",
        };
        const { status, body } = await handle(route, {
          method: route.method,
          path: route.path,
          query: route.query ?? "",
          body: Buffer.from(route.body ?? ""),
          header: (header) => headers[header],
          headers,
          origin: "",
          from,
          signal,
        });
        return readAdminRoute(name, status, Buffer.from(body).toString());
      });
  router.service(AdminService, {
    listMembers: serve("listMembers"),
    inviteMember: serve("inviteMember"),
    revokeInvitation: serve("revokeInvitation"),
    removeMember: serve("removeMember"),
    drainMember: serve("drainMember"),
    transferLeadership: serve("transferLeadership"),
    upgradeCluster: serve("upgradeCluster"),
    getPlan: serve("getPlan"),
    changePlan: serve("changePlan"),
    recoverGroup: serve("recoverGroup"),
    listKeys: serve("listKeys"),
    getKey: serve("getKey"),
    createKey: serve("createKey"),
    updateKey: serve("updateKey"),
    rotateKey: serve("rotateKey"),
    revokeKey: serve("revokeKey"),
    resealKeys: serve("resealKeys"),
    secureCluster: serve("secureCluster"),
    recordBackup: serve("recordBackup"),
    listLostMessages: serve("listLostMessages"),
    discardLostMessages: serve("discardLostMessages"),
  });
}

/** Runs the guard and the handler of a route. */
export function handleAdminRoute(
  { handlers, leader }: AdminServiceDeps,
  { path, servedBy }: AdminRoute,
  request: PlainRequest,
): ReturnType<PlainHandler["handle"]> {
  const found = handlers.get(/^\/[^/]*\/?/.exec(path)?.[0] ?? "");
  if (found === undefined) throw new KQueueyError("INTERNAL", `no handler serves ${path}`);
  found.guard(plainCredentialsOf(request));
  if (servedBy === undefined) return found.handler.handle(request);
  const node = servedBy === "leader" ? leader() : servedBy;
  if (servedBy === "leader" && node === 0) {
    throw new KQueueyError("UNAVAILABLE", "the cluster has no leader: retry later");
  }
  const query = new URLSearchParams(request.query);
  query.set("node", String(node));
  return found.handler.handle({ ...request, query: query.toString() });
}
