// The form fields of each kind of resource.

import type { JsonObject } from "@bufbuild/protobuf";
import { DirectorRole } from "@v1/director";
import type { Collection } from "../api/resources";
import { type Draft, type Field, MAP_KEY, type Option } from "../forms/fields";
import {
  accessRules,
  addresses,
  bandwidth,
  bytes,
  integer,
  integers,
  keyValues,
  phrases,
  prefixLength,
  seconds,
  vlan,
} from "../forms/notations";
import { short } from "../model/format";
import { all } from "../model/store";
import { application } from "./application";
import { choice, flag, rows, text } from "./builders";
import { DevicePicker, LunPicker, LunsPicker, TargetPicker } from "./pickers";

const [required, advanced, wide] = [true, true, true];

export function options(resources: { name: string }[]): Option[] {
  return resources.map(({ name }) => [name, short(name)]);
}

export function every(collection: Collection): () => Option[] {
  return () => options(all(collection));
}

export function pools(kind: string): () => Option[] {
  return () => options(all("pools").filter((it) => it.ranges.case === kind));
}

export function gateways(): Option[] {
  return options(all("directors").filter((it) => it.role !== DirectorRole.WITNESS));
}

export function name(key: string): Field {
  return text(key, "Name", { required });
}

export function description(key: string): Field[] {
  return [text(key, "Description", { wide, placeholder: "Optional" })];
}

/** The first name of `eth0`, `eth1`, … that is not taken. */
export function freeName(stem: string, first: number, taken: unknown[]): string {
  const names = new Set(taken);
  let number = first;
  while (names.has(stem + number)) number++;
  return stem + number;
}

function numbered(stem: string): (rows: Draft[]) => JsonObject {
  return (present) => ({
    [MAP_KEY]: freeName(
      stem,
      0,
      present.map((it) => it.values[MAP_KEY]),
    ),
  });
}

const qos = choice("qos_policy", "QoS policy", every("qosPolicies"));
const railSpeed = text("rail_mbps", "Rail speed", { notation: bandwidth, placeholder: "Detected" });

/** The restrictions that a vNIC and a LAN have in common. `parent` is the message that holds them. */
function restrictions(parent: string): Field[] {
  return [
    flag(`${parent}.enforce_addresses`, "Enforce addresses", {
      advanced,
      hint: "A vNIC sends only from its own IP addresses, and not as a router or DHCP server.",
    }),
    choice(`${parent}.access_list`, "Access list", every("accessLists"), { advanced }),
    text(`${parent}.peers`, "Peers", {
      notation: addresses,
      advanced,
      wide,
      placeholder: "Not isolated",
      hint: "The only MACs with which a vNIC exchanges frames",
    }),
  ];
}

function allowedPools(key: string, label: string, kind: string): Field {
  return { kind: "choices", key, label, options: pools(kind), advanced, hint: "If none is chosen, any is allowed." };
}

export const accessList: Field[] = [
  text("rules", "Rules", {
    notation: accessRules,
    multiline: true,
    wide,
    placeholder: "allow in tcp from 10.0.0.0/8 port 443\nallow out tcp established",
    hint: "One rule on each line. The first match decides, and other packets are dropped.",
  }),
];

const vnicSettings: Field[] = [
  choice("lan", "LAN", every("lans"), { required }),
  text("vlan", "VLAN", { notation: vlan, placeholder: "native", hint: "An ID, or trunk 10, 20" }),
  qos,
  { kind: "choices", key: "ip_pools", label: "IP pools", options: pools("ip") },
  text("mtu", "MTU", { notation: integer, placeholder: "1500", advanced }),
  text("device_name", "Device name", { advanced, hint: "{profile} stands for the profile's name." }),
  text("routes", "Routes", {
    notation: phrases,
    advanced,
    wide,
    hint: "For example: default via 10.0.0.1, 10.9.0.0/24",
  }),
  text("allowed_macs", "Additional source MACs", { notation: addresses, advanced, wide, hint: "A list, or any" }),
  ...restrictions("restrictions"),
  text("restrictions.allowed_sources", "Allowed sources", {
    notation: addresses,
    advanced,
    wide,
    hint: "Further addresses or prefixes, if addresses are enforced",
  }),
];

