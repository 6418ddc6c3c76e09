// Jobs a second of a queue of BullMQ: added in lots of 100, done by 50 at a time, until the last one is completed. Takes a port and how many.
'use strict';
const {Queue, Worker} = require('bullmq');

const [port, count] = process.argv.slice(2).map(Number);
const name = `bench-${process.pid}`, connection = {host: '127.0.0.1', port};
const queue = new Queue(name, {connection, defaultJobOptions: {removeOnComplete: true}});
const worker = new Worker(name, async () => true, {connection, concurrency: 50});
let done = 0, began;

worker.on('completed', () => {
  if (++done < count) return;
  console.log(Math.round(count / Number(process.hrtime.bigint() - began) * 1e9));
  process.exit(0);
});
Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]).then(async () => {
  began = process.hrtime.bigint();
  for (let i = 0; i < count; i += 100) await queue.addBulk(Array.from({length: 100}, () => ({name: 'job', data: {i}})));
});
