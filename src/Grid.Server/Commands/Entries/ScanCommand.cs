using System.CommandLine;
using Grid.Client;
using Grid.Formats.Collections;
using Grid.Server.Formatting;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Entries;

/// <summary><c>grid scan</c>: lists entries.</summary>
internal static class ScanCommand
{
    public static Command Create()
    {
        Option<string> prefix = new("--prefix")
        {
            Description = "List only keys with this prefix (hexadecimal with --key-hex).",
            HelpName = "TEXT",
            DefaultValueFactory = _ => "",
        };
        Option<long> limit = new("--limit")
        {
            Description = "The maximum number of entries.",
            HelpName = "NUMBER",
            DefaultValueFactory = _ => long.MaxValue,
        };
        Option<bool> keysOnly = new("--keys-only") { Description = "List keys without their values." };
        EntryOptions entry = new();
        Command scan = new("scan",
            "List entries, one per line, as a tab-separated key and value. Special bytes are escaped as \\n, \\t, \\\\ or \\xNN. A " +
            "collection has its type in parentheses instead of a value. With --json, prints one object per line.")
        { prefix, limit, keysOnly, entry.KeyHex };
        entry.AddTo(scan);
        limit.Validators.Add(result =>
        {
            if (result.Tokens.Count > 0 && result.GetValue(limit) < 1)
                result.AddError("--limit must be at least 1.");
        });
        scan.SetAction((parsed, cancellation) => entry.RunAsync(
            parsed,
            async keyspace =>
            {
                bool withValues = !parsed.GetValue(keysOnly);
                bool json = parsed.GetValue(entry.Json);
                long left = parsed.GetValue(limit);
                ScanOptions options = new() { Prefix = EntryText.Parse(parsed.GetValue(prefix)!, parsed.GetValue(entry.KeyHex), "prefix"), KeysOnly = !withValues, WithTypes = true, PageEntries = (int)Math.Min(left, ScanOptions.PageEntriesDefault) };
                await foreach (ScanEntry<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> found in keyspace.ScanAsync(options, cancellationToken: cancellation))
                {
                    Print(found, withValues, json);
                    if (--left == 0)
                        break;
                }

                return ExitCode.Done;
            },
            cancellation));
        return scan;
    }

    private static void Print(in ScanEntry<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> found, bool withValues, bool json)
    {
        string? type = found.Type == EntryType.String ? null : CollectionText.NameOf(found.Type);
        if (json)
        {
            EntryJson entry = EntryJson.Of(found.Key.Span, found.Value.Span, withValues && type is null, found.Version, found.ExpiresAt);
            Terminal.WriteJson(entry with { Type = type }, oneLine: true);
            return;
        }

        string value = type is null ? EntryText.ValueLine(found.Value.Span) : $"({type})";
        Console.Out.WriteLine(EntryText.Line(found.Key.Span) + (withValues ? "\t" + value : ""));
    }
}
