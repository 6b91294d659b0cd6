// Finds resources by name, description, label, MAC, WWN or IP address.

import { COLLECTIONS, type Resource } from "../api/resources";
import { labels, short } from "./format";
import { cached } from "./health";
import { matcher } from "./matching";
import { type Adapter, adapters, all } from "./store";

export interface Hit {
  name: string;
  term: string;
}

export const termsOf = cached((it: Resource | Adapter): string[] => [
  short(it.name),
  ...("rails" in it && it.rails ? [it.rails.a, it.rails.b] : []),
  ...("apiAddress" in it ? [it.apiAddress] : []),
  ...("labels" in it ? [labels(it.labels)] : []),
  ...("mac" in it ? [it.mac, ...it.addresses, ...it.allowedMacs] : []),
  ...("wwpn" in it ? [it.wwpn, it.wwnn] : []),
  ...("uplinks" in it ? it.uplinks.map((uplink) => uplink.port) : []),
  ...("description" in it ? [it.description] : []),
]);

/** Exact matches come first. */
export function search(query: string): Hit[] {
  const score = matcher(query);
  const [exact, partial]: [Hit[], Hit[]] = [[], []];
  for (const it of [...COLLECTIONS.flatMap<Resource>(all), ...adapters.value]) {
    const term = it.name === query.trim() ? it.name : termsOf(it).find(score);
    if (term) (score(term) === 2 ? exact : partial).push({ name: it.name, term });
  }
  return [...exact, ...partial];
}
