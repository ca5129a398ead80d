"use strict";
// A server does what its account's allow list permits now, whatever it has been refused before. This needs root.

const assert = require("node:assert/strict");
const fs = require("node:fs");
const path = require("node:path");
const { setTimeout: sleep } = require("node:timers/promises");
const { until } = require("./chat");
const { counts, hears, idsOf, withCluster } = require("./cluster");

const SERVER_UID = 54321;
const RIGHTS = ["publish", "read", "get", "set"];

async function allow(host, rights) {
  const lists = RIGHTS.map((right) => `${right} = ["${rights.includes(right) ? "socket.io" : "mistyped"}/*"]\n`);
  fs.writeFileSync(`${host.folder}/conf.d/test.toml`, `[[api.account]]\nusers = [${SERVER_UID}]\n${lists.join("")}`);
  await (await host.connect()).call("reload");
  for (const folder of [path.dirname(host.folder), host.folder]) fs.chmodSync(folder, 0o711);
  fs.chmodSync(host.socket, 0o666);
}

const refusals = (host) => host.log.match(/result=forbidden/g)?.length ?? 0;

/** An unrestricted server, a restricted one, and a user on each. */
async function start(cluster, rights) {
  await allow(cluster.hosts[1], rights);
  const here = await cluster.server(cluster.hosts[0]);
  await cluster.announced(1);
  const there = await cluster.process(cluster.hosts[1], { SERVER_UID });
  const users = [await cluster.user(here), await cluster.user(there)];
  here.local.socketsJoin("lobby");
  await users[1].emitWithAck("join", "lobby");
  return { here, there, users };
}

async function expectChat({ here, users }, word) {
  users[1].emit("say", "lobby", `${word}?`);
  await hears(users[0], `${word}?`);
  await counts(here, 2);
  await until(async () => await users[1].emitWithAck("servers") === 2);
  here.emit("said", word);
  await hears(users[1], word);
  assert.deepEqual(idsOf(await here.fetchSockets()), idsOf(users));
  assert.deepEqual((await users[1].emitWithAck("who", "lobby")).sort(), idsOf(users));
}

for (const mistyped of [RIGHTS, ...RIGHTS.map((right) => [right])]) {
  withCluster(`a server recovers when ${mistyped} is corrected`, async (cluster, [, host]) => {
    const chat = await start(cluster, RIGHTS.filter((right) => !mistyped.includes(right)));
    await until(() => refusals(host) > 0);
    await allow(host, RIGHTS);
    await expectChat(chat, "hello");
    await cluster.announced(2);
    chat.there.child.kill("SIGKILL");
    await counts(chat.here, 1);
  });
}

withCluster("a server that loses `read` publishes, is not waited for, and recovers", async (cluster, [, host]) => {
  const chat = await start(cluster, RIGHTS);
  await expectChat(chat, "before");
  await allow(host, ["publish", "get", "set"]);
  await counts(chat.here, 1);
  chat.users[1].emit("say", "lobby", "meanwhile");
  await hears(chat.users[0], "meanwhile");
  assert.deepEqual(idsOf(await chat.here.fetchSockets()), [chat.users[0].id]);
  await allow(host, RIGHTS);
  await expectChat(chat, "after");
});

withCluster("`publish` and `read` suffice, and the audit trail stays quiet", async (cluster, [, host]) => {
  await expectChat(await start(cluster, ["publish", "read"]), "hello");
  await sleep(2500); // for two retries
  assert.ok(refusals(host) <= 2, host.log);
});
