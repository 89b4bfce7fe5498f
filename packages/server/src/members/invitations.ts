/**
 * Invitations authorize new nodes to join the cluster. Each invitation is a replicated setting, so every node knows it
 * and it can be redeemed only once, even across leader changes. Only a digest of the invitation's secret is stored.
 */
import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import { KQueueyError } from "@kqueuey/contract";
import * as z from "zod";
import type { ClusterSettings } from "../broker/settings/cluster-settings.ts";
import { decodeToken, encodeToken } from "./join-token.ts";

/** The prefix of the settings that hold invitations, followed by the invitation id. */
export const INVITATIONS = "invitations/";
const SECRET_BYTES = 24;
/**
 * Invitations are deleted this long after they expire. Until then, a node that presents the token is told that it has
 * expired, rather than that it is unknown.
 */
const RETENTION_MS = 7 * 86_400_000;

/** An invitation as it is stored, in JSON. */
export interface Invitation {
  readonly digest: string;
  /** The id that the new node gets. */
  readonly node: number;
  /** The node that the new one replaces. */
  readonly replaces?: number | undefined;
  readonly endsMs: number;
  /** The id of the access key that created the invitation, or "anonymous". Older versions do not record it. */
  readonly createdBy?: string | undefined;
  /** The id of the data directory that redeemed the invitation. */
  readonly takenBy?: string | undefined;
}

const schema: z.ZodType<Invitation> = z.object({
  digest: z.string(),
  node: z.number().int(),
  replaces: z.number().int().optional(),
  endsMs: z.number(),
  createdBy: z.string().optional(),
  takenBy: z.string().optional(),
});

/** Dependencies of `Invitations`. */
export interface InvitationsDeps {
  readonly clusterId: string;
  readonly settings: ClusterSettings;
  wallMs(): number;
}

/** Creates and redeems invitations. */
export class Invitations {
  readonly #deps: InvitationsDeps;

  constructor(deps: InvitationsDeps) {
    this.#deps = deps;
  }

  /** The node ids that invitations have reserved. */
  get reservedIds(): readonly number[] {
    return this.#all().map(([, { node }]) => node);
  }

  /** Creates an invitation and returns its token, which cannot be retrieved again. */
  async create(
    invitation: Pick<Invitation, "node" | "replaces" | "endsMs" | "createdBy">,
  ): Promise<string> {
    const { clusterId, settings } = this.#deps;
    await this.#deleteExpired();
    const id = randomBytes(6).toString("hex");
    const secret = randomBytes(SECRET_BYTES).toString("base64url");
    const stored = { ...invitation, digest: digestOf(secret) };
    await settings.put(INVITATIONS + id, JSON.stringify(stored), { from: undefined });
    return encodeToken({ clusterId, id, secret });
  }

  /** The invitations that have been redeemed. */
  get redeemed(): readonly Invitation[] {
    return this.#all().flatMap(([, each]) => (each.takenBy === undefined ? [] : [each]));
  }

  /** The invitations that have been neither redeemed nor revoked, and have not expired. */
  get open(): readonly Invitation[] {
    const nowMs = this.#deps.wallMs();
    const all = this.#all().map(([, each]) => each);
    return all.filter(({ takenBy, endsMs }) => takenBy === undefined && endsMs >= nowMs);
  }

  /** Deletes the unused invitation for a node id, if there is one. */
  async revoke(node: number): Promise<void> {
    for (const [name, each] of this.#all()) {
      if (each.node === node && each.takenBy === undefined) await this.#deps.settings.delete(name);
    }
  }

  /** Returns the invitation that `redeem` would redeem, or throws the same error, without using the token up. */
  verify(token: string, takenBy: string): Invitation {
    return this.#find(token, takenBy).invitation;
  }

  /**
   * Redeems an invitation for the data directory `takenBy`. The same directory may retry. Throws if the token is
   * invalid, expired or already used.
   */
  async redeem(token: string, takenBy: string): Promise<Invitation> {
    const { name, text, invitation } = this.#find(token, takenBy);
    if (invitation.takenBy === takenBy) return invitation;
    const taken = { ...invitation, takenBy };
    if (await this.#deps.settings.put(name, JSON.stringify(taken), { from: text })) return taken;
    // The invitation was redeemed concurrently, possibly by the same directory retrying after a lost response. Check it
    // again.
    return this.redeem(token, takenBy);
  }

  #find(
    token: string,
    takenBy: string,
  ): { readonly name: string; readonly text: string; readonly invitation: Invitation } {
    const { clusterId, settings, wallMs } = this.#deps;
    const { clusterId: tokenClusterId, id, secret } = decodeToken(token);
    if (tokenClusterId !== clusterId) {
      throw denied(
        `the token is for the cluster "${tokenClusterId}", but this cluster is "${clusterId}"`,
      );
    }
    const text = settings.get(INVITATIONS + id);
    const invitation = text === undefined ? undefined : read(text);
    if (
      text === undefined ||
      invitation === undefined ||
      !matchesDigest(invitation.digest, secret)
    ) {
      throw denied("the invitation is unknown to this cluster");
    }
    const found = { name: INVITATIONS + id, text, invitation };
    if (invitation.takenBy === takenBy) return found;
    if (invitation.takenBy !== undefined) {
      const { node } = invitation;
      throw new KQueueyError(
        "ACCESS_DENIED",
        `the invitation was already used by the machine that became node ${node}: if that node has lost its data, run kqueuey cluster replace ${node}; to add another node, run kqueuey cluster invite`,
      );
    }
    if (wallMs() > invitation.endsMs) throw denied("the invitation has expired");
    return found;
  }

  #all(): readonly (readonly [string, Invitation])[] {
    return this.#deps.settings.list(INVITATIONS).flatMap(({ name, value }) => {
      const invitation = read(value);
      return invitation === undefined ? [] : [[name, invitation] as const];
    });
  }

  async #deleteExpired(): Promise<void> {
    const untilMs = this.#deps.wallMs() - RETENTION_MS;
    for (const [name, { endsMs }] of this.#all()) {
      if (endsMs < untilMs) await this.#deps.settings.delete(name);
    }
  }
}

function read(text: string): Invitation | undefined {
  try {
    return schema.safeParse(JSON.parse(text)).data;
  } catch {
    return undefined;
  }
}

function digestOf(secret: string): string {
  return createHash("sha256").update(secret).digest("base64url");
}

function matchesDigest(digest: string, secret: string): boolean {
  const [one, other] = [Buffer.from(digest), Buffer.from(digestOf(secret))];
  return one.length === other.length && timingSafeEqual(one, other);
}

function denied(why: string): KQueueyError {
  return new KQueueyError("ACCESS_DENIED", `${why}: create a new one with kqueuey cluster invite`);
}