const vhbaSettings: Field[] = [
  choice("san", "SAN", every("sans"), { required }),
  qos,
  text("lun_mask", "LUNs", { notation: integers, placeholder: "All", advanced, Picker: LunsPicker }),
  text("boot_lun", "Boot LUN", { notation: integer, advanced, Picker: LunPicker }),
  text("shared_luns", "Shared LUNs", { notation: integers, placeholder: "None", advanced, Picker: LunsPicker }),
];

export const vnic: Field[] = [
  choice("mac_pool", "MAC pool", pools("mac"), { none: "None: use a fixed MAC" }),
  text("fixed_mac", "Fixed MAC", { without: "mac_pool", required }),
  ...vnicSettings,
  text("addresses", "IP addresses", { notation: addresses, wide, hint: "With prefix lengths, such as 10.0.0.5/24" }),
];

export const vhba: Field[] = [
  choice("wwn_pool", "WWN pool", pools("wwn"), { none: "None: use fixed WWNs" }),
  text("fixed_wwns.wwpn", "WWPN", { without: "wwn_pool", required }),
  text("fixed_wwns.wwnn", "WWNN", { without: "wwn_pool", required }),
  ...vhbaSettings,
];

export const template: Field[] = [
  choice(
    "mode",
    "Changes apply to",
    () => [
      ["TEMPLATE_MODE_INITIAL", "New profiles (initial)"],
      ["TEMPLATE_MODE_UPDATING", "All profiles (updating)"],
    ],
    { required },
  ),
  rows(
    "vnics",
    "vNICs",
    "vNIC",
    [name(MAP_KEY), choice("mac_pool", "MAC pool", pools("mac"), { required }), ...vnicSettings],
    { initial: numbered("eth") },
  ),
  rows(
    "vhbas",
    "vHBAs",
    "vHBA",
    [name(MAP_KEY), choice("wwn_pool", "WWN pool", pools("wwn"), { required }), ...vhbaSettings],
    { initial: numbered("hba") },
  ),
  ...application.map((it) => ({ ...it, advanced })),
];

/** A new row gets the next director, and the port of the row before it. */
function uplinks(port: Field, hint: string): Field {
  const initial = (present: Draft[]): JsonObject => ({
    director: gateways().find(([director]) => present.every((it) => it.values.director !== director))?.[0] ?? "",
    port: String(present.at(-1)?.values.port ?? ""),
  });
  return rows("uplinks", "Uplinks", "uplink", [choice("director", "Director", gateways, { required }), port], {
    hint,
    initial,
    follows: "port",
  });
}

export const lan: Field[] = [
  text("port_mbps", "Port speed", { notation: bandwidth, placeholder: "Detected" }),
  uplinks(
    text("port", "Device", { required, Picker: DevicePicker }),
    "Each director's network device on this LAN, such as eno1",
  ),
  text("limits.allowed_vlans", "Allowed VLANs", {
    advanced,
    placeholder: "Any",
    hint: "For example: native, 10-20, 30",
  }),
  text("limits.allowed_prefixes", "Allowed IP prefixes", { notation: addresses, advanced, placeholder: "Any" }),
  allowedPools("limits.allowed_mac_pools", "Allowed MAC pools", "mac"),
  ...restrictions("limits"),
];

function chap(prefix: string, label: string): Field[] {
  const secret = { secret: true, hint: "If empty, a stored secret is kept." };
  return [text(`${prefix}user`, `${label} user`), text(`${prefix}secret`, `${label} secret`, secret)];
}

