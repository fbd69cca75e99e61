// The transactions in doubt and the keys with the most conflicts.
import { keyName, keyReport, shardLink, table } from "./key-reports.js";
import { count, seconds } from "./text.js";

const command = "grid transactions";

export const transactions = keyReport({
  id: "transactions",
  title: "Transactions",
  buttonId: "transaction-keys",
  tables: report => [
    table("in-doubt", ["In doubt", "State", "Age", "Home", "Shards", "Locked keys"], report.inDoubt, one => [
      one.id, one.isCommitted ? "committed" : "prepared", seconds(one.ageMs / 1000), shardLink(one.home),
      one.shards.map(shard => [shardLink(shard), " "]), one.keys.map(keyName).join(", "),
    ], command),
    table("conflicts", ["Key with conflicts", "Shard", "Conflicts in 5 to 10 min"], report.conflicts,
      one => [keyName(one.key), shardLink(one.shard), count(one.conflicts)], command),
  ],
});
