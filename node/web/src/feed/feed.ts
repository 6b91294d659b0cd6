// Keeps the replica current: one Watch stream for changes, and polling for status and rates.

import { create } from "@bufbuild/protobuf";
import { Code, ConnectError, createClient } from "@connectrpc/connect";
import { ClusterService } from "@v1/cluster";
import { EventService } from "@v1/event";
import { TaskService } from "@v1/task";
import { TrafficSchema, TrafficService } from "@v1/traffic";
import { UserService } from "@v1/user";
import { call, describe, headers, sleep, transport } from "../api/client";
import { COLLECTIONS, type Collection, collectionOf, list, MAX_PAGE_SIZE } from "../api/resources";
import { byName } from "../model/format";
import type { Status } from "./messages";
import type { Replica } from "./replica";

/** Older failovers are read on demand. */
const RECENT_FAILOVERS = 10;
/** A director sends a message at least every 5 seconds. */
const SILENCE_MS = 12_000;
/** The list of problems and the rates are out of date if a read takes longer. */
const OVERDUE_MS = 5000;
const POLL_MS = 1000;
const MAX_POLL_MS = 15_000;

export class Feed {
  running = true;
  private heardAt = 0;
  /** The reason why the watch or a poll is failing. */
  private readonly problems = new Map<unknown, string>();
  private mustList = true;
  private trafficExpiry?: ReturnType<typeof setTimeout>;

  constructor(
    private readonly replica: Replica,
    private readonly publish: (status: Status) => void,
  ) {}

  async run(): Promise<void> {
    void this.poll(0, () => this.readCluster());
    void this.poll(0, () => this.readTraffic());
    void this.poll(4, () => this.readStatus(["servers", "directors", "lans", "pools"]));
    void this.poll(10, () => this.readStatus(["profiles"]));
    while (this.running) {
      const pause = sleep(POLL_MS / 2);
      try {
        // After a long interruption, the cluster may have been restored from a backup.
        this.mustList ||= Date.now() - this.heardAt > SILENCE_MS;
        if (this.mustList) await this.listAll();
        await this.watch();
      } catch (error) {
        this.fail(ConnectError.from(error));
      }
      await pause;
    }
  }

  private fail(error: ConnectError): void {
    this.running = error.code !== Code.Unauthenticated && error.code !== Code.PermissionDenied;
    this.mustList ||= error.code === Code.OutOfRange || error.code === Code.Unavailable;
    if (this.running) this.report("watch", describe(error));
    else this.publish({ loggedOut: describe(error) });
  }

  private report(source: unknown, problem: string): void {
    if (this.problems.get(source) === problem) return;
    this.problems.set(source, problem);
    this.publish({ offline: [...this.problems.values()].find(Boolean) ?? "" });
  }

  /** Pauses for `restFactor` times the duration of each read, which bounds the load on a large cluster. */
  private async poll(restFactor: number, read: () => Promise<void>): Promise<void> {
    while (this.running) {
      const start = performance.now();
      // One failure is normal while `twinrail web` switches to another director.
      const problem = await read()
        .catch(read)
        .then(() => "", describe);
      this.report(read, problem);
      await sleep(Math.min(Math.max(POLL_MS, problem ? 0 : restFactor * (performance.now() - start)), MAX_POLL_MS));
    }
  }

  private async readCluster(): Promise<void> {
    const overdue = setTimeout(() => this.report("overdue", "the director does not answer"), OVERDUE_MS);
    try {
      const cluster = await call(ClusterService.method.getCluster, {});
      this.publish({ cluster });
      const request = { openOnly: true, pageSize: MAX_PAGE_SIZE, staleOk: true };
      const openTasks = (await call(TaskService.method.listTasks, request)).tasks;
      this.publish({ openTasks, caller: await call(UserService.method.getCaller, {}) });
      this.report("overdue", "");
    } finally {
      clearTimeout(overdue);
    }
  }

  private async readTraffic(): Promise<void> {
    this.publish({ traffic: await call(TrafficService.method.getTraffic, { limit: 1000 }) });
    clearTimeout(this.trafficExpiry);
    this.trafficExpiry = setTimeout(() => this.publish({ traffic: create(TrafficSchema) }), OVERDUE_MS);
  }

  private async readStatus(collections: Collection[]): Promise<void> {
    for (const collection of this.mustList ? [] : collections) await this.read(collection, new Set());
  }

  /** While the watch runs, small pages keep the decoding of a list from delaying events. */
  private pageSize(collection: Collection): number {
    if (collection === "failovers") return RECENT_FAILOVERS;
    return this.mustList ? MAX_PAGE_SIZE : collection === "profiles" ? 25 : 250;
  }

  /** Returns the revision of each page. */
  private async read(collection: Collection, seen: Set<string>): Promise<bigint[]> {
    const revisions: bigint[] = [];
    let token = "";
    do {
      const page = await list(collection, this.pageSize(collection), token);
      this.replica.applyPage(page);
      for (const item of page.items) seen.add(item.name);
      revisions.push(page.revision);
      token = page.nextPageToken;
    } while (token && collection !== "failovers");
    return revisions;
  }

  private async listAll(): Promise<void> {
    const seen = new Set<string>();
    this.replica.restart();
    const revisions = (await Promise.all(COLLECTIONS.map((it) => this.read(it, seen)))).flat();
    for (const { name } of this.replica.resources()) if (!seen.has(name)) this.replica.delete(name);
    this.replica.revision = BigInt(Math.min(...revisions.map(Number)));
    this.mustList = false;
    this.publish({ loaded: true });
  }

  private async watch(): Promise<void> {
    const abort = new AbortController();
    const startTimer = (): ReturnType<typeof setTimeout> =>
      setTimeout(() => abort.abort("the connection is silent"), SILENCE_MS);
    const request = { afterRevision: this.replica.revision };
    let timer = startTimer();
    for await (const { content, revision } of createClient(EventService, transport).watch(request, {
      headers,
      signal: abort.signal,
    })) {
      clearTimeout(timer);
      timer = startTimer();
      const events = content.case === "changes" ? content.value.events : [];
      for (const event of events) this.replica.applyEvent(event);
      this.replica.revision = revision;
      this.heardAt = Date.now();
      this.report(
        "watch",
        content.case === "progress" && content.value.cutOff
          ? "the director has no quorum, so it serves only profiles with a quorum grace"
          : "",
      );
      if (events.some((it) => it.content.case === "failover")) this.dropOldFailovers();
    }
  }

  private dropOldFailovers(): void {
    const failovers = this.replica.resources().filter((it) => collectionOf(it.name) === "failovers");
    for (const { name } of failovers.sort(byName).slice(0, -RECENT_FAILOVERS)) this.replica.delete(name);
  }
}
