// Shows the view that the address names, or the login form.
import {showActivity} from "./activity.js";
import {logIn, logOut, user} from "./api.js";
import {showCluster} from "./cluster.js";
import {el, field, form, report} from "./dom.js";
import {showEvents} from "./events.js";
import {showKeys} from "./keys.js";
import {showLeases} from "./leases.js";
import {showLocks} from "./locks.js";
import {showLog} from "./log.js";

const VIEWS = new Map(Object.entries({cluster: showCluster, keys: showKeys, leases: showLeases, locks: showLocks,
  activity: showActivity, events: showEvents, log: showLog}));
const logOutButton = document.getElementById("log-out");
let shown = new AbortController();

// Stops the view that is shown, and returns an empty element for the next one.
function clear() {
  shown.abort();
  shown = new AbortController();
  report(null);
  document.querySelector("dialog")?.close();
  logOutButton.hidden = !user();
  logOutButton.textContent = `Log out ${user()}`;
  const root = el(".stack");
  document.querySelector("main").replaceChildren(root);
  return root;
}

function showView() {
  const [wanted, query] = location.hash.slice(1).split("?");
  const name = VIEWS.has(wanted) ? wanted : "cluster";
  for (const link of document.querySelectorAll("header a")) link.ariaCurrent = link.hash === "#" + name;
  document.title = `${name} · raftkv`;
  const root = clear();
  VIEWS.get(name)(root, shown.signal, Object.fromEntries(new URLSearchParams(query)));
}

function showLogin() {
  logOut();
  clear().append(form(".card.stack.login", ({name, password}) => logIn(name, password).then(showView),
    el("h1", "Log in"),
    !isSecureContext && el("p.warning", "This connection is not encrypted. Others on the network can read your password."),
    field("User", {name: "name", required: true, autocomplete: "username"}),
    field("Password", {name: "password", type: "password", autocomplete: "current-password"}),
    el("button.primary", "Log in")));
  document.querySelector("input").focus();
}

logOutButton.onclick = () => { logOut(); showView(); };
addEventListener("hashchange", showView);
addEventListener("needs-login", showLogin);
addEventListener("unhandledrejection", event => { event.preventDefault(); report(event.reason); });
showView();
