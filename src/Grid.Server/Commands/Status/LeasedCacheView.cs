using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Server.Terminals;
using Spectre.Console;

namespace Grid.Server.Commands.Status;

/// <summary>Renders the keyspaces that clients cache under leases.</summary>
internal static class LeasedCacheView
{
    /// <summary>Returns the table, or null if no keyspace has the setting.</summary>
    public static Table? Render(IEnumerable<LimitedKeyspace> keyspaces)
    {
        Table table = new Table().Border(TableBorder.Simple).AddColumn("Leased cache");
        foreach (string number in (string[])["Holders", "Reads", "Hits"])
            table.AddColumn(new TableColumn(number).RightAligned());
        table.AddColumn("Last holder that delayed a write");
        foreach (LimitedKeyspace keyspace in keyspaces)
        {
            if (keyspace.LeasedCache is not { } cache)
                continue;
            long reads = cache.Hits + cache.Misses;
            table.AddRow(
                Markup.Escape(keyspace.Name),
                Amounts.Count(cache.Holders.Length),
                Amounts.Count(reads),
                reads == 0 ? "" : string.Create(CultureInfo.InvariantCulture, $"{100.0 * cache.Hits / reads:0.0}%"),
                Markup.Escape(Describe(cache)));
        }

        return table.Rows.Count > 0 ? table : null;
    }

    private static string Describe(LeasedCacheStatus cache) => cache.LastBarredAt is { } at
        ? string.Create(CultureInfo.InvariantCulture, $"{cache.LastBarred} at {at.UtcDateTime:yyyy-MM-dd HH:mm:ss} UTC")
        : "";
}
