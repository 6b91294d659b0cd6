// The restrictions of vNICs, the limits of LANs and SANs, and what they have dropped.

import type { AccessList } from "@v1/access_list";
import type { Device, Restrictions } from "@v1/common";
import type { Lan, LanLimits } from "@v1/lan";
import type { San } from "@v1/san";
import type { ComponentChildren, JSX } from "preact";
import { short } from "../model/format";
import { Facts, Ref, Refs, Section } from "../ui/parts";

type FactList = Record<string, ComponentChildren>;

const NO_RULE = "(deny the rest)";

export function restrictionFacts(restrictions?: Restrictions | LanLimits): FactList {
  if (!restrictions) return {};
  const { enforceAddresses, peers, accessList } = restrictions;
  return {
    "Addresses enforced": enforceAddresses && "yes",
    "Allowed sources": "allowedSources" in restrictions && restrictions.allowedSources.join(", "),
    Peers: peers.join(", "),
    "Access list": accessList && <Ref to={accessList} />,
  };
}

export function limitFacts(network: Lan | San): FactList {
  const pools = (names: string[] = []): ComponentChildren => names.length > 0 && <Refs to={names} />;
  if (network.$typeName === "twinrail.v1.San") return { "Allowed WWN pools": pools(network.allowedWwnPools) };
  return {
    "Allowed VLANs": network.limits?.allowedVlans,
    "Allowed MAC pools": pools(network.limits?.allowedMacPools),
    "Allowed IP prefixes": network.limits?.allowedPrefixes.join(", "),
    ...restrictionFacts(network.limits),
  };
}

export function Rules({ list }: { list: AccessList }): JSX.Element {
  return (
    <Section title="Rules">
      <Facts of={Object.fromEntries([...list.rules, NO_RULE].map((rule, at) => [at + 1, rule]))} />
    </Section>
  );
}

/** What the vNIC's LAN requires, and the counters of its current home. */
export function Enforcement({ device }: { device?: Device }): JSX.Element | null {
  if (!device) return null;
  const counts = {
    "Wrong MAC": device.wrongMacFrames,
    "Wrong VLAN": device.wrongVlanFrames,
    "Wrong IP address": device.restrictedFrames?.wrongAddress,
    "Router message": device.restrictedFrames?.routerMessage,
    "Not a peer": device.restrictedFrames?.notAPeer,
    "Access list": device.restrictedFrames?.accessList,
    Unparsable: device.restrictedFrames?.unparsable,
  };
  const drops = Object.entries(counts).flatMap(([cause, frames]) => (frames ? [[cause, String(frames)]] : []));
  const lists = Map.groupBy(device.ruleMatches, (it) => it.accessList);
  return (
    <>
      {device.lanRestrictions && (
        <Section title="Required by its LAN">
          <Facts of={restrictionFacts(device.lanRestrictions)} />
        </Section>
      )}
      {drops.length > 0 && (
        <Section title="Dropped frames">
          <Facts of={Object.fromEntries(drops)} />
        </Section>
      )}
      {[...lists].map(([list, rules]) => (
        <Section key={list} title={`Frames matched by ${short(list)}`}>
          <Facts of={Object.fromEntries(rules.map((it, at) => [at + 1, `${it.rule || NO_RULE}: ${it.frames}`]))} />
        </Section>
      ))}
    </>
  );
}
