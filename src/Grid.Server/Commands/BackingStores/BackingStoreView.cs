using System.Text;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Server.Formatting;
using Grid.Server.Terminals;
using Spectre.Console;

namespace Grid.Server.Commands.BackingStores;

/// <summary>Renders the state of backing stores.</summary>
internal static class BackingStoreView
{
    public static Table Render(IEnumerable<BackingStoreStatus> stores)
    {
        Table table = new Table().Border(TableBorder.Simple).AddColumns("Keyspace with a backing store", "Mode", "State");
        foreach (string number in (string[])["Unsaved", "Oldest", "Set aside"])
            table.AddColumn(new TableColumn(number).RightAligned());
        foreach (BackingStoreStatus store in stores)
        {
            table.AddRow(
                Markup.Escape(store.Keyspace),
                $"{store.Mode}",
                StateOf(store),
                Amounts.Count(store.UnsavedEntries),
                store.OldestUnsavedAge > TimeSpan.Zero ? Amounts.Seconds(store.OldestUnsavedAge) : "-",
                Amounts.Count(store.SetAsideEntries));
        }

        return table;
    }

    /// <summary>Describes what remains unsaved after a silo's drain, or returns null if nothing does.</summary>
    public static string? DescribeUnsaved(ClusterStatus status, string address)
    {
        string[] keyspaces =
        [
            .. (status.BackingStores ?? []).Where(static store => store.UnsavedEntries > 0)
                .Select(static store => $"{Amounts.Count(store.UnsavedEntries)} in '{store.Keyspace}'"),
        ];
        if (keyspaces.Length == 0)
            return null;
        long own = status.Silos.FirstOrDefault(silo => silo.Address == address)?.UnsavedEntries ?? 0;
        string holder = own == 0 ? "The other silos have them" : $"This silo is still the primary of {Amounts.Count(own)}";
        return $"entries are not in their backing store yet: {string.Join(", ", keyspaces)}. {holder}. To wait, run 'grid store flush'.";
    }

    /// <summary>Makes a database's message safe for one line of a terminal.</summary>
    public static string Line(string text) => EntryText.Line(Encoding.UTF8.GetBytes(text));

    private static string StateOf(BackingStoreStatus store) => store switch
    {
        { Problem: not null } => "[red]misconfigured[/]",
        { Refusal: not null } => "[red]refuses writes[/]",
        { IsFailing: true, FullShards: > 0 } => "[red]failing, rejects writes[/]",
        { IsFailing: true } => "[red]failing[/]",
        { FullShards: > 0 } => "[yellow]behind, delays writes[/]",
        { IsPreloading: true } => $"preloading, {Amounts.Count(store.PreloadedKeys)} keys",
        _ => "[green]working[/]",
    };
}
