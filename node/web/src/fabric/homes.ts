import type { Profile } from "@v1/profile";
import { cached } from "../model/health";
import { adaptersOf } from "../model/store";

const byHome = cached((it: Profile) => Map.groupBy(adaptersOf(it), (adapter) => adapter.home?.director ?? ""));

/** The number of adapters that each director serves for these profiles. Adapters without a home have the key "". */
export function countHomes(profiles: Profile[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const profile of profiles) {
    for (const [director, { length }] of byHome(profile)) counts.set(director, (counts.get(director) ?? 0) + length);
  }
  return counts;
}
