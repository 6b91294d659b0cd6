// The condition of each resource in a word or two: its reported state, unless the directors list a problem.

import { OnServerLoss } from "@v1/application";
import { UplinkState } from "@v1/cluster";
import { DeviceState, type Rail, type ServerPath, ServerState } from "@v1/common";
import { AdminState, type Director, DirectorRole } from "@v1/director";
import type { Lan } from "@v1/lan";
import { BindingState, type Profile, ProfileState } from "@v1/profile";
import { Reason } from "@v1/reason";
import type { San } from "@v1/san";
import type { Server } from "@v1/server";
import { verdictCondition } from "./application";
import { last, words } from "./format";
import { pathCondition } from "./paths";
import { excuse, offlineCondition } from "./planned";
import { doubt, noQuorum, problemIndex } from "./problems";
import { type Adapter, adaptersOf, all, cluster, get, profileOf, profilesOn, statusOf } from "./store";
import { judge } from "./verdict";

export type Tone = "good" | "busy" | "warn" | "bad" | "idle";
export type Condition = [tone: Tone, text: string];

function unlessInDoubt(condition: Condition): Condition {
  return condition[0] === "good" && doubt.value ? ["idle", "unknown"] : condition;
}

function judged(name: string, own: Condition, problems = problemIndex.value.of(name)): Condition {
  return unlessInDoubt(judge(name, own, problems));
}

export function serverCondition(server: Server): Condition {
  return judged(server.name, serverState(server));
}

export function directorCondition(director: Director): Condition {
  return judged(director.name, directorState(director));
}

export function uplinkCondition(director: string, network: string): Condition {
  return judged(network, uplinkState(director, network), problemIndex.value.ofUplink(director, network));
}

export function networkCondition({ name, uplinks }: Lan | San): Condition {
  const isUp = uplinks.some(({ director }) => uplinkState(director, name)[0] === "good");
  return judged(name, isUp ? ["good", "up"] : ["idle", "no uplink is up"]);
}

export function adapterCondition(adapter: Adapter): Condition {
  return judged(adapter.name, excused(adapterState(adapter), get("profiles", profileOf(adapter.name))));
}

export function profileCondition(profile: Profile): Condition {
  return judged(profile.name, excused(profileState(profile), profile));
}

function excused(own: Condition, profile?: Profile): Condition {
  return excuse(own, profile, get("servers", profile?.binding?.server ?? ""));
}

function isDrained(director: string): boolean {
  return get("directors", director)?.adminState === AdminState.DRAINED;
}

function serverState(server: Server): Condition {
  const { name, state, maintenance } = server;
  if (state === ServerState.ONLINE) return ["good", "online"];
  if (state === ServerState.DEGRADED) return [maintenance ? "idle" : "warn", "degraded"];
  if (state === ServerState.OFFLINE) return offlineCondition(server, profilesOn.value.get(name) ?? []);
  return ["idle", state === ServerState.UNCLAIMED ? "not joined" : "unknown"];
}

/** The tone of a server's cable or path that is down. */
function downTone(server: Server): Tone {
  if (server.state === ServerState.OFFLINE) return serverState(server)[0];
  return server.maintenance ? "warn" : "bad";
}

export function serverPath(server: Server, path: ServerPath): Condition {
  const [tone, text] = pathCondition(path);
  if (path.up) return [tone, text];
  return [isDrained(path.director) && !statusOf(path.director)?.alive ? "idle" : downTone(server), text];
}

/** Paths to directors that are down say nothing about the server's cable. */
export function serverRail(server: Server, rail: Rail): Tone {
  const paths = server.paths.filter((it) => it.rail === rail && statusOf(it.director)?.alive);
  if (paths.length === 0) return server.state === ServerState.OFFLINE ? downTone(server) : "idle";
  if (paths.every((path) => pathCondition(path)[0] === "good")) return doubt.value ? "idle" : "good";
  return paths.some((it) => it.up) ? "warn" : downTone(server);
}

/** A director's cable works if any path through it is up. */
export function directorRail(director: string, rail: Rail): Tone {
  if (statusOf(director)?.alive === false) return isDrained(director) ? "idle" : "bad";
  const among = cluster.value?.directors.flatMap((it) => (it.alive ? it.paths : [])) ?? [];
  const own = among.filter((it) => it.rail === rail && (it.director === director || it.peer === director));
  const reaches = ({ paths }: Server): boolean =>
    paths.some((it) => it.up && it.rail === rail && it.director === director);
  if (own.some((it) => it.up) || all("servers").some(reaches)) return doubt.value ? "idle" : "good";
  return own.length > 0 ? "bad" : "idle";
}

function directorState({ name, confirmedOff, role }: Director): Condition {
  const status = statusOf(name);
  if (!status) return ["idle", "unknown"];
  const drained = isDrained(name);
  const down = confirmedOff ? "confirmed off" : "down";
  if (!status.alive) return drained ? ["idle", `drained, ${down}`] : ["bad", down];
  if (noQuorum.value && name === cluster.value?.answeredBy) return ["bad", "no quorum"];
  if (status.standsStill) return [drained ? "warn" : "bad", "no lease"];
  if (drained) return ["warn", status.adapters > 0 ? `draining, ${status.adapters} left` : "drained"];
  return ["good", words(DirectorRole[role])];
}

function uplinkState(director: string, network: string): Condition {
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

function adapterState(adapter: Adapter): Condition {
  if (noQuorum.value && adapter.device?.state === DeviceState.UP) return ["warn", "up, in grace"];
  if (statusOf(adapter.home?.director ?? "")?.alive === false) return ["bad", "home down"];
  return absence(get("profiles", profileOf(adapter.name))) ?? deviceCondition(adapter);
}

/** Caches a function of a resource. Resources are replaced, never modified. */
export function cached<K extends object, V>(compute: (key: K) => V): (key: K) => V {
  const cache = new WeakMap<K, V>();
  return (key) => (cache.has(key) ? cache : cache.set(key, compute(key))).get(key) as V;
}

const profileState = cached((profile: Profile): Condition => {
  const own = verdictCondition(profile);
  const works = profile.status?.state === ProfileState.READY && profile.binding?.state === BindingState.ACTIVE;
  const atRisk = works && adaptersOf(profile).find((adapter) => deviceCondition(adapter)[0] === "warn");
  return atRisk ? ["warn", `${last(atRisk.name)} ${deviceCondition(atRisk)[1]}`] : own;
});

export function spareRole({ spare, sharedSpare, evacuated }: Server): string {
  if (sharedSpare) return evacuated ? "evacuated" : "shared spare";
  return spare ? "spare" : "";
}

export function serverNotes(server: Server): string {
  return [spareRole(server), server.maintenance && "maintenance"].filter(Boolean).join(", ");
}

/** Undefined if the profile does not ask for a spare. */
export function spareCondition(profile: Profile): Condition | undefined {
  if (!profile.binding || profile.onServerLoss !== OnServerLoss.SPARE) return undefined;
  const uncovered = cluster.value?.spareCoverage?.uncoveredProfiles.find((it) => it.profile === profile.name);
  const reason = uncovered?.problem?.reason;
  if (reason === Reason.MAINTENANCE) return ["warn", "takeover suspended"];
  if (reason === Reason.REPLACEMENT_WITHHELD) return ["warn", "takeover withheld"];
  return uncovered ? ["warn", "no spare"] : unlessInDoubt(["good", "covered by a spare"]);
}
