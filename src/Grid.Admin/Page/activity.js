// The hot keys, the large keys and the busiest shards.
import { keyName, keyReport, shardLink, table } from "./key-reports.js";
import { address, bytes, count } from "./text.js";

const shardsMax = 5;
const usesHeading = "Uses per second, last 10 to 20 s";

export const activity = keyReport({
  id: "activity",
  title: "Hot and large keys",
  buttonId: "activity-keys",
  tables: (report, overview) => [
    table("hot-keys", ["Hot key", "Shard", usesHeading], report.hotKeys,
      one => [keyName(one.key), shardLink(one.shard), count(one.usesPerSecond)]),
    table("large-keys", ["Large key", "Shard", "Size"], report.largeKeys, one => [keyName(one.key), shardLink(one.shard), bytes(one.bytes)]),
    table("busy-shards", ["Busy shard", "Primary", usesHeading], report.busyShards.slice(0, shardsMax),
      one => [shardLink(one.shard), siloName(one.silo, overview), count(one.usesPerSecond)]),
  ],
});

const siloName = (silo, overview) => overview.silos.find(one => one.address === silo)?.name ?? address(silo);
