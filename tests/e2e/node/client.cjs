// Uses a node through npm's etcd3, as a Node.js program would, and prints what happened as JSON.
// usage: node client.cjs SCENARIO ADDRESS [ARGUMENT...]
const { once } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");
const { Etcd3 } = require("etcd3");

const [scenario, hosts, ...rest] = process.argv.slice(2);
const connect = (username, password) => new Etcd3({ hosts, auth: username && { username, password } });

// Returns the class of the error with which a call fails, or "OK".
const outcome = (call) => call.then(() => "OK", (error) => error.constructor.name);

const scenarios = {
  async keys() {
    const client = connect();
    const watcher = await client.watch().prefix("app/").create();
    const event = once(watcher, "put");
    const lease = client.lease(60);
    await lease.put("app/a").value("1");
    const watched = (await event)[0].value.toString();
    const swap = (from) => client.if("app/a", "Value", "==", from).then(client.put("app/b").value("2")).commit();
    const swaps = [(await swap("0")).succeeded, (await swap("1")).succeeded];
    const locked = await client.lock("lock").do(() => client.getAll().prefix("app/").strings());
    await lease.revoke();
    return { watched, swaps, locked, left: await client.getAll().strings() };
  },

  async errors(rootPassword, password) {
    const root = connect("root", rootPassword);
    return {
      "delete a missing role": await outcome(root.role("none").delete()),
      "add a role twice": await outcome(root.role("r").create()),
      "delete a missing user": await outcome(root.user("none").delete()),
      "add a user twice": await outcome(root.user("u").create("x")),
      "revoke a role that is not granted": await outcome(root.user("root").removeRole("r")),
      "put with a missing lease": await outcome(root.put("a").lease("77").exec()),
      "wrong password": await outcome(connect("u", "wrong").get("a").exec()),
      "forbidden key": await outcome(connect("u", password).get("z").exec()),
    };
  },

  async expiry(password, waitMs) {
    const client = connect("u", password);
    const token = async () => (await client.pool.authenticator.getMetadata()).get("token")[0];
    await client.put("aa").value("1");
    const first = await token();
    await sleep(Number(waitMs));
    return { value: await client.get("aa").string(), hasNewToken: (await token()) !== first };
  },
};

scenarios[scenario](...rest).then((result) => {
  process.stdout.write(JSON.stringify(result), () => process.exit(0));
});
