// Runs jobs through BullMQ with its default settings, and prints the outcome and the job rate.
// Usage: NODE_PATH=artifacts/npm/node_modules node bullmq-jobs.js PORT QUEUE JOBS
const { Queue, Worker } = require('bullmq');

const [port, name, count] = [Number(process.argv[2]), process.argv[3], Number(process.argv[4])];
const connection = { host: '127.0.0.1', port };
const concurrency = 16;

// Among the plain jobs are a delayed one, a prioritized one, and one whose first attempt fails.
const special = [{ delay: 50 }, { priority: 1 }, { attempts: 2 }];

async function main() {
  const queue = new Queue(name, { connection });
  const worker = new Worker(name, async job => {
    if (job.opts.attempts === 2 && job.attemptsMade === 0) throw new Error('first attempt');
    return job.data.number;
  }, { connection, concurrency });
  const results = new Set();
  const finished = new Promise(resolve => worker.on('completed', (_, result) => results.add(result).size === count && resolve()));
  worker.on('error', error => console.error(error.message));
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

  const started = performance.now();
  let next = 0;
  await Promise.all(Array.from({ length: concurrency }, async () => {
    for (let number; (number = next++) < count;) await queue.add('job', { number }, special[number]);
  }));
  await finished;
  const seconds = (performance.now() - started) / 1000;

  await worker.close();
  const left = await queue.getJobCounts('completed', 'failed', 'waiting', 'active');
  console.log(`completed ${left.completed}, failed ${left.failed}, unfinished ${left.waiting + left.active}`);
  console.log(`${Math.round(count / seconds)} jobs/s`);
  await queue.close();
}

main().catch(error => {
  console.error(error);
  process.exit(1);
});
