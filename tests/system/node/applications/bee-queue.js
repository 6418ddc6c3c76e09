// Bee-Queue, which uses version 3 of node-redis and knows no cluster. It loads its scripts when it starts, and only then: the
// application starts anew with the server, and finds the jobs that waited.
'use strict';
const Queue = require('bee-queue');

module.exports = async ({serverPort, assert, until}) => {
  let queue;
  const done = new Set();

  async function open(workers) {
    if (queue) await queue.close(100).catch(() => {}); // its connections broke with the server
    queue = new Queue('sums', {
      prefix: '{app}', redis: {port: serverPort, retry_strategy: () => 50}, isWorker: workers, stallInterval: 1000,
    });
    queue.on('error', () => {});
    await queue.ready();
    if (workers) {
      queue.process(4, async (job) => {
        done.add(job.data.id);
        return job.data.x + job.data.y;
      });
    }
  }

  const save = (round) => Promise.all(Array.from({length: 50}, (_, i) =>
    queue.createJob({id: `${round}:${i}`, x: i, y: round}).retries(3).save()));

  return {
    async work(round) {
      await open(true);
      const jobs = await save(round);

      assert.deepStrictEqual(await Promise.all(jobs.map((job) => new Promise((resolve) => job.on('succeeded', resolve)))),
                             jobs.map((_, i) => i + round));
      if (round === 1) {
        await open(false);
        await save(5);
      } else {
        await until(() => jobs.every((_, i) => done.has(`5:${i}`)), 'the jobs from before are done');
      }
    },
    stop: () => queue.close(1000),
  };
};