export const san: Field[] = [
  uplinks(
    text("port", "Target", { required, wide, Picker: TargetPicker }),
    "iscsi://ADDRESS/TARGET-NAME, fc:HBA-WWPN, or file:/DIRECTORY on a single director",
  ),
  ...[
    ...chap("chap.", "CHAP"),
    text("driver", "Driver", { hint: "Creates volumes and snapshots. Each director defines it in drivers.d." }),
    text("initiator_prefix", "Initiator prefix", { hint: "For arrays that reject naa. names" }),
    ...chap("target_chap.", "Mutual CHAP"),
    choice(
      "fence",
      "Fence",
      () => [
        ["SAN_FENCE_LUN_RESET", "LUN reset"],
        ["SAN_FENCE_LOGIN", "Login only"],
      ],
      { required, hint: "Without the reset, some arrays lose data." },
    ),
    flag("header_digest", "Header digest"),
    flag("data_digest", "Data digest"),
    allowedPools("allowed_wwn_pools", "Allowed WWN pools", "wwn"),
    rows("vhba_chap", "CHAP for single vHBAs", "account", [text(MAP_KEY, "WWPN", { required }), ...chap("", "CHAP")]),
    rows("disks", "Disks of a file SAN", "disk", [
      name(MAP_KEY),
      text("octets", "Size", { notation: bytes, required }),
      text("block_length", "Block size", { notation: integer, placeholder: "512" }),
    ]),
    rows("masks", "LUNs of a file SAN", "LUN", [
      text("wwpn", "WWPN", { required }),
      text("lun", "LUN", { notation: integer, placeholder: "0" }),
      text("disk", "Disk", { required }),
    ]),
  ].map((it) => ({ ...it, advanced })),
];

const RANGE_EXAMPLES = {
  mac: "02:54:57:00:00:00 to 02:54:57:00:ff:ff",
  wwn: "50:01:43:80:00:00:00:00 to 50:01:43:80:00:00:ff:ff",
  ip: "10.0.0.100 to 10.0.0.199",
};

export function pool(message: JsonObject): Field[] {
  const [kind, example] = Object.entries(RANGE_EXAMPLES).find(([it]) => it in message) ?? [];
  const bounds = [text("first", "First", { required }), text("last", "Last", { required })];
  return [
    kind === "ip"
      ? text("ip.prefix_length", "Prefix length", { notation: prefixLength, required })
      : text("quarantine", "Quarantine", {
          notation: seconds,
          placeholder: "10 min",
          hint: "Before a released address is reused",
        }),
    rows(`${kind}.ranges`, "Ranges", "range", bounds, { required, hint: `For example: ${example}` }),
  ];
}

export const qosPolicy: Field[] = [
  text("min_mbps", "Guarantee", { notation: bandwidth, placeholder: "None", hint: "For example: 2 Gb/s" }),
  text("max_mbps", "Limit", { notation: bandwidth, placeholder: "None" }),
  text("burst_kib", "Burst in KiB", { notation: integer, placeholder: "Default", advanced }),
  text("priority", "802.1Q priority", { notation: integer, placeholder: "Unchanged", advanced }),
];

const ROLES: Option[] = [
  ["ROLE_VIEWER", "Viewer: changes nothing"],
  ["ROLE_SERVER_ADMIN", "Server admin: servers, profiles, templates and adapters"],
  ["ROLE_NETWORK_ADMIN", "Network admin: LANs, vNICs, pools and QoS policies"],
  ["ROLE_STORAGE_ADMIN", "Storage admin: SANs, vHBAs, pools and QoS policies"],
  ["ROLE_CLUSTER_ADMIN", "Cluster admin: everything"],
];

export const user: Field[] = [
  {
    kind: "choices",
    key: "roles",
    label: "Roles",
    options: () => ROLES,
    wide,
    hint: "Every role can read everything except the profiles' logs.",
  },
];

export const server: Field[] = [
  flag("spare", "Hot spare", { hint: "A spare is reserved for the profiles of a lost server." }),
  flag("shared_spare", "Shared spare", { hint: "Runs its own profiles, and takes others while it has room." }),
  text("labels", "Labels", { notation: keyValues, hint: "For example: rack=r1" }),
  text("max_adapters", "Maximum adapters", { notation: integer, placeholder: "256" }),
  railSpeed,
];

export const director: Field[] = [
  choice(
    "role",
    "Role",
    () => [
      ["DIRECTOR_ROLE_ACTIVE", "Active"],
      ["DIRECTOR_ROLE_SPARE", "Spare"],
      ["DIRECTOR_ROLE_WITNESS", "Witness"],
    ],
    { required },
  ),
  text("api_address", "API address", { required }),
  choice("server", "Server on the same machine", every("servers"), { none: "None" }),
  text("labels", "Labels", { notation: keyValues, hint: "For example: rack=r1" }),
  railSpeed,
];
