// Translates the API's field names and codes into the words of the UI.

import { words } from "./format";

/** The fields whose names are not their labels. */
const FIELDS = new Map(
  Object.entries({
    min_mbps: "guarantee",
    max_mbps: "limit",
    burst_kib: "burst in KiB",
    rail_mbps: "rail speed",
    port_mbps: "port speed",
    max_adapters: "maximum adapters",
    max_restarts: "maximum restarts",
    memory_bytes: "memory",
    mac_pool: "MAC pool",
    fixed_mac: "fixed MAC",
    wwn_pool: "WWN pool",
    fixed_wwns: "fixed WWNs",
    allowed_macs: "additional source MACs",
    lun_mask: "LUNs",
    boot_lun: "boot LUN",
    shared_luns: "shared LUNs",
    block_length: "block size",
    octets: "size",
    local_name: "name on servers",
    quarantine_seconds: "quarantine in seconds",
    "rails.a": "address on rail A",
    "rails.b": "address on rail B",
  }),
);

/** What precedes the key of a map's entry, if that is not the singular of the map's name. */
const ENTRIES = new Map(
  Object.entries({
    after: "starts after",
    uplinks: "uplink of",
    masks: "LUNs of",
    vhba_chap: "CHAP of",
    volume: "volume of",
  }),
);

/** A field name or a reason code in words: `VLAN_MTU_TOO_LOW` becomes `VLAN MTU too low`. */
export function term(name: string): string {
  const [, map, key, rest] = /^(\w+)\[(.*)]\.?(.*)$/.exec(name) ?? [];
  if (map === "rules") return `rule ${Number(key) + 1}`;
  if (map) return `${ENTRIES.get(map) ?? term(map).replace(/s$/, "")} ${key}${rest ? `, ${term(rest)}` : ""}`;
  return (FIELDS.get(name) ?? words(name).replaceAll(".", " "))
    .replace(/\b(api|mac|mtu|v?lan|san|ww[pn]?n|ip|lun|chap)(?=s?\b)/g, (acronym) => acronym.toUpperCase())
    .replace("qos", "QoS");
}
