// The collections of the API, keyed by the first segment of their resource names.

import type { DescMethodUnary } from "@bufbuild/protobuf";
import { type AccessList, AccessListService } from "@v1/access_list";
import { type Director, DirectorService } from "@v1/director";
import { type Failover, FailoverService } from "@v1/failover";
import { type Lan, LanService } from "@v1/lan";
import { type Pool, PoolService } from "@v1/pool";
import { type Profile, ProfileService } from "@v1/profile";
import { type QosPolicy, QosPolicyService } from "@v1/qos_policy";
import { type San, SanService } from "@v1/san";
import { type Server, ServerService } from "@v1/server";
import { type Template, TemplateService } from "@v1/template";
import { type User, UserService } from "@v1/user";
import { call } from "./client";

export interface Resources {
  directors: Director;
  lans: Lan;
  sans: San;
  pools: Pool;
  qosPolicies: QosPolicy;
  accessLists: AccessList;
  templates: Template;
  users: User;
  servers: Server;
  profiles: Profile;
  failovers: Failover;
}

export type Collection = keyof Resources;
export type Resource = Resources[Collection];

const LISTS: Record<Collection, DescMethodUnary> = {
  directors: DirectorService.method.listDirectors,
  lans: LanService.method.listLans,
  sans: SanService.method.listSans,
  pools: PoolService.method.listPools,
  qosPolicies: QosPolicyService.method.listQosPolicies,
  accessLists: AccessListService.method.listAccessLists,
  templates: TemplateService.method.listTemplates,
  users: UserService.method.listUsers,
  servers: ServerService.method.listServers,
  profiles: ProfileService.method.listProfiles,
  failovers: FailoverService.method.listFailovers,
};

export const COLLECTIONS = Object.keys(LISTS) as Collection[];

/** The API returns no more items at once. */
export const MAX_PAGE_SIZE = 1000;

export interface Page {
  items: Resource[];
  revision: bigint;
  nextPageToken: string;
}

/** Reads the director's local state, so that the UI also works without a quorum. */
export async function list(collection: Collection, pageSize: number, pageToken: string): Promise<Page> {
  const response: unknown = await call(LISTS[collection], { pageSize, pageToken, staleOk: true });
  const { revision, nextPageToken, [collection]: items } = response as Page & Record<Collection, Resource[]>;
  return { items, revision, nextPageToken };
}

export function collectionOf(name: string): Collection {
  return name.slice(0, name.indexOf("/")) as Collection;
}
