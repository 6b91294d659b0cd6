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
  }),
);

/** A field name or a reason code in words: `VLAN_MTU_TOO_LOW` becomes `VLAN MTU too low`. */
export function term(name: string): string {
  return (FIELDS.get(name) ?? words(name))
    .replace(/\b(api|mac|mtu|v?lan|san|ww[pn]?n|ip|lun|chap)(?=s?\b)/g, (acronym) => acronym.toUpperCase())
    .replace(/^uplinks\[(.*)]$/, "uplink of $1")
    .replace(/^rules\[(\d+)]$/, (_, index) => `rule ${Number(index) + 1}`)
    .replace("qos", "QoS");
}
