// The columns of each list, after the name.

import type { AccessList } from "@v1/access_list";
import type { Director } from "@v1/director";
import type { Lan } from "@v1/lan";
import type { Pool } from "@v1/pool";
import type { Profile } from "@v1/profile";
import type { QosPolicy } from "@v1/qos_policy";
import type { San } from "@v1/san";
import type { Server } from "@v1/server";
import { type Template, TemplateMode } from "@v1/template";
import { Role, type User } from "@v1/user";
import { reserved } from "../details/machines";
import { vlanText } from "../details/profiles";
import { count, labels, numbers, short, words } from "../model/format";
import {
  adapterCondition,
  directorCondition,
  networkCondition,
  profileCondition,
  serverCondition,
  serverNotes,
  spareCondition,
  uplinkCondition,
} from "../model/health";
import { usedBy } from "../model/references";
import { type Adapter, all, get, isVnic, profileOf, profilesOn, rates, statusOf } from "../model/store";
import { bandwidthColumn, linkColumn, stateColumn } from "../ui/cells";
import { Badge, Home, Refs } from "../ui/parts";
import { busier, Rate } from "../ui/Rate";
import type { Column, Columns } from "../ui/Table";

function adapterCounts({ vnics, vhbas }: Profile | Template): string {
  const kinds = Object.entries({ vNIC: Object.keys(vnics).length, vHBA: Object.keys(vhbas).length });
  return kinds.flatMap(([noun, number]) => (number ? count(number, noun) : [])).join(", ");
}

function users({ name }: { name: string }): string {
  return String(usedBy.value.get(name)?.filter((user) => user !== profileOf(user)).length ?? 0);
}

function identity(adapter: Adapter): string {
  return isVnic(adapter) ? adapter.mac : adapter.wwpn;
}

function addresses(adapter: Adapter): string[] {
  return isVnic(adapter) ? adapter.addresses : [];
}

/** Only an IPv6 pool has more addresses, and their exact number is of no use. */
const MAX_EXACT_COUNT = 1_000_000_000_000n;

function freeAddresses({ usage }: Pool): string {
  if (!usage) return "";
  if (usage.free > MAX_EXACT_COUNT) return "more than a trillion";
  const quarantined = usage.quarantined ? `, ${numbers.format(usage.quarantined)} quarantined` : "";
  const retired = usage.retired ? `, ${numbers.format(usage.retired)} retired` : "";
  return `${numbers.format(usage.free)} of ${numbers.format(usage.total)}${quarantined}${retired}`;
}

const GUARANTEED: Column<Server | Director> = {
  show: (machine) => reserved(machine.bandwidth),
  order: (machine) => machine.bandwidth?.guaranteedMbps,
};

export const SERVER_COLUMNS: Columns<Server> = {
  State: stateColumn(serverCondition, serverNotes),
  Profiles: {
    show({ name }) {
      const profiles = profilesOn.value.get(name);
      return profiles && <Refs to={profiles.map((profile) => profile.name)} />;
    },
    order: ({ name }) => profilesOn.value.get(name)?.length,
  },
  Guaranteed: GUARANTEED,
  Labels: (it) => labels(it.labels),
  Version: (it) => it.version,
};

export const DIRECTOR_COLUMNS: Columns<Director> = {
  State: stateColumn(directorCondition, ({ name }) => (statusOf(name)?.leader ? "leader" : "")),
  Adapters: (it) => String(statusOf(it.name)?.adapters ?? 0),
  Guaranteed: GUARANTEED,
  API: (it) => it.apiAddress,
  Version: (it) => it.version,
};

export const PROFILE_COLUMNS: Columns<Profile> = {
  State: stateColumn(profileCondition),
  Server: linkColumn((profile) => profile.binding?.server),
  Template: linkColumn((profile) => profile.template),
  Adapters: adapterCounts,
  Spare: stateColumn(spareCondition),
};

export const ADAPTER_COLUMNS: Columns<Adapter> = {
  State: stateColumn(adapterCondition),
  Server: linkColumn(({ name }) => get("profiles", profileOf(name))?.binding?.server),
  "MAC or WWPN": {
    show: (adapter) => <span class="mono">{identity(adapter)}</span>,
    // In decimal, because the natural order of text misreads hexadecimal digits.
    order: (adapter) => String(BigInt(`0x0${identity(adapter).replaceAll(":", "")}`)),
  },
  Network: linkColumn((adapter) => (isVnic(adapter) ? adapter.lan : adapter.san)),
  VLAN: (adapter) => (isVnic(adapter) ? vlanText(adapter.vlan) : ""),
  IP: {
    show: (adapter) =>
      addresses(adapter).map((address) => (
        <div key={address} class="mono">
          {address}
        </div>
      )),
    order: (adapter) => addresses(adapter)[0],
  },
  Home: { show: ({ home }) => <Home director={home?.director} />, order: ({ home }) => home?.director },
  Rate: {
    show: ({ name }) => <Rate traffic={rates.value.get(name)} />,
    order({ name }) {
      const traffic = rates.value.get(name);
      return traffic && busier(traffic);
    },
  },
};

export const TEMPLATE_COLUMNS: Columns<Template> = {
  Mode: (it) => words(TemplateMode[it.mode]),
  Adapters: adapterCounts,
  Service: (it) => it.service,
  Profiles: (it) => String(all("profiles").filter(({ template }) => template === it.name).length),
};

export const NETWORK_COLUMNS: Columns<Lan | San> = {
  State: stateColumn<Lan | San>(networkCondition),
  Uplinks: {
    show: ({ name, uplinks }) => (
      <div class="inline">
        {uplinks.map(({ director }) => {
          const [tone, text] = uplinkCondition(director, name);
          return <Badge key={director} is={[tone, `${short(director)}: ${text}`]} />;
        })}
      </div>
    ),
    order: ({ uplinks }) => uplinks.length,
  },
  Port: (it) => [...new Set(it.uplinks.map(({ port }) => port))].join(", "),
  Adapters: users,
};

export const POOL_COLUMNS: Columns<Pool> = {
  Kind: ({ ranges }) => (ranges.case === "ip" ? `IP, /${ranges.value.prefixLength}` : ranges.case?.toUpperCase()),
  Ranges: {
    show: (pool) =>
      pool.ranges.value?.ranges.map(({ first, last }) => (
        <div key={first} class="mono">
          {first} – {last}
        </div>
      )),
    order: (pool) => pool.ranges.value?.ranges[0]?.first,
  },
  Free: { show: freeAddresses, order: ({ usage }) => usage && Number(usage.free) },
  Adapters: users,
};

export const ACCESS_LIST_COLUMNS: Columns<AccessList> = {
  Rules: (list) => list.rules.length,
};

export const QOS_COLUMNS: Columns<QosPolicy> = {
  State: stateColumn((policy) => (policy.enforced ? ["good", "enforced"] : ["warn", "not enforced"])),
  Guarantee: bandwidthColumn((policy) => policy.minMbps),
  Limit: bandwidthColumn((policy) => policy.maxMbps),
  Priority: (it) => it.priority,
  Adapters: users,
};

export const USER_COLUMNS: Columns<User> = {
  Roles: (it) => it.roles.map((role) => words(Role[role])).join(", "),
  Certificate: (it) => (it.key ? "issued" : "none"),
};
