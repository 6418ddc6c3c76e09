// BullMQ on a cluster with synchronous replication, without WAIT: jobs are added and processed while masters fail. Every job whose
// addition was acknowledged must be completed, and no job whose completion was acknowledged may run again.
//
//     node lasting_jobs.js HOST:PORT...
//
// Each line "more" on standard input is answered with "ok" once further jobs have been completed. The line "check" ends the test.
'use strict';
const assert = require('assert');
const readline = require('readline');
const {setTimeout: pause} = require('timers/promises');
const {Queue, Worker} = require('bullmq');
const {Cluster} = require('ioredis');

const PATIENCE_MS = 90000;

function options() {
  const nodes = process.argv.slice(2).map((address) => ({host: address.split(':')[0], port: Number(address.split(':')[1])}));
  const connection = new Cluster(nodes, {enableReadyCheck: false, redisOptions: {maxRetriesPerRequest: null}});

  connection.on('error', () => {}); // it connects again
  return {connection, prefix: '{jobs}'};
}

async function until(condition, what) {
  for (const end = Date.now() + PATIENCE_MS; !await condition(); await pause(50))
    assert(Date.now() < end, `this did not come true: ${what}`);
}

// The state of a job that was lost is "unknown".
async function describe(queue, id) {
  const job = await queue.getJob(id);

  return {id, state: await queue.getJobState(id), failedReason: job && job.failedReason};
}

async function main() {
  const added = new Set(), completed = new Set(), repeated = [];
  // If ioredis runs out of redirections while it reports a completion, BullMQ counts that as a failed attempt of the job.
  const queue = new Queue('work', {...options(), defaultJobOptions: {attempts: 1000}});
  const worker = new Worker('work', async (job) => {
    if (completed.has(job.id)) repeated.push(job.id);
    await pause(5);
  }, {...options(), concurrency: 4, lockDuration: 2000, stalledInterval: 500, maxStalledCount: 1000, drainDelay: 1, runRetryDelay: 100});
  let adding = true;

  for (const each of [queue, worker]) each.on('error', () => {});
  worker.on('completed', (job) => completed.add(job.id));

  const producer = (async () => {
    for (let number = 0; adding; number++) {
      // A job has an ID of its own, so it is safe to add it again when the outcome is unknown.
      while (!await queue.add('step', {}, {jobId: `n${number}`}).catch(() => null)) await pause(20);
      added.add(`n${number}`);
      await pause(20);
    }
  })();

  for await (const line of readline.createInterface({input: process.stdin})) {
    if (line === 'check') break;
    const goal = completed.size + 10;

    await until(() => completed.size >= goal, 'more jobs are completed');
    console.log('ok');
  }
  adding = false;
  await producer;

  let stored;
  await until(async () => {
    const counts = await queue.getJobCounts('wait', 'active', 'delayed').catch(() => null);

    stored = counts && counts.wait + counts.active + counts.delayed === 0 && await queue.getRanges(['completed'], 0, -1).catch(() => null);
    return stored;
  }, 'the queue is empty');
  stored = new Set(stored);
  const missing = await Promise.all([...added].filter((id) => !stored.has(id)).map((id) => describe(queue, id)));
  assert.deepStrictEqual(missing, [], 'acknowledged jobs were not completed');
  assert.deepStrictEqual(repeated, [], 'completed jobs ran again');
  console.log(`${added.size} jobs`);
}

main().then(() => process.exit(0), (error) => {
  console.log(error);
  process.exit(1);
});
