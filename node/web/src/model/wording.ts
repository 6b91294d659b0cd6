// Translates the API's field names, codes and durations into the words of the UI.

import { duration, words } from "./format";

/** The fields whose names are not their labels, or that the API's messages mention. */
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
    block_length: "block size",
    octets: "size",
  }),
);

const MS_PER_UNIT: Record<string, number> = { s: 1000, ms: 1, µs: 0.001 };

/** A field name or a reason code in words: `VLAN_MTU_TOO_LOW` becomes `VLAN MTU too low`. */
export function term(name: string): string {
  return (FIELDS.get(name) ?? words(name))
    .replace(/\b(api|mac|mtu|v?lan|san|ww[pn]?n|ip|lun|chap)(?=s?\b)/g, (acronym) => acronym.toUpperCase())
    .replace(/^uplinks\[(.*)]$/, "uplink of $1")
    .replace("qos", "QoS");
}

/** Rewords a message of the API. Commands, paths and quoted input stay as they are. */
export function plain(message: string): string {
  return message.replace(/`[^`]*`|"[^"]*"|(?<!\w)'[^']*'|[\wµ./-]*\w/g, (word) => {
    const [, amount, unit = ""] = /^(\d+\.\d+)(s|ms|µs)$/.exec(word) ?? [];
    if (amount) return duration(Number(amount) * Number(MS_PER_UNIT[unit]));
    return word.includes("_") && FIELDS.has(word) ? `the ${FIELDS.get(word)}` : word;
  });
}
