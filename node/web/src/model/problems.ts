// The open problems, as the directors list them.

import { computed } from "@preact/signals";
import { Reason } from "@v1/reason";
import { cluster, isStale } from "./store";
import { doubtAbout, isFault, ProblemIndex } from "./verdict";

/** The most severe first. */
export const problems = computed(() => cluster.value?.problemList?.problems ?? []);
export const faults = computed(() => problems.value.filter(isFault));
export const problemIndex = computed(() => new ProblemIndex(problems.value));
export const noQuorum = computed(() => problems.value.find((problem) => problem.reason === Reason.NO_QUORUM));

/** Why nothing may be shown as healthy. Empty while the list is current and complete. */
export const doubt = computed(() => doubtAbout(cluster.value) || (isStale.value ? "this view is out of date" : ""));
