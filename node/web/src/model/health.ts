// The condition of each resource in a word or two, and the list of what needs attention.

import { computed } from "@preact/signals";
import { OnServerLoss } from "@v1/application";
import { type DirectorStatus, UplinkState } from "@v1/cluster";
import { DeviceState, Rail, ServerState } from "@v1/common";
import { AdminState, type Director, DirectorRole } from "@v1/director";
import { BindingState, type Profile } from "@v1/profile";
import { Reason } from "@v1/reason";
import type { Server } from "@v1/server";
import { applicationCondition } from "./application";
import { count, last, short, words } from "./format";
import { type Adapter, adaptersOf, all, cluster, get, profileOf, statusOf } from "./store";

export type Tone = "good" | "busy" | "warn" | "bad" | "idle";
export type Condition = [tone: Tone, text: string];

export const RAILS = [Rail.A, Rail.B];

export function serverCondition({ state }: Server): Condition {
  if (state === ServerState.ONLINE) return ["good", "online"];
  if (state === ServerState.DEGRADED) return ["warn", "degraded"];
  if (state === ServerState.OFFLINE) return ["bad", "offline"];
  return ["idle", state === ServerState.UNCLAIMED ? "not joined" : "unknown"];
}

/** Paths to directors that are down say nothing about the server's cable. */
export function serverRail(server: Server, rail: Rail): Tone {
  const paths = server.paths.filter((it) => it.rail === rail && statusOf(it.director)?.alive);
  if (paths.length === 0) return server.state === ServerState.OFFLINE ? "bad" : "idle";
  if (paths.every((it) => it.up)) return "good";
  return paths.some((it) => it.up) ? "warn" : "bad";
}

/** A director's cable works if any path through it is up. */
export function directorRail(director: string, rail: Rail): Tone {
  if (statusOf(director)?.alive === false) return "bad";
  const among = cluster.value?.directors.flatMap((it) => (it.alive ? it.paths : [])) ?? [];
  const own = among.filter((it) => it.rail === rail && (it.director === director || it.peer === director));
  const reaches = ({ paths }: Server): boolean =>
    paths.some((it) => it.up && it.rail === rail && it.director === director);
  if (own.some((it) => it.up) || all("servers").some(reaches)) return "good";
  return own.length > 0 ? "bad" : "idle";
}

export function directorCondition({ name, adminState, role }: Director): Condition {
  const status = statusOf(name);
  if (!status) return ["idle", "unknown"];
  if (!status.alive) return ["bad", "down"];
  if (status.standsStill) return ["bad", "no lease"];
  if (adminState === AdminState.DRAINED) return ["warn", "drained"];
  return ["good", words(DirectorRole[role])];
}

export function uplinkCondition(director: string, network: string): Condition {
  const status = statusOf(director);
  if (!status?.alive) return ["idle", "director down"];
  const state = [...status.uplinks, ...status.sanUplinks].find((it) => (it.lan || it.san) === network)?.state;
  // File SANs have no link to report.
  if (state === undefined || state === UplinkState.UP) return ["good", "up"];
  return [state <= UplinkState.SETTLING ? "busy" : "bad", words(UplinkState[state])];
}

function deviceCondition({ home, device }: Adapter): Condition {
  if (!home?.director) return ["bad", "no home"];
  if (!device?.state || device.state === DeviceState.PENDING) return ["busy", "pending"];
  if (device.state !== DeviceState.UP) return ["bad", words(DeviceState[device.state])];
  if (device.guaranteeProblem) return ["warn", "no guarantee"];
  if (device.warnings.some((it) => it.reason === Reason.DISK_SHARED)) return ["warn", "shared disk"];
  return device.warnings.length > 0 ? ["warn", "LAN problem"] : ["good", "up"];
}

function absence(profile?: Profile): Condition | undefined {
  if (!profile?.binding) return ["idle", "not deployed"];
  return get("servers", profile.binding.server)?.state === ServerState.OFFLINE ? ["bad", "server offline"] : undefined;
}

export function adapterCondition(adapter: Adapter): Condition {
  if (statusOf(adapter.home?.director ?? "")?.alive === false) return ["bad", "home down"];
  return absence(get("profiles", profileOf(adapter.name))) ?? deviceCondition(adapter);
}

/** Caches a function of a resource. Resources are replaced, never modified. */
export function cached<K extends object, V>(compute: (key: K) => V): (key: K) => V {
  const cache = new WeakMap<K, V>();
  return (key) => (cache.has(key) ? cache : cache.set(key, compute(key))).get(key) as V;
}

