// node-redis' JSON, Bloom and cuckoo clients on a cluster. It prints "written", waits for a line while a master fails, and prints "done".
'use strict';
const assert = require('assert');
const {once} = require('events');
const {setTimeout: sleep} = require('timers/promises');
const {createCluster} = require('redis');

const ports = process.argv[2].split(',').map(Number);
const ATTEMPTS = 300;

async function connect() {
  const cluster = createCluster({rootNodes: ports.map((port) => ({url: `redis://127.0.0.1:${port}`})), minimizeConnections: true,
                                 defaults: {disableOfflineQueue: true, socket: {reconnectStrategy: false}}});
  cluster.on('error', () => {});
  return cluster.connect();
}

// This version of node-redis does not ask for the slots again when a master is gone, so an application connects anew.
async function reconnect(old) {
  for (let attempt = 1, cluster = old; ; attempt++) {
    try {
      cluster ??= await connect();
      await cluster.json.type('{user}:1');
      return cluster;
    } catch (error) {
      if (attempt === ATTEMPTS) throw error;
      cluster = undefined;
      await sleep(200);
    }
  }
}

async function main() {
  let cluster = await connect();
  await cluster.json.set('{user}:1', '$', {name: 'Ada', visits: 1, tags: ['a']});
  await cluster.json.arrAppend('{user}:1', '$.tags', 'b');
  await cluster.bf.reserve('{user}:seen', 0.001, 1000);
  assert.deepStrictEqual(await cluster.bf.mAdd('{user}:seen', ['x', 'y', 'x']), [true, true, false]);
  await cluster.cf.add('{user}:open', 'x');
  console.log('written');
  await once(process.stdin, 'data');

  cluster = await reconnect(cluster);
  assert.deepStrictEqual(await cluster.json.numIncrBy('{user}:1', '$.visits', 1), [2]);
  assert.deepStrictEqual(await cluster.json.get('{user}:1'), {name: 'Ada', visits: 2, tags: ['a', 'b']});
  assert.deepStrictEqual(await cluster.bf.mExists('{user}:seen', ['x', 'z']), [true, false]);
  assert.strictEqual((await cluster.bf.info('{user}:seen')).Capacity, 1000);
  assert.strictEqual(await cluster.cf.del('{user}:open', 'x'), true);
  console.log('done');
}

main().then(() => process.exit(0), (error) => {
  console.error(error);
  process.exit(1);
});
