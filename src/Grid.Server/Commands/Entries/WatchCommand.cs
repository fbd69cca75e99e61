using System.CommandLine;
using Grid.Client;
using Grid.Server.Clusters;
using Grid.Server.Formatting;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Entries;

/// <summary><c>grid watch</c>: prints changes to a keyspace as they happen.</summary>
internal static class WatchCommand
{
    public static Command Create()
    {
        Argument<string> name = new("KEYSPACE") { Description = "The keyspace.", DefaultValueFactory = _ => EntryOptions.DefaultKeyspace };
        Option<string> prefix = new("--prefix")
        {
            Description = "Watch only keys with this prefix (hexadecimal with --key-hex).",
            HelpName = "TEXT",
            DefaultValueFactory = _ => "",
        };
        Option<bool> keyHex = new("--key-hex") { Description = "Interpret keys as hexadecimal." };
        Option<bool> json = new("--json") { Description = "Print each change as JSON." };
        ConnectOptions connect = new();
        Command watch = new("watch",
            "Print changes to entries until Ctrl-C, one per line: the kind of change, the key, a tab and the value. A change of a " +
            "collection has the kind 'collection' and no value. With --json, prints one object per line.")
        { name, prefix, keyHex, json };
        connect.AddTo(watch);
        watch.SetAction(async (parsed, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            WatchOptions options = new() { Prefix = EntryText.Parse(parsed.GetValue(prefix)!, parsed.GetValue(keyHex), "prefix"), WithValues = true };
            IAsyncEnumerable<GridChange<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>> changes;
            try
            {
                changes = cluster.Grid.GetKeyspace(parsed.GetValue(name)!).WatchAsync(options, cancellation);
            }
            catch (ArgumentException outside)
            {
                throw CommandException.Usage(outside);
            }

            try
            {
                await foreach (GridChange<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> change in changes)
                    Show(change, parsed.GetValue(json));
            }
            catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
            {
                // Cancellation is the normal way to end this command.
            }

            return ExitCode.Done;
        });
        return watch;
    }

    private static void Show(in GridChange<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> change, bool json)
    {
        bool hasValue = change.Kind == GridChangeKind.Set;
        if (json)
        {
            EntryJson? entry = change.Key.IsEmpty ? null : EntryJson.Of(change.Key.Span, change.Value.Span, hasValue, change.Version, change.ExpiresAt);
            Terminal.WriteJson(new ChangeJson(NameOf(change.Kind), entry), oneLine: true);
            return;
        }

        string key = change.Key.IsEmpty ? "" : " " + EntryText.Line(change.Key.Span);
        Console.Out.WriteLine(NameOf(change.Kind) + key + (hasValue ? "\t" + EntryText.ValueLine(change.Value.Span) : ""));
    }

    private static string NameOf(GridChangeKind kind) => kind switch
    {
        GridChangeKind.ExpiryChanged => "expiry",
        GridChangeKind.CollectionChanged => "collection",
        _ => kind.ToString().ToLowerInvariant(),
    };

    /// <summary>A change in <c>--json</c> output.</summary>
    /// <param name="Change">The kind of change.</param>
    /// <param name="Entry">The entry, or null if the change affects many entries.</param>
    private sealed record ChangeJson(string Change, EntryJson? Entry);
}
