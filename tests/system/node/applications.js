// Applications on other people's libraries: each does its job, and does it again while a node of the server fails.
// Takes "single" or "cluster", the servers' ports, ports for the applications themselves, and the applications' names. Says "ready" after
// the first round; a line on its input begins the second, and it ends with "done". ./applications/NAME.js makes an application:
// {work(round), stop()}.
'use strict';
const assert = require('assert');
const path = require('path');
const {setTimeout: pause} = require('timers/promises');
const {once} = require('events');
const Redis = require('ioredis');
const {createClient, createCluster} = require('redis');

const [kind, ports, spare, names] = process.argv.slice(2).map((word, i) => (i === 0 ? word : word.split(',')));

async function until(condition, what, seconds = 60) {
  for (const end = Date.now() + seconds * 1000; ; await pause(10)) {
    try {
      if (await condition()) return;
    } catch (e) {
      if (Date.now() > end) throw e;
    }
    if (Date.now() > end) throw new Error(`${what} did not come true`);
  }
}

/* Some libraries forget what they sent on a connection that broke. */
process.on('unhandledRejection', (error) => console.log(`unhandled: ${error && error.message}`));

const setting = {
  cluster: kind === 'cluster', until, pause, assert, port: () => Number(spare.shift()), serverPort: Number(ports[0]),

  ioredis(options = {}) {
    const client = kind === 'single' ? new Redis(Number(ports[0]), {maxRetriesPerRequest: null, ...options}) : new Redis.Cluster(ports.map((port) => ({host: '127.0.0.1', port: Number(port)})), {
      redisOptions: options, clusterRetryStrategy: () => 100, retryDelayOnFailover: 100, retryDelayOnClusterDown: 100,
      enableReadyCheck: false, // see docs/compatibility.md
    });
    client.on('error', () => {}); // it connects again
    return client;
  },

  /* The port of the master, if all that it has answered outlives its loss: in a cluster when a replica has it. Else false. */
  async safe(client) {
    if (kind === 'single') return Number(ports[0]);
    for (const node of client.nodes('master')) {
      try {
        await node.set('{app}mark', 1); // WAIT is about what its own connection wrote
        return await node.wait(1, 1000) > 0 && node.options.port;
      } catch (e) {} // another one has the slot, or this one is gone
    }
    return false;
  },

  async nodeRedis(options = {}) {
    const rootNodes = ports.map((port) => ({url: `redis://127.0.0.1:${port}`}));
    // A cluster's PUBLISH goes to each node in turn. By default it waits up to two seconds there if that node has just come back.
    const defaults = {socket: {reconnectStrategy: 100}};
    const client = kind === 'single' ? createClient({...rootNodes[0], ...options}) : createCluster({rootNodes, defaults, ...options});
    client.on('error', () => {}); // it connects again
    await client.connect();
    return client;
  },
};

/* An application that waits for ever is named. */
const inTime = (work) => Promise.race([work, pause(60000).then(() => {
  throw new Error('no end after a minute');
})]);

async function each(applications, what) {
  await Promise.all(applications.map(async ([name, application]) => {
    const from = Date.now();
    try {
      await inTime(what(application, name));
    } catch (e) {
      throw new Error(`${name}: ${e.stack || e}`);
    }
    console.log(`${name} ${Date.now() - from} ms`);
  }));
}

(async () => {
  const applications = [];
  for (const name of names) {
    console.log(`${name} starts`);
    applications.push([name, await inTime(require(path.join(__dirname, 'applications', name))(setting))]);
  }
  await each(applications, (application) => application.work(1));
  console.log('ready');
  await once(process.stdin, 'data');
  await each(applications, (application) => application.work(2));
  await each(applications, (application) => application.stop());
  console.log('done');
  process.exit(0);
})().catch((e) => {
  console.error(e.stack || e);
  process.exit(1);
});
