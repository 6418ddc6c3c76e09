// sentinel_counters.js PORT... - ioredis and node-redis each increment a key with their name, on the master that these Sentinels name.
const { setTimeout: sleep } = require("timers/promises");
const Redis = require("ioredis");
const { createSentinel } = require("redis");

const sentinels = () => process.argv.slice(2).map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const report = (name) => (error) => console.log(name, String(error));
const options = { pingInterval: 1000, socket: { socketTimeout: 5000, reconnectStrategy: false } };

async function count(name, client) {
    for (;;) {
        await client.incr(name).catch(report(name));
        await sleep(200);
    }
}

const ioredis = new Redis({ name: "main", sentinels: sentinels(), sentinelCommandTimeout: 2000, maxRetriesPerRequest: null });
const nodeRedis = createSentinel({
    name: "main", sentinelRootNodes: sentinels(), sentinelClientOptions: options, nodeClientOptions: options, scanInterval: 10000,
});

count("ioredis", ioredis.on("error", report("ioredis")));
nodeRedis.on("error", report("node-redis")).connect().then(() => count("node-redis", nodeRedis));
