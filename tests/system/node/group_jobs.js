// group_jobs.js - the part of BullMQ, ioredis and node-redis in test_group_applications.py, which describes the reports.
const fs = require("fs");
const path = require("path");
const { setTimeout: sleep } = require("timers/promises");
const { Queue, Worker } = require("bullmq");
const Redis = require("ioredis");

const way = path.basename(process.cwd());
const connection = require(path.resolve("ioredis_settings"));
const report = (name, kind, numbers) => fs.appendFileSync(`${name}.${kind}`, numbers.map((number) => `${number}\n`).join(""));
const logged = (name, emitter) => emitter.on("error", (error) => console.log(name, String(error)));

async function produce(name, { store, send, find }) {
    for (let number = 1; !fs.existsSync("stop"); number++) {
        try {
            await store(number);
            report(name, "stored", [number]);
            await send(number);
            report(name, "sent", [number]);
        } catch (error) {
            console.log(name, String(error));
        }
        await sleep(200);
    }
    report(name, "found", await find());
}

function useBullmq() {
    const [live, stored] = [way, `${way}-stored`].map((name) => logged("bullmq", new Queue(name, { connection })));

    logged("bullmq", new Worker(way, async (job) => report("bullmq", "done", [job.data.number]), { connection }));
    return produce("bullmq", {
        store: (number) => stored.add("job", { number }),
        send: (number) => live.add("job", { number }),
        find: async () => (await stored.getWaiting()).map((job) => job.data.number),
    });
}

function useClient(name, client) {
    const key = `${way}:${name}`;

    return produce(name, {
        store: (number) => client.append(key, ` ${number}`),
        send: async () => report(name, "done", (await client.get(key)).split(" ").slice(-1)),
        find: async () => (await client.get(key)).trim().split(" "),
    });
}

const nodeRedis = logged("node-redis", require(path.resolve("node_redis_settings")));

useBullmq();
useClient("ioredis", logged("ioredis", new Redis(connection)));
nodeRedis.connect().then(() => useClient("node-redis", nodeRedis));
