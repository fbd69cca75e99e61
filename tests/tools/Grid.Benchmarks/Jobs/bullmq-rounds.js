// node bullmq-rounds.js PORT PRODUCERS CONCURRENCY JOBS: for each line of input, runs one round and prints its jobs per second.
const { Queue, Worker } = require("bullmq");
const readline = require("readline");
const [port, producers, concurrency, jobs] = process.argv.slice(2).map(Number);
const connection = { host: "127.0.0.1", port }, text = "x".repeat(100);

async function round(queue, worker) {
  let next = 0, completed = 0;
  const start = performance.now();
  const done = new Promise(resolve => worker.on("completed", () => ++completed === jobs && resolve()));
  const produce = async () => { while (next++ < jobs) await queue.add("send", { to: `user${next}`, text }); };
  await Promise.all([done, ...Array.from({ length: producers }, produce)]);
  worker.removeAllListeners("completed");
  return jobs / (performance.now() - start) * 1000;
}

(async () => {
  // Like Grid, keep no completed jobs.
  const queue = new Queue("mail", { connection, defaultJobOptions: { removeOnComplete: true } });
  const worker = new Worker("mail", async () => {}, { connection, concurrency });
  worker.on("failed", (_, error) => { console.error(error.message); process.exit(1); });
  for await (const _ of readline.createInterface({ input: process.stdin })) console.log(Math.round(await round(queue, worker)));
  process.exit(0);
})();