const deployedCondition = cached((profile: Profile): Condition => {
  const application = applicationCondition(profile);
  if (application[0] === "bad") return application;
  for (const tone of ["bad", "warn", "busy"] as const) {
    const worst = adaptersOf(profile).find((it) => deviceCondition(it)[0] === tone);
    if (worst) return [tone, `${last(worst.name)} ${deviceCondition(worst)[1]}`];
  }
  return application;
});

export function profileCondition(profile: Profile): Condition {
  const { binding } = profile;
  if (binding?.state !== BindingState.RELEASING) return absence(profile) ?? deployedCondition(profile);
  if (binding.pending) return ["warn", binding.target ? "move pending" : "removal pending"];
  return ["busy", binding.target ? `moving to ${short(binding.target)}` : "leaving"];
}

/** Undefined if the profile does not ask for a spare. */
export function spareCondition(profile: Profile): Condition | undefined {
  if (!profile.binding || profile.onServerLoss !== OnServerLoss.SPARE) return undefined;
  const uncovered = cluster.value?.spareCoverage?.uncoveredProfiles.find((it) => it.profile === profile.name);
  const reason = uncovered?.problem?.reason;
  if (reason === Reason.MAINTENANCE) return ["warn", "takeover suspended"];
  if (reason === Reason.REPLACEMENT_WITHHELD) return ["warn", "takeover withheld"];
  return uncovered ? ["warn", "no spare"] : ["good", "covered by a spare"];
}

export interface Finding {
  tone: Tone;
  /** Empty for the whole cluster. */
  resource: string;
  text: string;
}

function* ofDirector(status: DirectorStatus): Generator<Condition> {
  if (!status.alive) return yield ["bad", "director is down"];
  if (status.standsStill) yield ["bad", "has no lease, and serves no adapters"];
  if (status.voteProblem) yield ["bad", status.voteProblem];
  if (status.diskUsedPercent >= 90) yield ["warn", `disk is ${status.diskUsedPercent} % full`];
  for (const rail of RAILS)
    if (directorRail(status.director, rail) === "bad") yield ["warn", `rail ${Rail[rail]} is down`];
  for (const { lan, san } of [...status.uplinks, ...status.sanUplinks]) {
    const [tone, text] = uplinkCondition(status.director, lan || san);
    if (tone === "bad") yield ["warn", `uplink to ${short(lan || san)}: ${text}`];
  }
  for (const { text } of status.networkProblems) yield ["warn", text];
}

function ofServer(server: Server): Condition[] {
  const [tone, state] = serverCondition(server);
  if (tone === "bad" || (tone === "warn" && server.problemDetails.length === 0)) return [[tone, `server is ${state}`]];
  return server.problemDetails.map((it) => ["warn", it.text]);
}

function* ofCluster(): Generator<Condition> {
  if (!cluster.value) return;
  const { leader, waitsFor, lossesTolerated, directors, adaptersWithoutSuccessor, guaranteeProblems } = cluster.value;
  if (!leader) yield ["bad", waitsFor || "There is no leader: nothing can be changed, and adapters cannot fail over"];
  else if (lossesTolerated === 0 && directors.length > 1) yield ["warn", "Losing another director stops the cluster"];
  if (cluster.value.upgradeUnfinalized)
    yield ["warn", "New features are off until you run `twinrail cluster finalize`"];
  if (adaptersWithoutSuccessor) yield ["warn", `${count(adaptersWithoutSuccessor, "adapter")} cannot fail over`];
  for (const { text } of guaranteeProblems) yield ["warn", text];
}

function about(resource: string, conditions: Iterable<Condition>): Finding[] {
  return Array.from(conditions, ([tone, text]) => ({ tone, resource, text }));
}

const ofMachines = computed(() => [
  ...about("", ofCluster()),
  ...(cluster.value?.directors ?? []).flatMap((it) => about(it.director, ofDirector(it))),
  ...all("servers").flatMap((it) => about(it.name, ofServer(it))),
  ...(cluster.value?.spareCoverage?.uncoveredProfiles ?? []).flatMap((it) =>
    about(it.profile, [["warn", it.problem?.text ?? ""]]),
  ),
]);

/** The most severe first. */
export const findings = computed(() => {
  const found = [...ofMachines.value];
  for (const profile of all("profiles")) {
    const [tone, text] = profileCondition(profile);
    if (tone === "bad" || tone === "warn") found.push({ tone, resource: profile.name, text });
  }
  return found.sort((a, b) => Number(b.tone === "bad") - Number(a.tone === "bad"));
});
