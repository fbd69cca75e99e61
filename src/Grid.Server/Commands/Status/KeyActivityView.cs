using Grid.Client.Contracts.Operator;
using Grid.Server.Terminals;
using Spectre.Console;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Server.Commands.Status;

/// <summary>Renders the hot keys, large keys and busy shards of <c>grid top</c>.</summary>
internal static class KeyActivityView
{
    /// <summary>Returns a table with up to <paramref name="maxEach"/> rows of each kind, or null if there is nothing to show.</summary>
    public static Table? Render(KeyActivity activity, IReadOnlyList<SiloStatus> silos, int maxEach)
    {
        Table table = new Table().Border(TableBorder.Simple)
            .AddColumn(new TableColumn("Load").NoWrap())
            .AddColumn(new TableColumn("Amount").NoWrap().RightAligned())
            .AddColumn(new TableColumn("Shard").NoWrap().RightAligned())
            .AddColumn("Key or silo");
        foreach (HotKey hot in activity.HotKeys.Take(maxEach))
            Add("Hot key", $"{Amounts.Count(hot.UsesPerSecond)}/s", hot.Shard, NameOf(hot.Key));
        foreach (LargeKey large in activity.LargeKeys.Take(maxEach))
            Add("Large key", Amounts.Bytes(large.Bytes), large.Shard, NameOf(large.Key));
        foreach (BusyShard busy in activity.BusyShards.Take(maxEach))
        {
            string silo = silos.FirstOrDefault(known => known.Address == busy.Silo)?.Name ?? busy.Silo;
            Add("Busy shard", $"{Amounts.Count(busy.UsesPerSecond)}/s", busy.Shard, silo);
        }

        return table.Rows.Count > 0 ? table : null;

        void Add(string kind, string amount, int shard, string name) => table.AddRow(kind, amount, $"{shard}", Markup.Escape(name));
    }

    private static string NameOf(ReportedKey key) => $"{key.Keyspace}/{TransactionsCommand.TextOf(key, permission: "scan")}";
}
