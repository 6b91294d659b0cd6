// The changes of snapshots and volumes.

import { Role } from "@v1/user";
import { type Snapshot, type Volume, VolumeService } from "@v1/volume";
import { integer, seconds } from "../forms/notations";
import { short } from "../model/format";
import { profileOf } from "../model/store";
import { choice, flag, text } from "./builders";
import type { Change } from "./change";
import { every, name } from "./settings";

const required = true;
const { method } = VolumeService;

/** Who may take and delete snapshots. */
export const SNAPSHOTS = { roles: [Role.SERVER_ADMIN, Role.STORAGE_ADMIN] };

export function snapshotId(snapshot: Snapshot): string {
  return snapshot.name.slice(snapshot.name.lastIndexOf("/") + 1);
}

function label(snapshot: Snapshot): string {
  return `snapshot ${snapshotId(snapshot)} of ${short(profileOf(snapshot.name))}`;
}

export function takeSnapshot(parent: string): Change {
  return {
    title: `Take a snapshot of ${short(parent)}`,
    verb: "Take snapshot",
    intro: "It covers all writable mounts at one moment. Writes pause while the array takes it.",
    method: method.createSnapshot,
    request: { parent },
    fields: [name("snapshot_id")],
  };
}

export function freeze(profile: string): Change {
  return {
    title: `Freeze ${short(profile)}`,
    verb: "Freeze",
    intro: "Holds all writes for this time, so that the array can take a snapshot by its own means.",
    method: method.freezeProfile,
    request: { name: profile, duration: "30s" },
    fields: [text("duration", "Duration", { required, notation: seconds, hint: "1 s to 5 min" })],
  };
}

export function restoreSnapshot(snapshot: Snapshot): Change {
  return {
    title: `Restore ${label(snapshot)}`,
    verb: "Restore",
    danger: true,
    intro: "The service is stopped and started again. The replaced data is kept as a new snapshot.",
    method: method.restoreSnapshot,
    request: { name: snapshot.name },
  };
}

export function cloneSnapshot(snapshot: Snapshot): Change {
  return {
    title: `Clone ${label(snapshot)}`,
    verb: "Clone",
    intro: "The clone has the original's service and IP addresses, so it needs a network of its own.",
    forceRisk: "The clone can reach the other profiles on that network.",
    method: method.cloneProfile,
    request: { snapshot: snapshot.name },
    fields: [
      name("profile_id"),
      text("vlan", "VLAN", { notation: integer, placeholder: "Native" }),
      choice("lan", "LAN", every("lans"), { none: "That of the original" }),
    ],
    shows: (request) => `profiles/${request.profile_id}`,
  };
}

export function deleteSnapshot(snapshot: Snapshot): Change {
  const request = { name: snapshot.name };
  return { title: `Delete ${label(snapshot)}`, verb: "Delete", danger: true, method: method.deleteSnapshot, request };
}

export function attachVolume(volume: Volume): Change {
  return {
    title: `Attach volume ${short(volume.name)}`,
    verb: "Attach",
    method: method.attachVolume,
    request: { name: volume.name },
    fields: [
      choice("profile", "Profile", every("profiles"), { required }),
      text("mount", "Name of the new mount", { required }),
      flag("raw", "Raw", { hint: "The service opens the disk itself." }),
    ],
  };
}

export function deleteVolume(volume: Volume): Change {
  return {
    title: `Delete volume ${short(volume.name)}`,
    verb: "Delete",
    danger: true,
    confirmation: short(volume.name),
    method: method.deleteVolume,
    request: { name: volume.name },
  };
}
