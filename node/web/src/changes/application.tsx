// The settings that profiles and templates share: their form fields, and their lines in the details.

import { OnServerLoss, ProfilePriority } from "@v1/application";
import type { Profile } from "@v1/profile";
import type { Template } from "@v1/template";
import type { ComponentChildren } from "preact";
import { type Field, MAP_KEY } from "../forms/fields";
import { bytes, integer, keyValues, keywords, profileNames, seconds } from "../forms/notations";
import { DEFAULT_RESTARTS, mountText, onFailureText } from "../model/application";
import { labels, size, words } from "../model/format";
import { Ref } from "../ui/parts";
import { choice, flag, rows, text } from "./builders";
import { LunPicker } from "./pickers";

const required = true;

export const application: Field[] = [
  flag("vm", "Virtual machine", { hint: "The server provides the adapters to QEMU, and does not use them itself." }),
  text("service", "Service", { hint: "An application that the server's configuration defines" }),
  flag("own_network", "Own network", { hint: "Names, addresses and ports do not clash with those of other profiles." }),
  choice(
    "on_failure",
    "If the service fails",
    () => [
      ["ON_FAILURE_NOTHING", "Only report it"],
      ["ON_FAILURE_RESTART", "Restart"],
      ["ON_FAILURE_MOVE", "Restart, then move"],
    ],
    { none: "Default: restart" },
  ),
  text("max_restarts", "Maximum restarts", {
    notation: integer,
    placeholder: String(DEFAULT_RESTARTS),
    hint: "On each server, 1 to 100",
  }),
  choice(
    "on_server_loss",
    "If the server is lost",
    () => [
      ["ON_SERVER_LOSS_STAY", "Stay"],
      ["ON_SERVER_LOSS_SPARE", "Move to a spare"],
    ],
    { none: "Default: stay" },
  ),
  text("quorum_grace", "Quorum grace", {
    notation: seconds,
    placeholder: "Default",
    hint: "How long traffic continues without a quorum, such as 7 d",
  }),
  text("memory_bytes", "Memory", { notation: bytes, hint: "What it needs on a spare, such as 48 GiB" }),
  choice(
    "priority",
    "Priority on spares",
    () => [
      ["PROFILE_PRIORITY_HIGH", "High"],
      ["PROFILE_PRIORITY_LOW", "Low"],
    ],
    { none: "Default: normal" },
  ),
  text("spare_labels", "Labels of the spare", { notation: keyValues, hint: "For example: rack=r1" }),
  text("apart", "Keep apart in group", { hint: "Profiles of a group belong on different servers." }),
  text("after", "Start after", { notation: profileNames, hint: "The profiles that the service needs, such as db" }),
  flag("spare_old_server", "Make the old server a spare", {
    hint: "After an automatic move, if it has no other profile",
  }),
  flag("maintenance", "Maintenance", { hint: "Suspends checks, restarts, remounts and automatic moves." }),
  rows("mounts", "Mounts", "mount", [
    text(MAP_KEY, "Name", { required, hint: "Mounted as /mnt/twinrail/PROFILE/NAME" }),
    text("size_bytes", "Size", { notation: bytes, hint: "The SAN's driver then creates or grows the volume." }),
    text("vhba", "vHBA", { hint: "For example: hba0, which is the default with a size" }),
    text("lun", "LUN", { notation: integer, placeholder: "0", Picker: LunPicker }),
    text("partition", "Partition", { notation: integer, placeholder: "Whole LUN" }),
    text("options", "Options", { notation: keywords, hint: "For example: noatime, discard" }),
    text("format", "Format", { hint: "ext4 or xfs, for a blank LUN. With a size, the default is ext4." }),
    flag("read_only", "Read-only"),
    flag("raw", "Raw", { hint: "The service opens the disk itself." }),
  ]),
];

export function applicationFacts(settings: Profile | Template): Record<string, ComponentChildren> {
  const { service, mounts, onServerLoss, spareLabels, vm, apart, spareOldServer, maintenance, quorumGrace } = settings;
  return {
    "Used by": vm && "a virtual machine",
    Service: service,
    Network: settings.ownNetwork && "its own",
    Mounts: Object.entries(mounts)
      .map(([name, mount]) => mountText(name, mount))
      .join(", "),
    "On failure": onFailureText(settings),
    "Server loss": onServerLoss === OnServerLoss.SPARE ? "moves to a spare" : "stays",
    "Quorum grace": quorumGrace && seconds.format(`${quorumGrace.seconds}s`),
    Memory: settings.memoryBytes > 0 && size(settings.memoryBytes),
    Priority: settings.priority > 0 && words(ProfilePriority[settings.priority]),
    "Spare labels": labels(spareLabels),
    "Apart group": apart,
    "Starts after":
      settings.after.length > 0 &&
      settings.after.map((name, index) => [index > 0 && ", ", <Ref key={name} to={name} />]),
    "Old server": spareOldServer && "becomes a spare after an automatic move",
    Maintenance: maintenance && "checks, restarts, remounts and automatic moves are suspended",
  };
}
