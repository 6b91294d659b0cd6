// The worker that reads the cluster, and broadcasts it to all tabs of a session. Its name is the session's key.

import { headers } from "../api/client";
import type { Resource } from "../api/resources";
import { Feed } from "./feed";
import { HEARTBEAT_MS, type Status, type Update } from "./messages";
import { Replica } from "./replica";

/** Tabs receive changed resources at most this often. */
const FLUSH_MS = 100;

const channel = new BroadcastChannel(self.name);
const status: Status = {};
const changed = new Map<string, Resource | undefined>();
let flushedAt = 0;
let feed: Feed | undefined;

const replica = new Replica((name, resource) => {
  if (!status.loaded) return;
  if (changed.size === 0) setTimeout(() => changed.size > 0 && publish({}), flushedAt + FLUSH_MS - performance.now());
  changed.set(name, resource);
});

function publish(update: Status): void {
  Object.assign(status, update);
  const resources: Update["resources"] = update.loaded ? replica.resources().map((it) => [it.name, it]) : [...changed];
  channel.postMessage({ ...update, resources });
  changed.clear();
  flushedAt = performance.now();
}

/** Sends everything to a new tab, and tries the session again if it was refused. */
function greet(): void {
  publish({ ...status, loggedOut: "" });
  if (feed?.running) return;
  feed = new Feed(replica, publish);
  void feed.run();
}

headers["x-twinrail-session"] = self.name;
channel.onmessage = (event) => event.data === "hello" && greet();
setInterval(() => publish({}), HEARTBEAT_MS);
greet();
