// Makes the buttons that change the cluster. Each asks for a confirmation.
import {change} from "./api.js";
import {idText} from "./bytes.js";
import {ask, button, el, field} from "./dom.js";

export const nameOf = member => member.name || idText(member.ID);

const confirmed = (verb, title, text, path, request) =>
  button(verb, () => ask(title, el("p", text), verb, () => change(path, request)));

function leadButton(member, leader, ownId) {
  const title = `Make ${nameOf(member)} the leader?`;
  if (leader.ID === ownId) {
    return confirmed("Make leader", title, "Writes wait for a moment while leadership moves.",
      "maintenance/transfer-leadership", {targetID: member.ID});
  }
  const url = leader.clientURLs?.find(each => /^https?:/.test(each));
  return url && button("Make leader", () => ask(title,
    el("p", `Only the leader can hand over. Do this on the page of ${nameOf(leader)}.`),
    `Open ${url}`, () => location.assign(url)));
}

// The first two are members with their reports, if they have answered. `ownId` is the member that
// serves this page.
export function memberButtons({member, report}, leader, ownId) {
  const name = nameOf(member);
  return [
    confirmed("Remove", `Remove ${name} from the cluster?`,
      "It stops for good. To bring the machine back, you must add it as a new member with an empty data directory.",
      "cluster/member/remove", {ID: member.ID}),
    report && !member.is_standby && (member.isLearner
      ? confirmed("Promote", `Give ${name} a vote?`, "It then counts towards the majority.",
        "cluster/member/promote", {ID: member.ID})
      : leader.report && leader.member.ID !== member.ID && leadButton(member, leader.member, ownId))];
}

export const addButton = () => button("Add member", () => ask("Add a member", [
  field("Peer URL", {name: "url", type: "url", required: true, placeholder: "http://10.0.0.4:2380"}),
  el("p", "Then start it with --initial-cluster-state existing, and with all members in --initial-cluster. " +
    "It gets its vote when it has caught up."),
], "Add", ({url}) => change("cluster/member/add", {peerURLs: [url]})));

export const disarmButton = alarm => confirmed("Clear alarm", `Clear the ${alarm.alarm} alarm?`,
  "The cluster takes writes again. Do this only when the cause is gone.",
  "maintenance/alarm", {...alarm, action: "DEACTIVATE"});
