namespace Grid.Server.Help;

/// <summary>The list of <c>grid --help</c>: every top-level command, with a summary that fits on one line.</summary>
internal static class CommandGroups
{
    public static (string Title, (string Name, string Summary)[] Commands)[] All =>
    [
        ("Run",
        [
            ("serve", "Run a silo."),
            ("init", "Create the settings and certificates of a production cluster."),
            ("cluster", "Install, extend, configure and upgrade that cluster."),
            ("config", "Show and validate the configuration."),
        ]),
        ("Data",
        [
            ("get", "Read a value or a collection."),
            ("set", "Write a value."),
            ("incr", "Add to a counter."),
            ("del", "Delete keys."),
            ("scan", "List entries."),
            ("query", "List the entries that match a filter."),
            ("watch", "Print changes as they happen."),
            ("index", "Manage the indexes of queries."),
            ("keyspace", "Manage a keyspace's limits, lifetimes and routing."),
            ("import", "Import an RDB, CSV or JSON Lines file."),
            ("export", "Export to an RDB, CSV or JSON Lines file."),
        ]),
        ("Monitor",
        [
            ("status", "Show silos, shards and syncs."),
            ("top", "Show live load, latency, memory and hot keys."),
            ("events", "Show recent failovers, syncs and errors."),
            ("doctor", "Check the configuration and the cluster, and suggest fixes."),
            ("digest", "Compare the copies of each shard."),
            ("transactions", "List transactions in doubt, and keys with conflicts."),
        ]),
        ("Operate",
        [
            ("queue", "Manage jobs, schedules, subscriptions and dead letters."),
            ("store", "Manage the backing stores that write keyspaces to a database."),
            ("drain", "Move all copies off a silo."),
            ("drop", "Rebuild replicas with a full sync."),
            ("shard", "Move a shard, or recover it after data loss."),
            ("records", "Move or recover the cluster metadata."),
        ]),
        ("Protect",
        [
            ("backup", "Back up to a directory, S3 or Azure, once or continuously."),
            ("restore", "Restore a backup, or return to an earlier time."),
            ("follow", "Keep a live copy of a Redis, Valkey or Grid cluster."),
            ("user", "Manage users and permissions."),
            ("certificate", "Create a certificate authority and certificates."),
        ]),
        ("Test",
        [
            ("bench", "Measure throughput and latency."),
            ("chaos", "Inject faults into a test cluster, and check the results."),
        ]),
    ];
}
