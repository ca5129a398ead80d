"use strict";
// Several applications share a network, and none gets the events of another.

const assert = require("node:assert/strict");
const { createAdapter } = require("../../../client/node/socket-io");
const { counts, hears, withCluster } = require("./cluster");

withCluster("an adapter without a topic does not start", async (_, hosts) => {
  const client = await hosts[0].connect();
  for (const options of [undefined, {}, { topic: "" }, { topic: undefined, heartbeatTimeout: 1000 }]) {
    assert.throws(() => createAdapter(client, options), { name: "TypeError", message: /"topic".*use "socket.io"/ });
  }
});

withCluster("events stay within their application, even if its name begins with another's", async (cluster, hosts) => {
  const start = async (host, topic) => cluster.server(host, { adapter: await cluster.adapter(host, topic) });
  const [staff, shop, otherShop] = [await start(hosts[0], "shop/staff"), await start(hosts[0], "shop"),
    await start(hosts[1], "shop")];
  // The second pair of namespaces has one topic, "shop/staff/news".
  for (const [secret, open] of [["/", "/"], ["/news", "/staff/news"]]) {
    staff.of(secret);
    otherShop.of(open);
    await counts(shop, 2, open);
    const [clerk, customer] = [await cluster.user(staff, secret), await cluster.user(otherShop, open)];
    const witness = await (await hosts[1].connect()).subscribe(`shop/staff${secret}`);
    staff.of(secret).emit("said", "salaries");
    await hears(clerk, "salaries");
    for await (const { payload } of witness) if (payload.includes("salaries")) break;
    shop.of(open).emit("said", "offers");
    await hears(customer, "offers");
    assert.deepEqual([clerk.heard, customer.heard], [["salaries"], ["offers"]]);
  }
});
