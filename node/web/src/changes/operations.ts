// The changes that are not plain edits: deployments, moves, maintenance and tokens.

import { ClusterService, RebalanceBasis } from "@v1/cluster";
import { ServerState } from "@v1/common";
import { DirectorService } from "@v1/director";
import { type Profile, ProfileService } from "@v1/profile";
import { QosPolicyService } from "@v1/qos_policy";
import { ServerService } from "@v1/server";
import { TokenService } from "@v1/token";
import { VhbaService } from "@v1/vhba";
import { VnicService } from "@v1/vnic";
import type { Option } from "../forms/fields";
import { short } from "../model/format";
import { serverCondition, serverNotes } from "../model/health";
import { type Adapter, all, isVnic } from "../model/store";
import { choice, text } from "./builders";
import type { Change } from "./change";
import { create, KINDS } from "./kinds";
import { description, every, freeName, gateways, name, pools } from "./settings";

const required = true;

function servers(except?: string): () => Option[] {
  return () =>
    all("servers")
      .filter((it) => it.name !== except)
      .map((it) => {
        const notes = [serverNotes(it), it.state !== ServerState.ONLINE && serverCondition(it)[1]].filter(Boolean);
        return [it.name, short(it.name) + (notes.length > 0 ? ` (${notes.join(", ")})` : "")];
      });
}

export function newProfile(): Change {
  return {
    ...create(KINDS.profiles),
    fields: [
      name("profile_id"),
      choice("profile.template", "Template", every("templates")),
      choice("server", "Server", servers(), { none: "Do not deploy yet" }),
      ...description("profile.description"),
    ],
    shows: (request) => `profiles/${request.profile_id}`,
  };
}

export function deployTemplate(template: string, server?: string): Change {
  const id = freeName(
    `${short(template)}-`,
    1,
    all("profiles").map((it) => short(it.name)),
  );
  return {
    ...create(KINDS.profiles, { template }, { profile_id: id, ...(server && { server }) }),
    title: `Deploy template ${short(template)}`,
    verb: "Deploy",
    fields: [
      text("profile_id", "Profile name", { required }),
      choice("server", "Server", servers(), { required }),
      ...description("profile.description"),
    ],
  };
}

/** Deploys a profile, or moves it if it is deployed. */
export function place(profile: Profile, server?: string): Change {
  const verb = profile.binding ? "Move" : "Deploy";
  const canChoose = !profile.binding && all("servers").some((it) => it.sharedSpare);
  const more = canChoose ? { none: "The shared spare with the most room" } : { required };
  return {
    title: `${verb} profile ${short(profile.name)}`,
    verb,
    intro:
      profile.binding &&
      `Its adapters leave ${short(profile.binding.server)}, and keep their MACs and WWNs on the new server.`,
    method: profile.binding ? ProfileService.method.moveProfile : ProfileService.method.deployProfile,
    request: { name: profile.name, ...(server && { server }) },
    fields: [choice("server", "Server", servers(profile.binding?.server), more)],
  };
}

export function undeploy(name: string): Change {
  const intro = "The server loses the adapters. The profile keeps its MACs and WWNs.";
  const method = ProfileService.method.undeployProfile;
  return { title: `Undeploy profile ${short(name)}`, verb: "Undeploy", intro, danger: true, method, request: { name } };
}

export function cancelRelease(name: string): Change {
  const method = ProfileService.method.cancelRelease;
  return { title: `Keep ${short(name)} on its server`, verb: "Keep", method, request: { name } };
}

export function stop(name: string): Change {
  const intro = "The profile keeps its adapters, addresses and mounts. The service stays stopped until you start it.";
  const method = ProfileService.method.stopProfile;
  return { title: `Stop profile ${short(name)}`, verb: "Stop", intro, danger: true, method, request: { name } };
}

export function start(name: string): Change {
  const intro = "This also resets the limits on automatic restarts and moves.";
  const method = ProfileService.method.startProfile;
  return { title: `Start profile ${short(name)}`, verb: "Start", intro, method, request: { name } };
}

export function restart(name: string): Change {
  const intro = "The file systems stay mounted. This also resets the limits on automatic restarts and moves.";
  const method = ProfileService.method.restartProfile;
  return { title: `Restart profile ${short(name)}`, verb: "Restart", intro, method, request: { name } };
}

export function setMaintenance(name: string, maintenance: boolean): Change {
  const verb = maintenance ? "Begin maintenance" : "End maintenance";
  const effect = maintenance ? "Suspends" : "Resumes";
  return {
    title: `${verb} of profile ${short(name)}`,
    verb,
    intro: `${effect} checks, restarts, remounts and automatic moves, including the takeover of a lost server.`,
    method: ProfileService.method.updateProfile,
    request: { profile: { name, maintenance }, update_mask: "maintenance" },
  };
}

export function addVnic({ name: parent, vnics }: Profile): Change {
  return create(
    KINDS.vnics,
    { mac_pool: pools("mac")()[0]?.[0] ?? "" },
    { parent, vnic_id: freeName("eth", 0, Object.keys(vnics)) },
  );
}

export function addVhba({ name: parent, vhbas }: Profile): Change {
  return create(
    KINDS.vhbas,
    { wwn_pool: pools("wwn")()[0]?.[0] ?? "" },
    { parent, vhba_id: freeName("hba", 0, Object.keys(vhbas)) },
  );
}

