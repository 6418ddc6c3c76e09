// BullMQ: retries, delays, priorities, a family of jobs, one that repeats, a paused queue while the server fails; and jobs that are added
// and done all the time, also while it fails: none that was safe is lost, none whose end was safe is done again.
'use strict';
const {Queue, Worker, QueueEvents, FlowProducer} = require('bullmq');

module.exports = async ({ioredis, until, assert, pause, safe}) => {
  const prefix = '{app}bullmq', clients = [];
  const options = () => {
    clients.push(ioredis({maxRetriesPerRequest: null}));
    return {connection: clients[clients.length - 1], prefix};
  };
  const done = new Set(), ticks = [], lasting = {added: new Set(), ended: new Set()}, twice = [];
  const queue = new Queue('mail', options()), steady = new Queue('steady', options());
  const events = new QueueEvents('mail', options()), families = new FlowProducer(options());
  const worker = new Worker('mail', async (job) => {
    if (job.name === 'tick') return ticks.push(Date.now());
    if (job.name === 'parent') return Object.values(await job.getChildrenValues()).reduce((a, b) => a + b);
    if (job.data.number % 10 === 0 && job.attemptsMade === 0) throw new Error('try again');
    done.add(job.data.number);
    return job.data.number * 2;
  }, {...options(), concurrency: 5, stalledInterval: 1000, lockDuration: 10000});
  const steadyWorker = new Worker('steady', async (job) => {
    if (lasting.ended.has(job.id)) twice.push(job.id);
  }, {...options(), concurrency: 2, stalledInterval: 1000, lockDuration: 3000});
  const all = [queue, steady, events, families, worker, steadyWorker], news = {added: [], ended: []};
  let goesOn = true, lastMaster;

  for (const each of all) each.on('error', () => {}); // they connect again
  steadyWorker.on('completed', (job) => news.ended.push(job.id)); // its end was acknowledged
  await Promise.all([queue, steady, events, worker, steadyWorker].map((each) => each.waitUntilReady()));

  const add = (from, count) => queue.addBulk(Array.from({length: count}, (_, i) => ({
    name: 'send', data: {number: from + i}, opts: {attempts: 5, backoff: 50, delay: i % 7 === 0 ? 100 : 0, priority: i % 3},
  })));

  const flow = (async () => {
    for (let number = 0; goesOn; number++) {
      /* Who has no answer sends it again: a job is known by its id. */
      while (!await steady.add('step', {}, {jobId: `n${number}`}).catch(() => null)) await pause(20);
      news.added.push(`n${number}`);
      if (number % 10 === 0) {
        const before = {added: news.added.splice(0), ended: news.ended.splice(0)};
        const master = await safe(clients[0]);

        if (master && master === lastMaster) {
          for (const what of ['added', 'ended']) before[what].forEach((id) => lasting[what].add(id));
        } else if (master) { // a new master's WAIT says nothing about what the old one answered
          lastMaster = master;
          news.added.length = news.ended.length = 0;
        }
      }
      await pause(5);
    }
  })();

  return {
    async work(round) {
      const from = round * 1000;
      if (round === 2) await until(async () => await queue.resume() || !await queue.isPaused(), 'the queue goes on');
      const jobs = await add(from, 50), numbers = jobs.map((_, i) => from + i);

      assert.deepStrictEqual(await Promise.all(jobs.slice(0, 5).map((job) => job.waitUntilFinished(events, 50000))),
                             [0, 2, 4, 6, 8].map((n) => 2 * from + n));
      if (round === 2) numbers.push(...numbers.map((number) => number - from + 5000)); // those that were added before the server failed
      await until(() => numbers.every((number) => done.has(number)), 'all jobs are done');

      const family = await families.add({name: 'parent', queueName: 'mail', children: [1, 2, 3].map((number) => (
        {name: 'child', queueName: 'mail', data: {number: from + number}}))});
      assert.strictEqual(await family.job.waitUntilFinished(events, 50000), 2 * (3 * from + 6));

      if (round === 1) await queue.upsertJobScheduler('clock', {every: 50}, {name: 'tick'});
      const heard = ticks.length;
      await until(() => ticks.length > heard + 3, 'the clock ticks');
      assert.strictEqual(await queue.getFailedCount(), 0);
      if (round === 1) {
        await until(() => lasting.ended.size > 20, 'some jobs are done for good');
        await queue.pause();
        await add(5000, 50);
        return;
      }
      assert(await queue.removeJobScheduler('clock'));
      const known = lasting.ended.size;
      await until(() => lasting.ended.size > known + 20, 'more jobs are done for good');
      goesOn = false;
      await flow;
      await until(async () => {
        const counts = await steady.getJobCounts('wait', 'active', 'delayed');
        return counts.wait + counts.active + counts.delayed === 0;
      }, 'all steps are done');
      const ended = new Set((await steady.getCompleted()).map((job) => job.id));
      assert.deepStrictEqual([...lasting.added].filter((id) => !ended.has(id)), [], 'steps that were lost');
      assert.deepStrictEqual(twice, [], 'steps that were done again');
    },
    async stop() {
      for (const each of all) await each.close();
      clients.forEach((client) => client.disconnect());
    },
  };
};
