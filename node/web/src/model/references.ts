// The references that keep a resource from being deleted.

import { computed } from "@preact/signals";
import { adapters, all, isVnic } from "./store";

/** Each resource or adapter with the names in its fields. Other values, such as a fixed MAC, match no resource. */
function* references(): Generator<[user: string, used: unknown[]]> {
  for (const it of adapters.value) {
    if (isVnic(it))
      yield [it.name, [it.lan, it.macSource.value, ...it.ipPools, it.restrictions?.accessList, it.qosPolicy]];
    else yield [it.name, [it.san, it.wwnSource.value, it.qosPolicy]];
  }
  for (const { name, vnics, vhbas } of all("templates")) {
    const ofVnics = Object.values(vnics).flatMap((it) => [
      it.lan,
      it.macPool,
      ...it.ipPools,
      it.restrictions?.accessList,
      it.qosPolicy,
    ]);
    yield [name, [...ofVnics, ...Object.values(vhbas).flatMap((it) => [it.san, it.wwnPool, it.qosPolicy])]];
  }
  for (const { name, limits } of all("lans")) yield [name, [limits?.accessList, ...(limits?.allowedMacPools ?? [])]];
  for (const { name, allowedWwnPools } of all("sans")) yield [name, allowedWwnPools];
  for (const { name, after } of all("profiles")) yield [name, after];
}

export const usedBy = computed(() => {
  const users = new Map<unknown, string[]>();
  for (const [user, names] of references()) {
    for (const used of new Set(names)) (users.has(used) ? users : users.set(used, [])).get(used)?.push(user);
  }
  return users;
});