export function moveHome(adapter: Adapter): Change {
  return {
    title: `Move ${short(adapter.name)} to another director`,
    verb: "Move",
    method: isVnic(adapter) ? VnicService.method.moveVnicHome : VhbaService.method.moveVhbaHome,
    request: { name: adapter.name },
    fields: [
      choice("director", "Director", () => gateways().filter(([it]) => it !== adapter.home?.director), { required }),
    ],
  };
}

export function evacuate(name: string, target = ""): Change {
  return {
    title: `Evacuate server ${short(name)}`,
    verb: "Evacuate",
    method: ServerService.method.evacuateServer,
    request: { name, target },
    fields: [choice("target", "Move all profiles to", servers(name), { none: "A spare server" })],
  };
}

export function refill(name: string): Change {
  const intro = "Moves back the profiles that a takeover or an evacuation took from it. Their services restart.";
  const method = ServerService.method.refillServer;
  return { title: `Refill server ${short(name)}`, verb: "Refill", intro, method, request: { name } };
}

export function setServerMaintenance(name: string, maintenance: boolean): Change {
  const verb = maintenance ? "Begin maintenance" : "End maintenance";
  return {
    title: `${verb} of server ${short(name)}`,
    verb,
    intro: maintenance
      ? "The server's own problems become informational, and it is not chosen as a spare. Its profiles stay: evacuate or stop them before you power it off."
      : "The server's problems get their usual severity again. If it is a spare, the cluster can choose it again.",
    method: ServerService.method.updateServer,
    request: { server: { name, maintenance }, update_mask: "maintenance" },
  };
}

export function confirmOff(machine: "server" | "director", name: string): Change {
  return {
    title: `Confirm that ${machine} ${short(name)} is off`,
    verb: "Confirm off",
    danger: true,
    warning: `Check the power of ${short(name)} yourself first. A false confirmation can destroy data.`,
    intro: `Moves then no longer wait for its quorum grace. This does not power the ${machine} off, and ends when it returns.`,
    confirmation: short(name),
    method: machine === "server" ? ServerService.method.confirmServerOff : DirectorService.method.confirmDirectorOff,
    request: { name },
  };
}

export function drain(name: string): Change {
  const intro = "The leadership moves, and so does each adapter that another director can serve.";
  const forceRisk = "Adapters may lose their guaranteed bandwidth.";
  const method = DirectorService.method.drainDirector;
  return { title: `Drain director ${short(name)}`, verb: "Drain", intro, forceRisk, method, request: { name } };
}

export function resume(name: string): Change {
  const intro = "Adapters do not move back until you rebalance.";
  const method = DirectorService.method.resumeDirector;
  return { title: `Resume director ${short(name)}`, verb: "Resume", intro, method, request: { name } };
}

export function rebalance(): Change {
  const intro = "Spreads the adapters evenly over the active directors. Traffic continues.";
  return {
    title: "Rebalance adapters",
    verb: "Rebalance",
    intro,
    method: ClusterService.method.rebalance,
    request: {},
  };
}

export function rebalanceTraffic(): Change {
  return {
    ...rebalance(),
    title: "Rebalance traffic",
    intro: "Moves busy adapters until the directors' traffic of the last ten minutes is even. Traffic continues.",
    request: { by: RebalanceBasis.TRAFFIC },
  };
}

export function enforce(): Change {
  return {
    title: "Enforce QoS policies",
    verb: "Enforce",
    method: QosPolicyService.method.enforceQosPolicies,
    request: {},
  };
}

export function joinToken(machine: "server" | "director"): Change {
  const { createServerToken, createDirectorToken } = TokenService.method;
  const command = `twinrail ${machine} join`;
  return {
    title: `Join a ${machine}`,
    verb: "Create token",
    intro:
      machine === "director" ? "A director's token grants access to the private key of the cluster's CA." : undefined,
    method: machine === "server" ? createServerToken : createDirectorToken,
    request: {},
    fields: [name(`${machine}_id`)],
    token: { label: "Join token", advice: `Run \`${command}\` as root on the ${machine}, and paste this token.` },
  };
}

export function approve(key: string): Change {
  return {
    title: "Approve a diskless machine",
    verb: "Approve",
    intro: `Any machine on a rail can ask for approval. Check that its console shows the key ${key}.`,
    method: ServerService.method.approveMachine,
    request: { key },
    fields: [name("server_id")],
  };
}

export function loginLink(user: string): Change {
  return {
    title: `Login link for ${short(user)}`,
    verb: "Create link",
    intro: "Anyone who has the link can act as this user for 24 hours.",
    method: TokenService.method.createLoginToken,
    request: { user },
    token: {
      label: "Login link",
      advice: "Send this link over a private channel.",
      prefix: `${location.origin}/#login=`,
    },
  };
}

export function newLan(): Change {
  return create(KINDS.lans, { uplinks: gateways().map(([director]) => ({ director })) });
}

export function newSan(): Change {
  return create(KINDS.sans, { uplinks: gateways().map(([director]) => ({ director })), fence: "SAN_FENCE_LUN_RESET" });
}

export function newPool(kind: "mac" | "wwn" | "ip"): Change {
  return { ...create(KINDS.pools, { [kind]: { ranges: [{}] } }), title: `New ${kind.toUpperCase()} pool` };
}

export function newTemplate(): Change {
  return create(KINDS.templates, { mode: "TEMPLATE_MODE_INITIAL", vnics: { eth0: {} } });
}
