import { render } from "preact";
import { App } from "./App";
import { describe } from "./api/client";
import { loadKey, logIn } from "./api/session";
import { notice } from "./changes/change";
import { connect, loggedOut } from "./model/store";
import { applyTheme } from "./ui/theme";
import "./styles/base.css";
import "./styles/frame.css";
import "./styles/parts.css";
import "./styles/fabric.css";
import "./styles/dialog.css";
import "./styles/status.css";

let disconnect: (() => void) | undefined;

async function start(): Promise<void> {
  disconnect?.();
  loadKey();
  const problem = await logIn().catch(describe);
  const key = loadKey();
  if (key) disconnect = connect(key);
  else loggedOut.value = problem || "you are not logged in";
  if (key && problem) notice.value = `Cannot log in: ${problem}`;
}

addEventListener("hashchange", () => location.hash.startsWith("#login=") && start());
addEventListener("storage", (event) => (event.key === "theme" ? applyTheme() : start()));
addEventListener("pagehide", () => disconnect?.());
addEventListener("pageshow", (event) => event.persisted && start());
applyTheme();
void start();
render(<App />, document.body);
