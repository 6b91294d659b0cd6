// All pages, grouped as in the navigation.

import type { JSX } from "preact";
import type { Resource } from "../api/resources";
import { create, KINDS } from "../changes/kinds";
import {
  enforce,
  joinToken,
  newLan,
  newPool,
  newProfile,
  newSan,
  newTemplate,
  rebalance,
  rebalanceTraffic,
} from "../changes/operations";
import { HistoryPage } from "../charts/History";
import { Fabric } from "../fabric/Fabric";
import { LogPage } from "../log/LogPage";
import { type Adapter, adapters, all } from "../model/store";
import { ProblemsPage } from "../status/problems";
import { TasksPage } from "../status/tasks";
import * as columns from "./columns";
import { Audit, Failovers } from "./history";
import { List, type Listing } from "./List";
import { VolumesPage } from "./volumes";
import { WaitingMachines } from "./waiting";

export interface Page {
  path: string;
  title: string;
  View(): JSX.Element;
}

function list<T extends Resource | Adapter>(path: string, listing: Listing<T>): Page {
  return { path, title: listing.title, View: () => <List {...listing} /> };
}

export const HOME: Page = { path: "fabric", title: "Fabric", View: Fabric };

/** These are opened from the details of a resource. */
export const FULL_PAGES: Page[] = [
  { path: "log", title: "Log", View: LogPage },
  { path: "history", title: "History", View: HistoryPage },
];

export const GROUPS: Record<string, Page[]> = {
  Overview: [
    HOME,
    { path: "problems", title: "Problems", View: ProblemsPage },
    { path: "tasks", title: "Tasks", View: TasksPage },
    { path: "failovers", title: "Failovers", View: Failovers },
    { path: "audit", title: "Audit trail", View: Audit },
  ],
  Workloads: [
    list("profiles", {
      title: "Profiles",
      about: "Sets of adapters that move between servers together.",
      kind: KINDS.profiles,
      items: () => all("profiles"),
      columns: columns.PROFILE_COLUMNS,
      actions: () => ({ "New profile": newProfile }),
    }),
    list("adapters", {
      title: "Adapters",
      about: "All vNICs and vHBAs. To add one, open its profile.",
      kind: KINDS.vnics,
      items: () => adapters.value,
      columns: columns.ADAPTER_COLUMNS,
    }),
    { path: "volumes", title: "Volumes", View: VolumesPage },
    list("templates", {
      title: "Templates",
      about: "The adapters and settings from which profiles are created.",
      kind: KINDS.templates,
      items: () => all("templates"),
      columns: columns.TEMPLATE_COLUMNS,
      actions: () => ({ "New template": newTemplate }),
    }),
  ],
  Infrastructure: [
    list("servers", {
      title: "Servers",
      about: "The machines that run profiles.",
      kind: KINDS.servers,
      items: () => all("servers"),
      columns: columns.SERVER_COLUMNS,
      actions: () => ({ "Join a server": () => joinToken("server") }),
      Footer: WaitingMachines,
    }),
    list("directors", {
      title: "Directors",
      about: "The gateways between the rails and your networks.",
      kind: KINDS.directors,
      items: () => all("directors"),
      columns: columns.DIRECTOR_COLUMNS,
      actions: () => ({
        Rebalance: rebalance,
        "Even out traffic": rebalanceTraffic,
        "Join a director": () => joinToken("director"),
      }),
    }),
    list("lans", {
      title: "LANs",
      about: "Ethernet networks, and the directors' uplinks to them.",
      kind: KINDS.lans,
      items: () => all("lans"),
      columns: columns.NETWORK_COLUMNS,
      actions: () => ({ "New LAN": newLan }),
    }),
    list("sans", {
      title: "SANs",
      about: "Storage networks, and the directors' uplinks to them.",
      kind: KINDS.sans,
      items: () => all("sans"),
      columns: columns.NETWORK_COLUMNS,
      actions: () => ({ "New SAN": newSan }),
    }),
  ],
  Settings: [
    list("pools", {
      title: "Pools",
      about: "Ranges from which adapters get their addresses.",
      kind: KINDS.pools,
      items: () => all("pools"),
      columns: columns.POOL_COLUMNS,
      actions: () => ({
        "New IP pool": () => newPool("ip"),
        "New WWN pool": () => newPool("wwn"),
        "New MAC pool": () => newPool("mac"),
      }),
    }),
    list("qos", {
      title: "QoS policies",
      about: "Guarantees and limits for each adapter that uses them.",
      kind: KINDS.qosPolicies,
      items: () => all("qosPolicies"),
      columns: columns.QOS_COLUMNS,
      actions: () => ({
        ...(all("qosPolicies").some((it) => !it.enforced) && { "Enforce all": enforce }),
        "New QoS policy": () => create(KINDS.qosPolicies),
      }),
    }),
    list("access-lists", {
      title: "Access lists",
      about: "Packet filters for the vNICs and LANs that use them.",
      kind: KINDS.accessLists,
      items: () => all("accessLists"),
      columns: columns.ACCESS_LIST_COLUMNS,
      actions: () => ({ "New access list": () => create(KINDS.accessLists) }),
    }),
    list("users", {
      title: "Users",
      about: "The people and programs that may manage this cluster.",
      kind: KINDS.users,
      items: () => all("users"),
      columns: columns.USER_COLUMNS,
      actions: () => ({ "New user": () => create(KINDS.users, { roles: ["ROLE_VIEWER"] }) }),
    }),
  ],
};
