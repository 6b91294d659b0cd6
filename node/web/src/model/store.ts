// The tab's view of the cluster, as signals.

import { batch, computed, effect, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import type { Cluster, DirectorStatus } from "@v1/cluster";
import type { Profile } from "@v1/profile";
import type { Task } from "@v1/task";
import type { Traffic } from "@v1/traffic";
import { type Caller, Role } from "@v1/user";
import type { Vhba } from "@v1/vhba";
import type { Vnic } from "@v1/vnic";
import { COLLECTIONS, type Collection, collectionOf, type Resource, type Resources } from "../api/resources";
import type { Update } from "../feed/messages";
import { subscribe } from "../feed/subscribe";
import { byName } from "./format";

export type Adapter = Vnic | Vhba;

interface Table {
  items: Signal<Map<string, Resource>>;
  sorted: ReadonlySignal<Resource[]>;
}

const tables = new Map<string, Table>(
  COLLECTIONS.map((collection) => {
    const items = signal(new Map<string, Resource>());
    return [collection, { items, sorted: computed(() => [...items.value.values()]) }];
  }),
);

export const cluster = signal<Cluster>();
export const traffic = signal<Traffic>();
export const caller = signal<Caller>();
export const openTasks = signal<Task[]>([]);
export const loaded = signal(false);
export const offline = signal("");
export const loggedOut = signal("");

/** A switch to another director takes less, and needs no warning. */
const STALE_AFTER_MS = 1000;
const isOffline = computed(() => offline.value !== "");
export const isStale = signal(false);
effect(() => {
  isStale.value = false;
  if (!isOffline.value) return;
  const timer = setTimeout(() => {
    isStale.value = true;
  }, STALE_AFTER_MS);
  return () => clearTimeout(timer);
});

/** In natural order of their names. */
export function all<C extends Collection>(collection: C): Resources[C][] {
  return (tables.get(collection)?.sorted.value ?? []) as Resources[C][];
}

export function get<C extends Collection>(collection: C, name: string): Resources[C] | undefined {
  return tables.get(collection)?.items.value.get(name) as Resources[C] | undefined;
}

export function find(name: string): Resource | Adapter | undefined {
  const profile = get("profiles", profileOf(name));
  if (profile && profile.name !== name) return adaptersOf(profile).find((it) => it.name === name);
  return get(collectionOf(name), name);
}

export function profileOf(adapter: string): string {
  return adapter.split("/", 2).join("/");
}

export function adaptersOf(profile: Profile): Adapter[] {
  return [...Object.values(profile.vnics), ...Object.values(profile.vhbas)];
}

export function isVnic(adapter: Adapter): adapter is Vnic {
  return adapter.$typeName === "twinrail.v1.Vnic";
}

export function statusOf(director: string): DirectorStatus | undefined {
  return cluster.value?.directors.find((it) => it.director === director);
}

export const adapters = computed(() => all("profiles").flatMap(adaptersOf));
/** Profiles that are not deployed have the key "". */
export const profilesOn = computed(() => Map.groupBy(all("profiles"), (it) => it.binding?.server ?? ""));
/** The servers to which a refill would return a profile. */
export const origins = computed(() => new Set(all("profiles").flatMap((it) => it.binding?.displacedFrom ?? [])));
export const rates = computed(() => new Map(traffic.value?.adapters.map((it) => [it.adapter, it])));

/** Only decides which buttons to show. The directors check every call. */
export function hasRole(roles: Role[]): boolean {
  return caller.value?.roles.some((it) => it === Role.CLUSTER_ADMIN || roles.includes(it)) ?? true;
}

function apply({ resources = [], ...status }: Update): void {
  if (status.loaded) for (const { items } of tables.values()) items.value = new Map();
  for (const [collection, changes] of Map.groupBy(resources, ([name]) => collectionOf(name))) {
    const { items } = tables.get(collection) as Table;
    const next = new Map(items.value);
    const hasNew = changes.some(([name]) => !next.has(name));
    for (const [name, resource] of changes) resource ? next.set(name, resource) : next.delete(name);
    items.value = hasNew ? new Map([...next].sort((a, b) => byName(a[1], b[1]))) : next;
  }
  cluster.value = status.cluster ?? cluster.value;
  traffic.value = status.traffic ?? traffic.value;
  if (status.caller && JSON.stringify(status.caller) !== JSON.stringify(caller.value)) caller.value = status.caller;
  if (status.openTasks && status.openTasks.length + openTasks.value.length > 0) openTasks.value = status.openTasks;
  loaded.value = status.loaded ?? loaded.value;
  offline.value = status.offline ?? offline.value;
  loggedOut.value = status.loggedOut ?? loggedOut.value;
}

/** Follows the worker of a session. Returns a function that stops doing so. */
export function connect(key: string): () => void {
  loaded.value = false;
  loggedOut.value = "";
  return subscribe(key, (update) => batch(() => apply(update)));
}
