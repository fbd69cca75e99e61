// The load of BullMqDriver: node -e SCRIPT HOST PORT. Each line of input requests a workload, and the response is a LoadSample in JSON.
// The queue and its worker have BullMQ's default settings, and the queue's name has no hash tag.
const readline = require("node:readline");
const { Queue, Worker } = require("bullmq");

const connection = { host: process.argv[1], port: Number(process.argv[2]) };
const text = "x".repeat(100);
const maxBurstMs = 500;
const queue = new Queue("mail", { connection });
const worker = new Worker("mail", async () => {}, { connection, concurrency: 20 });

let unfinished = 0;
let onDrained = () => {};

function fail(error) {
  console.error(error);
  process.exit(1);
}

// Adds jobs for a while, and then waits until the worker has completed them all. Producers outrun the worker, so this limits the backlog.
async function runBurst(producers, burstMs, latencies) {
  const end = performance.now() + burstMs;
  async function produce() {
    do {
      const start = performance.now();
      unfinished++;
      await queue.add("send", { to: `user${latencies.length}`, text });
      latencies.push(performance.now() - start);
    } while (performance.now() < end);
  }

  await Promise.all(Array.from({ length: producers }, produce));
  if (unfinished > 0) {
    await new Promise(resolve => { onDrained = resolve; });
  }
}

async function runWorkload({ producers, durationMs }) {
  const latencies = [];
  const start = performance.now();
  do {
    await runBurst(producers, Math.min(durationMs / 2, maxBurstMs), latencies);
  } while (performance.now() - start < durationMs);

  const seconds = (performance.now() - start) / 1000;
  latencies.sort((a, b) => a - b);
  const percentileUs = share => latencies[Math.floor(latencies.length * share)] * 1000;
  return { operations: latencies.length, rate: latencies.length / seconds, p50Us: percentileUs(0.5), p99Us: percentileUs(0.99) };
}

async function serve() {
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  const input = readline.createInterface({ input: process.stdin });
  input.on("close", () => process.exit(0));
  input.on("line", line => runWorkload(JSON.parse(line)).then(result => console.log(JSON.stringify(result)), fail));
  console.log("ready");
}

queue.on("error", fail);
worker.on("error", fail);
worker.on("failed", (_, error) => fail(error));
worker.on("completed", () => {
  if (--unfinished === 0) {
    onDrained();
  }
});
serve().catch(fail);
