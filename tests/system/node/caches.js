// Client side caching as applications have it: node-redis' own cache, and one on ioredis with a second connection that gets the
// invalidations. Takes a server's port; ends with "done".
'use strict';
const {setTimeout: pause} = require('timers/promises');
const Redis = require('ioredis');
const {createClient} = require('redis');

const port = Number(process.argv[2]);

async function until(condition, what) {
  for (const end = Date.now() + 60000; !(await condition()); await pause(5))
    if (Date.now() > end) throw new Error(`${what} did not come true`);
}

async function gets(writer) {
  return Number(/cmdstat_get:calls=(\d+)/.exec(await writer.info('commandstats'))?.[1] ?? 0);
}

async function nodeRedis(writer) {
  const client = createClient({url: `redis://127.0.0.1:${port}`, RESP: 3, clientSideCache: {ttl: 0, maxEntries: 0, evictPolicy: 'LRU'}});
  client.on('error', (e) => console.error(e.message));
  await client.connect();
  await writer.set('k', 'one');
  if (await client.get('k') !== 'one') throw new Error('the first value');
  const before = await gets(writer);
  for (let i = 0; i < 100; i++) await client.get('k');
  if (await gets(writer) !== before) throw new Error('node-redis asks the server for what it has');
  await writer.set('k', 'two');
  await until(async () => await client.get('k') === 'two', 'the second value');
  await writer.flushall();
  await until(async () => await client.get('k') === null, 'no value');
  await client.close();
  console.log('node-redis');
}

async function ioredis(writer) {
  // ioredis ignores the invalidations of RESP3, which are not messages of a channel.
  const client = new Redis(port, {protocol: 2}), listener = new Redis(port, {protocol: 2}), cache = new Map();
  await listener.subscribe('__redis__:invalidate');
  listener.on('message', (channel, keys) => (keys === null ? cache.clear() : [].concat(keys).forEach((key) => cache.delete(String(key)))));
  await client.client('TRACKING', 'ON', 'REDIRECT', (await writer.client('LIST')).split('\n')
    .find((line) => line.includes(' cmd=subscribe ')).match(/^id=(\d+)/)[1]);
  const get = async (key) => {
    if (!cache.has(key)) cache.set(key, await client.get(key));
    return cache.get(key);
  };
  await writer.set('k', 'one');
  if (await get('k') !== 'one') throw new Error('the first value');
  await writer.set('k', 'two');
  await until(async () => await get('k') === 'two', 'the second value');
  await writer.del('k');
  await until(async () => await get('k') === null, 'no value');
  client.disconnect();
  listener.disconnect();
  console.log('ioredis');
}

(async () => {
  const writer = new Redis(port);
  await nodeRedis(writer);
  await ioredis(writer);
  writer.disconnect();
  console.log('done');
})().catch((e) => {
  console.error(e.stack || e);
  process.exit(1);
});
